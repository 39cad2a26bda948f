// The JSON pattern of `rules[].condition`, which selects messages by their payload. Pure and
// immutable, so all threads share it. docs/reference/rules.md defines the language.
//
//   const auto hot = condition::parse(R"({"temp": [{"numeric": [">", 80]}]})");
//   payload.read(R"({"temp": 75})");
//   (*hot)->test(payload);     // filter_reason::no_match
//   (*hot)->explain(payload);  // "temp is 75"
#pragma once

#include <absl/status/statusor.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "rules/json_payload.hpp"

namespace dunlin::rules {

struct pattern_field;  // pattern_field.hpp

class condition {
 public:
  static constexpr size_t bytes_max = 4096;
  static constexpr size_t entries_max = 64;  // each value of `anything-but` is one

  // An error names the place in the pattern.
  static absl::StatusOr<std::shared_ptr<const condition>> parse(std::string_view pattern);
  explicit condition(std::vector<pattern_field> fields);
  ~condition();

  // Nothing: the payload matches.
  std::optional<filter_reason> test(const json_payload& payload) const;
  // The payload's fault, or its first field that does not match. Empty: it matches.
  std::string explain(const json_payload& payload) const;

 private:
  std::vector<pattern_field> fields_;
};

}  // namespace dunlin::rules
