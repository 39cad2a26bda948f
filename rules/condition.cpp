#include "rules/condition.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <utility>

#include "base/json_string.hpp"
#include "rules/pattern_field.hpp"

namespace dunlin::rules {
namespace {

bool equals_scalar(const boost::json::value& v, const pattern_entry::scalar& wanted) {
  if (const auto* text = std::get_if<std::string>(&wanted)) return if_json_string(v) == *text;
  if (const auto* number = std::get_if<json_number>(&wanted)) return if_json_number(v) == *number;
  if (const auto* truth = std::get_if<bool>(&wanted)) return v.is_bool() && v.get_bool() == *truth;
  return v.is_null();
}

bool passes_comparisons(const boost::json::value& v, const pattern_entry& e) {
  const auto n = if_json_number(v);
  return n && std::ranges::all_of(e.comparisons, [&](const pattern_entry::comparison& c) {
           return (c.if_less && *n < c.with) || (c.if_equal && *n == c.with) ||
                  (c.if_greater && *n > c.with);
         });
}

// Without its negation.
bool passes_entry(const boost::json::value& v, const pattern_entry& e) {
  using kind = pattern_entry::kind;
  if (e.what == kind::one_of)
    return std::ranges::any_of(e.values, [&](const auto& one) { return equals_scalar(v, one); });
  if (e.what == kind::numeric) return passes_comparisons(v, e);
  const auto text = if_json_string(v);
  if (!text) return false;
  if (e.what == kind::prefix) return text->starts_with(e.text);
  if (e.what == kind::suffix) return text->ends_with(e.text);
  if (e.what == kind::contains)  // unlike find(), memmem() is not quadratic
    return ::memmem(text->data(), text->size(), e.text.data(), e.text.size()) != nullptr;
  const auto address = inet::parse_ip(*text);
  return address && e.network.holds(*address);
}

// Null: it is missing.
const boost::json::value* value_of_field(const boost::json::object& root, const pattern_field& f) {
  const boost::json::object* parent = &root;
  const boost::json::value* found = nullptr;
  for (const std::string& key : f.path) {
    found = parent ? parent->if_contains({key.data(), key.size()}) : nullptr;
    if (!found) return nullptr;
    parent = found->if_object();
  }
  return found;
}

bool is_scalar_list(const boost::json::array& list) {
  return std::ranges::all_of(list, [](const boost::json::value& v) { return v.is_primitive(); });
}

bool field_matches(const pattern_field& f, const boost::json::value* v) {
  if (!v) return f.if_missing;
  if (f.if_present) return true;
  const auto scalar_matches = [&f](const boost::json::value& scalar) {
    return std::ranges::any_of(
        f.entries, [&](const pattern_entry& e) { return passes_entry(scalar, e) != e.is_negated; });
  };
  if (v->is_primitive()) return scalar_matches(*v);
  const auto* list = v->if_array();
  return list && std::ranges::any_of(*list, scalar_matches) && is_scalar_list(*list);
}

std::string describe_json_value(const boost::json::value& v) {
  constexpr size_t shown_bytes_max = 80;
  if (v.is_null()) return "null";
  if (v.is_bool()) return v.get_bool() ? "true" : "false";
  if (v.is_int64()) return std::to_string(v.get_int64());
  if (v.is_uint64()) return std::to_string(v.get_uint64());
  if (v.is_double()) {
    std::array<char, 32> digits{};
    return {digits.data(), std::to_chars(digits.begin(), digits.end(), v.get_double()).ptr};
  }
  if (const auto text = if_json_string(v)) {
    std::string shown = "the string ";
    append_json_string(shown, text->substr(0, shown_bytes_max));
    return text->size() > shown_bytes_max ? shown + "..." : shown;
  }
  if (v.is_object()) return "an object";
  return is_scalar_list(v.get_array()) ? "an array without a matching element"
                                       : "an array that contains objects or arrays";
}

}  // namespace

condition::condition(std::vector<pattern_field> fields) : fields_(std::move(fields)) {}
condition::~condition() = default;

std::optional<filter_reason> condition::test(const json_payload& payload) const {
  if (payload.fault()) return payload.fault();
  const boost::json::object& root = payload.object();
  for (const pattern_field& f : fields_)
    if (!field_matches(f, value_of_field(root, f))) return filter_reason::no_match;
  return std::nullopt;
}

[[gnu::cold]] std::string condition::explain(const json_payload& payload) const {
  if (payload.fault()) return payload.fault_text();
  for (const pattern_field& f : fields_)
    if (const auto* v = value_of_field(payload.object(), f); !field_matches(f, v))
      return f.place + " is " + (v ? describe_json_value(*v) : "missing");
  return {};
}

}  // namespace dunlin::rules
