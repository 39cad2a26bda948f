import org.eclipse.paho.client.mqttv3.MqttClient;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

/** PahoDevice PORT CLIENT_ID: see ../README.md. */
void main(String[] args) throws Exception {
  var client = new MqttClient("tcp://127.0.0.1:" + args[0], args[1], new MemoryPersistence());
  client.connect();
  Thread.sleep(300);
  client.subscribe("news", 1, (topic, message) -> {});
  client.subscribe("lamp/+", 1, (topic, m) -> IO.println(new String(m.getPayload())));
  Thread.currentThread().join();
}
