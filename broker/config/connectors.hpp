// The section `connectors`: finds a connector, and reads the files that it names.
//
// Used by the configuration check and by the node.
//
//   absl::StatusOr<rules::webhook_settings> s = webhook_settings_of(connector);
#pragma once

#include <absl/status/statusor.h>

#include <string>

#include "broker/bridge/bridge.hpp"
#include "proto/config.pb.h"
#include "rules/kafka/connector.hpp"
#include "rules/webhook/endpoint.hpp"

namespace dunlin::configuration {

// Null if there is none with that name.
const proto::Connector* find_connector(const proto::Config& c, const std::string& name);

// Whether rules without a connector use RocketMQ, and not the embedded queue.
inline bool has_servers(const proto::Rocketmq& r) {
  return !r.endpoint().empty() || r.name_servers_size() > 0;
}

// An error begins with the key below the connector's section and a colon, and never repeats a
// secret.
absl::StatusOr<rules::kafka_settings> kafka_settings_of(const proto::Connector& c);
// The same section, with the content of secret_key_file in secret_key.
absl::StatusOr<proto::Rocketmq> rocketmq_settings_of(const proto::Rocketmq& r);
absl::StatusOr<bridge::settings> bridge_settings_of(const proto::Connector& c);
absl::StatusOr<rules::webhook_settings> webhook_settings_of(const proto::Connector& c);

// An OpenTelemetry collector is reached like a webhook. In check_history.cpp.
absl::StatusOr<rules::webhook_settings> collector_settings_of(const proto::Opentelemetry& o);

}  // namespace dunlin::configuration
