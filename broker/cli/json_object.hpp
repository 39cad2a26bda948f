// Builds the output of --json for commands that have no response of a node to print. Pure.
//
//   std::cout << json_object().text("version", "1.0").flag("ok", true).line();
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/json_string.hpp"

namespace dunlin::commands {

class json_object {
 public:
  json_object& text(const char* name, std::string_view value) {
    append_json_string(begin(name), value);
    return *this;
  }
  json_object& count(const char* name, uint64_t value) {
    begin(name) += std::to_string(value);
    return *this;
  }
  json_object& flag(const char* name, bool value) {
    begin(name) += value ? "true" : "false";
    return *this;
  }
  json_object& texts(const char* name, const std::vector<std::string>& all) {
    begin(name) += '[';
    for (const std::string& one : all) append_json_string(separate(), one);
    json_ += ']';
    return *this;
  }
  json_object& objects(const char* name, const std::vector<json_object>& all) {
    begin(name) += '[';
    for (const json_object& one : all) separate() += one.json_ + '}';
    json_ += ']';
    return *this;
  }
  std::string line() const { return json_ + "}\n"; }

 private:
  std::string& separate() {
    if (json_.back() != '{' && json_.back() != '[') json_ += ',';
    return json_;
  }
  std::string& begin(const char* name) {
    append_json_string(separate(), name);
    return json_ += ':';
  }

  std::string json_ = "{";
};

}  // namespace dunlin::commands
