// The first line is the pattern of a condition, and the rest a payload. Errors and explanations
// must be printable, and neither a device's padding nor an earlier payload may change the result.
//   bazel build --config=fuzz //tests/fuzz:condition_fuzz
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/json_limits.hpp"
#include "base/utf8.hpp"
#include "rules/condition.hpp"
#include "tests/fuzz/require.hpp"

namespace dunlin::rules {
namespace {

using fuzz::require;

bool is_one_line(std::string_view s) { return utf8_valid(s) && s.find('\n') == s.npos; }

void check(std::string_view pattern, std::string_view text) {
  json_payload payload;
  payload.read(text);
  // The value of a repeated key replaces the earlier one, so their number may differ.
  constexpr json_limits limits{.bytes_max = json_token_limits.bytes_max, .values_max = SIZE_MAX};
  require(payload.fault() || !exceeded_json_limit(text, limits), "it read beyond a limit");
  require(payload.fault().has_value() != payload.fault_text().empty(), "a fault without a text");

  const auto parsed = condition::parse(pattern);
  if (!parsed.ok()) {
    const std::string error(parsed.status().message());
    return require(!error.empty() && is_one_line(error), "the error: " + error);
  }
  const condition& c = **parsed;
  const auto reason = c.test(payload);
  const std::string why = c.explain(payload);
  require(reason.has_value() != why.empty() && is_one_line(why), "the explanation: " + why);
  require(!payload.fault() || reason == payload.fault(), "it evaluated an unreadable payload");

  const std::string padded = "\xEF\xBB\xBF" + std::string(text) + '\0';
  if (text.starts_with('\xEF') || padded.size() > json_token_limits.bytes_max) return;
  payload.read(pattern);
  payload.read(padded);
  require(c.test(payload) == reason, "padding or an earlier payload changed the result");
}

}  // namespace
}  // namespace dunlin::rules

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t end = std::min(input.find('\n'), size);
  dunlin::rules::check(input.substr(0, end), input.substr(std::min(end + 1, size)));
  return 0;
}
