// The secrets of http.keys and product.keys. Each is in the configuration or in a file of its own.
//
// Used by the HTTP server, by the commands that ask a node, and by the check of the configuration.
//   const auto secret = secret_of(config.http().keys(0));
//   if (!secret.ok()) ...   // "/run/secrets/ops: cannot be read: Permission denied"
#pragma once

#include <absl/status/statusor.h>

#include <string>
#include <vector>

#include "proto/config.pb.h"

namespace dunlin::configuration {

// What callers send as their bearer token.
absl::StatusOr<std::string> secret_of(const proto::HttpKey& key);
absl::StatusOr<std::string> secret_of(const proto::ProductKey& key);
// The secret in a file, without the end of its line.
absl::StatusOr<std::string> read_secret(const std::string& path);

// The secret for a command on this machine: of the first admin, or else operator, or else viewer.
// Empty when there are no keys.
absl::StatusOr<std::string> secret_for_commands(const proto::Http& http);
// The secrets of all keys that can be read, those of the most powerful roles first.
std::vector<std::string> readable_secrets(const proto::Http& http);

}  // namespace dunlin::configuration
