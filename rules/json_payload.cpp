#include "rules/json_payload.hpp"

#include <algorithm>
#include <array>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>

#include "base/json_limits.hpp"

namespace dunlin::rules {
namespace {

std::string_view without_device_padding(std::string_view text) {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
  if (text.starts_with(byte_order_mark)) text.remove_prefix(byte_order_mark.size());
  while (text.ends_with('\0')) text.remove_suffix(1);
  return text;
}

// Python writes NaN and Infinity by default, which JSON lacks. Empty: the text has neither.
std::string with_null_for_non_numbers(std::string_view text) {
  constexpr std::array<std::string_view, 3> words{"NaN", "Infinity", "-Infinity"};
  std::string out;
  bool in_string = false, has_replaced = false;
  while (!text.empty()) {
    const auto* const word =
        std::ranges::find_if(words, [text](std::string_view w) { return text.starts_with(w); });
    const bool is_word = !in_string && word != words.end();
    const std::string_view taken = text.substr(0, is_word                ? word->size()
                                                  : text.front() == '\\' ? 2
                                                                         : 1);
    in_string ^= taken == "\"";
    has_replaced |= is_word;
    out += is_word ? "null" : taken;
    text.remove_prefix(taken.size());
  }
  return has_replaced ? out : "";
}

size_t count_json_values(const boost::json::value& v) {
  size_t count = 1;
  if (const auto* list = v.if_array())
    for (const auto& element : *list)
      count += element.is_structured() ? count_json_values(element) : 1;
  if (const auto* object = v.if_object())
    for (const auto& member : *object)
      count += member.value().is_structured() ? count_json_values(member.value()) : 1;
  return count;
}

}  // namespace

const char* name(filter_reason r) {
  return r == filter_reason::no_match   ? "no_match"
         : r == filter_reason::not_json ? "not_json"
                                        : "too_large";
}

struct json_payload::parsed {
  std::array<unsigned char, 4096> buffer;  // a usual payload needs no allocation
  // New for each payload: after release(), its blocks would keep doubling in size.
  std::optional<boost::json::monotonic_resource> memory;
  std::optional<boost::json::value> root;
  boost::system::error_code error;
};

json_payload::json_payload() : parsed_(std::make_unique<parsed>()) {}
json_payload::~json_payload() = default;

void json_payload::clear() {
  parsed_->root.reset();
  parsed_->memory.reset();
  parsed_->error.clear();
  fault_ = filter_reason::not_json;
}

// exceeded_json_limit() would take longer than the parser, so the values are counted afterwards.
// The limit of size bounds the parser's time and memory.
void json_payload::read(std::string_view text) {
  constexpr json_limits limits = json_token_limits;
  clear();
  fault_ = filter_reason::too_large;
  if (text.size() > limits.bytes_max) return;

  text = without_device_padding(text);
  parsed& p = *parsed_;
  auto& memory = p.memory.emplace(p.buffer.data(), p.buffer.size());
  boost::json::parse_options options;
  options.max_depth = limits.depth_max;
  p.root.emplace(boost::json::parse({text.data(), text.size()}, p.error, &memory, options));
  if (p.error && text.starts_with('{'))
    if (const std::string valid = with_null_for_non_numbers(text); !valid.empty())
      p.root.emplace(boost::json::parse(valid, p.error, &memory, options));
  if (p.error && p.error == boost::json::error::too_deep) return;
  // Each value but the first takes at least two bytes.
  if (text.size() >= 2 * limits.values_max && count_json_values(*p.root) > limits.values_max)
    return;
  if (p.root->is_object())
    fault_.reset();
  else
    fault_ = filter_reason::not_json;
}

std::string json_payload::fault_text() const {
  constexpr json_limits limits = json_token_limits;
  if (!fault_) return {};
  if (fault_ == filter_reason::not_json)
    return parsed_->error ? "the payload is not valid JSON: " + parsed_->error.message()
                          : "the payload is not a JSON object";
  if (!parsed_->root)
    return "the payload is larger than " + std::to_string(limits.bytes_max) + " bytes";
  if (parsed_->error)
    return "the payload is nested deeper than " + std::to_string(limits.depth_max) + " levels";
  return "the payload has more than " + std::to_string(limits.values_max) + " values";
}

const boost::json::object& json_payload::object() const { return parsed_->root->get_object(); }

}  // namespace dunlin::rules
