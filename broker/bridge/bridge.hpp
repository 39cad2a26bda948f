// An MQTT bridge: the rules of a connector that is another MQTT broker, each with a connection and
// a thread of its own. docs/develop/bridges.md describes its behavior.
//
// Used by the node and by the configuration check.
//
//   std::shared_ptr<rules::message_queue> up = bridge::outbound(settings, rule, "n1");
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"

namespace dunlin::bridge {

struct settings {
  std::string name = {};  // of the connector
  std::string server = {};
  std::string client_id = {};
  std::string username = {}, password = {};
  bool tls = false;
  std::string ca_file = {}, certificate_file = {}, key_file = {};
  uint32_t session_expiry_s = 0;
  std::chrono::milliseconds timeout{0};
  std::string alpn = {};
  uint32_t packet_bytes_max = 0;  // 0: only what the remote broker announces
  proto::MqttConnector::Version version = proto::MqttConnector::AUTO;
  uint8_t qos_max = 1;
  std::string server_name = {};  // empty: the host of `server`
};

// Asks whether this node is the one that runs the inbound rule. Both functions on any thread.
using ask_owner = std::function<void(const std::string& rule, std::function<void(bool)>)>;

std::shared_ptr<rules::message_queue> outbound(settings s, const proto::Rule& r,
                                               const std::string& node);
// `folder` is where the rule records its subscriptions, to remove them when its filters change.
std::shared_ptr<rules::message_queue> inbound(settings s, const proto::Rule& r,
                                              const std::string& folder, ask_owner is_owner);

// Connects and logs in. Returns what failed, or an empty text. Blocks for some seconds.
// `client_id`: empty for one that no rule uses.
std::string test(settings s, const std::string& node, std::string client_id = {});

}  // namespace dunlin::bridge
