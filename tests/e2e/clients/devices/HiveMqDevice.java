import com.hivemq.client.mqtt.mqtt5.Mqtt5Client;

/** HiveMqDevice PORT CLIENT_ID: see ../README.md. */
void main(String[] args) throws Exception {
  var client = Mqtt5Client.builder()
      .identifier(args[1])
      .serverHost("127.0.0.1")
      .serverPort(Integer.parseInt(args[0]))
      .buildAsync();
  client.connect().join();
  Thread.sleep(300);
  client.subscribeWith().topicFilter("news").callback(m -> {}).send().join();
  client.subscribeWith()
      .topicFilter("lamp/+")
      .callback(m -> IO.println(new String(m.getPayloadAsBytes())))
      .send()
      .join();
  Thread.currentThread().join();
}
