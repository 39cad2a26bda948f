// A field of a condition's pattern, as condition_parse.cpp builds it and condition.cpp matches it.
#pragma once

#include <boost/json/value.hpp>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/ip_network.hpp"

namespace dunlin::rules {

// Holds every double and every 64-bit integer exactly, so that large IDs stay distinct.
using json_number = long double;
static_assert(std::numeric_limits<json_number>::digits >= 64);

inline std::optional<json_number> if_json_number(const boost::json::value& v) {
  if (const auto* n = v.if_int64()) return static_cast<json_number>(*n);
  if (const auto* n = v.if_uint64()) return static_cast<json_number>(*n);
  if (const auto* n = v.if_double()) return static_cast<json_number>(*n);
  return std::nullopt;
}

inline std::optional<std::string_view> if_json_string(const boost::json::value& v) {
  if (const auto* s = v.if_string()) return std::string_view(s->data(), s->size());
  return std::nullopt;
}

// One alternative in the list of a field. It tests a scalar.
struct pattern_entry {
  enum class kind : uint8_t { one_of, prefix, suffix, contains, numeric, cidr };
  using scalar = std::variant<std::monostate, bool, json_number, std::string>;
  struct comparison {
    json_number with = 0;
    bool if_less = false, if_equal = false, if_greater = false;
  };

  kind what = kind::one_of;
  bool is_negated = false;  // anything-but
  std::vector<scalar> values = {};
  std::string text = {};  // of prefix, suffix and contains
  std::vector<comparison> comparisons = {};
  inet::network network = {};
};

struct pattern_field {
  std::vector<std::string> path = {};  // the keys from the root
  std::string place = {};              // the path for people
  std::vector<pattern_entry> entries = {};
  bool if_present = false, if_missing = false;  // the entries `exists`
};

}  // namespace dunlin::rules
