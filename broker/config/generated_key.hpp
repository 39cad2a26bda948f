// The admin key of a node that needs an API key and has no admin key in http.keys.
//
// load_config() adds it to http.keys, with a secret_file in node.data_dir, and the node writes
// that file.
//   if (auto s = write_generated_key(loaded); !s.ok()) ...   // before the API starts
#pragma once

#include <absl/status/status.h>

#include <string>

#include "broker/config/config.hpp"

namespace dunlin::configuration {

std::string generated_key_file(const config& c);
// The same for a command, whose working directory need not be the node's. `file` is that of `c`.
std::string find_generated_key_file(const config& c, const std::string& file);

// Appends the key, unless http.keys is [] or has an admin key, or the node is open (openness.hpp).
void add_generated_key(loaded_config& c);
const proto::HttpKey* generated_key(const loaded_config& c);  // null: it has none

// Writes a new secret, which only this user can read, unless the key has one or is not in use.
absl::Status write_generated_key(const loaded_config& c);
// Gives the key this secret. `c` has the key.
absl::Status store_generated_key(const loaded_config& c, const std::string& secret);

}  // namespace dunlin::configuration
