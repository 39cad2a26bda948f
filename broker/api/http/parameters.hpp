// The query parameters that a route can declare (route.hpp), with their types and ranges. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "broker/api/http/message.hpp"

namespace dunlin::api {

struct query_parameter {
  // Returns a copy whose description begins with this sentence.
  query_parameter about(const char* meaning) const;

  std::string name;
  // For OpenAPI. An enum or another format would change the signatures of generated clients.
  std::string schema = R"({"type":"string"})";
  std::string description = {};
  bool required = false;
  uint64_t default_number = 0;
  // Checks the text and sets the number. Returns what is wrong, such as "must be true or false".
  // It runs if the parameter is given or required. Null: any text is valid.
  std::function<std::optional<std::string>(argument&)> parse = {};
};

namespace param {

query_parameter text(std::string name);
// A missing text is checked like an empty one.
query_parameter required_text(std::string name, bool (*is_valid)(std::string_view),
                              const char* error);
query_parameter required_name(std::string name);  // see good_name()
query_parameter boolean(std::string name);
query_parameter number(std::string name, uint64_t otherwise, uint64_t least, uint64_t most);
// "max", from 1 to 1000.
query_parameter page_size(uint64_t otherwise = 100);
// "from": the `next` of the previous page.
query_parameter cursor();
// "cluster"
query_parameter whole_cluster();
// "ignoreCase", for the parameter "contains".
query_parameter ignore_case();
// A 64-bit sequence number.
query_parameter position(std::string name, uint64_t otherwise, uint64_t most);
// Milliseconds since the epoch, or a time such as "2027-01-31 12:00:00+08:00".
query_parameter timestamp_ms(std::string name, uint64_t otherwise);
// "1500", "1500ms", "10s", "5m", "1h30m"
query_parameter duration_ms(std::string name, uint64_t otherwise, uint64_t least, uint64_t most);
// "wait": a duration in which a bare number up to 60 means seconds.
query_parameter wait_ms(uint64_t most);

}  // namespace param

// What topics and groups of queues may be called: up to 127 of A-Z a-z 0-9 _ - %.
bool good_name(std::string_view s);

}  // namespace dunlin::api
