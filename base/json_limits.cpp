#include "base/json_limits.hpp"

namespace dunlin {
namespace {

// The position of the quote that ends the string that begins at `at`, or one beyond the text.
size_t end_of_json_string(std::string_view text, size_t at) {
  const char quote = text[at];
  for (++at; at < text.size() && text[at] != quote; ++at)
    if (text[at] == '\\') ++at;
  return at;
}

}  // namespace

std::optional<std::string> exceeded_json_limit(std::string_view text, const json_limits& limits) {
  if (text.size() > limits.bytes_max)
    return "is larger than " + std::to_string(limits.bytes_max) + " bytes";
  size_t depth = 0, values = 0;
  bool value_expected = true;  // at the start, after a bracket that opens, and after a comma
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == ' ' || c == '\t' || c == '\n' || c == '\r') continue;
    const bool opens = c == '[' || c == '{', closes = c == ']' || c == '}';
    if (value_expected && !closes && ++values > limits.values_max)
      return "has more than " + std::to_string(limits.values_max) + " values";
    value_expected = opens || c == ',';
    if (opens && ++depth > limits.depth_max)
      return "is nested deeper than " + std::to_string(limits.depth_max) + " levels";
    if (closes && depth > 0) --depth;
    // Protobuf accepts single quotes, too. A double quote inside them must not hide what follows.
    if (c == '"' || c == '\'') at = end_of_json_string(text, at);
  }
  return {};
}

}  // namespace dunlin
