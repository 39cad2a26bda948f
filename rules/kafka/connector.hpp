// A Kafka connector: one producer for its outbound and status rules, and a consumer for each
// inbound rule. docs/develop/kafka.md describes the records and the guarantees.
//
// Used by the node and by the configuration check.
//
//   kafka_connector kafka({.name = "events", .properties = {{"bootstrap.servers", "k1:9092"}}});
//   std::shared_ptr<message_queue> up = kafka.sender(false);
//   std::shared_ptr<message_queue> down = kafka.receiver("commands", "DUNLIN_down");
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

struct kafka_settings {
  std::string name = {};                  // of the connector
  std::vector<property> properties = {};  // of librdkafka

  // The last value that is given for the property, with or without "topic." in front; else empty.
  std::string_view value_of(std::string_view property) const;
};

// Why `kafka.properties` may not have this entry; empty: it may. Never repeats the value.
std::string kafka_property_error(const std::string& name, const std::string& value);
// Empty if the linked librdkafka can use SCRAM with Kafka 4.
std::string kafka_scram_warning();
// What Kafka takes as the name of a topic.
bool valid_kafka_topic(std::string_view name);

// Logs in and looks the topics up. Returns what failed, or an empty text. Blocks for some seconds.
std::string test_kafka(const kafka_settings& settings, const std::vector<std::string>& topics);

class kafka_producer;

class kafka_connector {
 public:
  explicit kafka_connector(kafka_settings settings);

  // `events`: for a status rule. The producer ends with the last of these queues.
  std::shared_ptr<message_queue> sender(bool events,
                                        proto::Rule::RecordKey key = proto::Rule::CLIENT_ID) const;
  std::shared_ptr<message_queue> receiver(std::string topic, std::string group) const;

 private:
  kafka_settings settings_;
  std::shared_ptr<kafka_producer> producer_;
};

}  // namespace dunlin::rules
