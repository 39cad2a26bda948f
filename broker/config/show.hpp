// The configuration in force as a list, for `dunlin show-config` and the HTTP API. Secrets are
// hidden.
//
//   for (const auto& s : list_settings(loaded)) std::cout << s.key << ": " << s.value;
#pragma once

#include <string>
#include <vector>

#include "broker/config/config.hpp"

namespace dunlin {

struct shown_setting {
  std::string key;     // "http.address"
  std::string value;   // as it stands in the file: "\"127.0.0.1:8080\""
  std::string origin;  // "default", "dunlin.yaml:5:43", "--set"
};
// Only the keys that begin with `prefix`.
std::vector<shown_setting> list_settings(const loaded_config& c, const std::string& prefix = {});

}  // namespace dunlin
