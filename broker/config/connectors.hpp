// The section `connectors`: finds a connector, and reads the files that it names.
//
// Used by the configuration check and by the node.
//
//   absl::StatusOr<rules::webhook_settings> s = webhook_settings_of(connector);
#pragma once

#include <absl/status/statusor.h>

#include <string>

#include "proto/config.pb.h"
#include "rules/webhook/endpoint.hpp"

namespace dunlin::configuration {

// Null if there is none with that name.
const proto::Connector* find_connector(const proto::Config& c, const std::string& name);

// An error begins with the key below `webhook` and a colon, and never repeats a secret.
absl::StatusOr<rules::webhook_settings> webhook_settings_of(const proto::Connector& c);

}  // namespace dunlin::configuration
