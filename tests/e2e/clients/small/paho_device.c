// paho_device URL COUNT: resumes the session of "device", and exits after so many messages.
#include <MQTTClient.h>
#include <stdlib.h>
#include <unistd.h>

static int arrived(void* left, char* topic, int topic_size, MQTTClient_message* message) {
  if (--*(int*)left == 0) _exit(0);
  return 1;
}

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  int left = atoi(argv[2]);
  MQTTClient client;
  MQTTClient_connectOptions options = MQTTClient_connectOptions_initializer_ws;
  options.cleansession = 0;
  options.keepAliveInterval = 600;
  MQTTClient_create(&client, argv[1], "device", MQTTCLIENT_PERSISTENCE_NONE, NULL);
  MQTTClient_setCallbacks(client, &left, NULL, arrived, NULL);
  if (MQTTClient_connect(client, &options) != MQTTCLIENT_SUCCESS) return 2;
  return pause();
}
