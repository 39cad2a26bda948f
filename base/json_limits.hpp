// Checks the size, depth and number of values of a JSON text before a parser builds anything from
// it. Pure: one pass, no allocation unless the text is refused.
//
// Call it before every JSON parser that reads outside input. Parsers need 100 bytes or more for
// each value, and that of protobuf needs time that is quadratic in the depth.
//
//   if (const auto over = exceeded_json_limit(text, json_token_limits)) return refuse(*over);
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace dunlin {

struct json_limits {
  size_t bytes_max = 0;
  size_t values_max = 0;  // every array, object and scalar counts once
  size_t depth_max = 32;  // of nested arrays and objects
};

// What a client presents at login or on a $SYS topic, and the user properties of a message.
inline constexpr json_limits json_token_limits{.bytes_max = 256 << 10, .values_max = 10'000};
// The body of a request, a file, or the response of another service. Lower limits of size, such as
// http.body_bytes_max, apply first.
inline constexpr json_limits json_document_limits{.bytes_max = 256 << 20, .values_max = 100'000};
// The response of a Dunlin node, which may list all of its bans.
inline constexpr json_limits json_node_limits{.bytes_max = 1 << 30, .values_max = 20'000'000};

// Returns the limit that the text exceeds, as a predicate such as "is nested deeper than 32
// levels", or nothing. It does not validate the syntax.
std::optional<std::string> exceeded_json_limit(std::string_view text, const json_limits& limits);

}  // namespace dunlin
