// kafka_producer SERVER TOPIC COUNT bare|headers: the baseline of connectors.py. It produces
// 100-byte records with librdkafka alone, with the connector's settings and the keys of 50 devices.
// With `headers`, each record also has the five headers that the connector would give it.
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { in_flight_max = 8192, timeout_ms = 60000 };

static void fail(const char* why) {
  fprintf(stderr, "kafka_producer: %s\n", why);
  exit(1);
}

static void on_delivery(rd_kafka_t* kafka, const rd_kafka_message_t* m, void* delivered) {
  (void)kafka;
  if (m->err) fail(rd_kafka_err2str(m->err));
  ++*(long*)delivered;
}

static rd_kafka_t* open_producer(const char* server, long* delivered) {
  const char* settings[][2] = {{"bootstrap.servers", server},
                               {"enable.idempotence", "true"},
                               {"acks", "all"},
                               {"linger.ms", "1"},
                               {"partitioner", "murmur2_random"},
                               {"socket.nagle.disable", "true"},
                               {"message.timeout.ms", "30000"}};
  char error[512];
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  for (size_t i = 0; i < sizeof settings / sizeof *settings; ++i)
    if (rd_kafka_conf_set(conf, settings[i][0], settings[i][1], error, sizeof error)) fail(error);
  rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
  rd_kafka_conf_set_opaque(conf, delivered);
  rd_kafka_t* kafka = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
  if (!kafka) fail(error);
  return kafka;
}

static rd_kafka_headers_t* headers_of(const char* client_id) {
  rd_kafka_headers_t* headers = rd_kafka_headers_new(8);
  rd_kafka_header_add(headers, "messageId", -1, "0123456789abcdef-100000", -1);
  rd_kafka_header_add(headers, "topic", -1, "up/x", -1);
  rd_kafka_header_add(headers, "mqttSecondTopic", -1, "/x", -1);
  rd_kafka_header_add(headers, "clientId", -1, client_id, -1);
  rd_kafka_header_add(headers, "qoslevel", -1, "1", -1);
  return headers;
}

int main(int argc, char** argv) {
  if (argc != 5) fail("usage: kafka_producer SERVER TOPIC COUNT bare|headers");
  const long count = atol(argv[3]);
  const int with_headers = strcmp(argv[4], "headers") == 0;
  long delivered = 0;
  rd_kafka_t* kafka = open_producer(argv[1], &delivered);
  rd_kafka_topic_t* topic = rd_kafka_topic_new(kafka, argv[2], NULL);
  char payload[100], key[] = "device-00";
  memset(payload, 'x', sizeof payload);
  for (long n = 0; n < count; ++n) {
    while (n - delivered >= in_flight_max) rd_kafka_poll(kafka, 100);
    key[7] = (char)('0' + n % 50 / 10);
    key[8] = (char)('0' + n % 10);
    const rd_kafka_resp_err_t error = rd_kafka_producev(
        kafka, RD_KAFKA_V_RKT(topic), RD_KAFKA_V_VALUE(payload, sizeof payload),
        RD_KAFKA_V_KEY(key, strlen(key)), RD_KAFKA_V_HEADERS(with_headers ? headers_of(key) : NULL),
        RD_KAFKA_V_END);
    if (error) fail(rd_kafka_err2str(error));
  }
  rd_kafka_flush(kafka, timeout_ms);
  if (delivered != count) fail("Kafka has not acknowledged all records");
  return 0;
}
