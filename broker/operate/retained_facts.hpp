// Retained messages as operators ask for them and see them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/operate/page.hpp"

namespace dunlin::operate {

struct retained_query {
  std::string filter = "#";
  std::string from = {};  // the first topic of the page; empty: of all
  size_t most = 100;
  size_t payload_bytes_max = 0;  // of each message
};

struct retained_facts {
  std::string topic;
  uint8_t qos = 0;
  uint64_t bytes = 0;                       // of its payload
  std::optional<uint64_t> expires_ms = {};  // from now; none: never
  std::string payload = {};                 // up to payload_bytes_max
};

using retained_page = page<retained_facts, std::string>;  // by topic

}  // namespace dunlin::operate
