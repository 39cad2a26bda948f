#include "broker/api/http/message.hpp"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <charconv>

#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

std::string percent_encode(std::string_view text) {
  static constexpr char digits[] = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '-' || c == '_' || c == '.' || c == '~')
      out += c;
    else
      out.append(1, '%').append(1, digits[byte >> 4]).append(1, digits[byte & 15]);
  }
  return out;
}

std::optional<std::string> percent_decode(std::string_view s, bool plus_is_space) {
  std::string out;
  for (size_t i = 0; i < s.size(); ++i) {
    if (s[i] == '%') {
      uint8_t byte = 0;
      const char* const digits = s.data() + i + 1;
      if (i + 2 >= s.size() || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
        return {};
      out += static_cast<char>(byte);
      i += 2;
    } else {
      out += plus_is_space && s[i] == '+' ? ' ' : s[i];
    }
  }
  return out;
}

std::optional<form_fields> parse_form(std::string_view s) {
  if (has_too_many_fields(s)) return {};
  form_fields out;
  while (!s.empty()) {
    const std::string_view field = s.substr(0, s.find('&'));
    s.remove_prefix(std::min(s.size(), field.size() + 1));
    if (field.empty()) continue;
    const size_t equals = field.find('=');
    const auto name = percent_decode(field.substr(0, equals), true);
    const auto value = percent_decode(equals == field.npos ? "" : field.substr(equals + 1), true);
    if (!name || !value) return {};
    out.emplace_back(*name, *value);
  }
  return out;
}

std::optional<std::map<std::string, std::string>> parse_query(std::string_view s) {
  const auto fields = parse_form(s);
  if (!fields) return {};
  return std::map<std::string, std::string>(fields->rbegin(), fields->rend());
}

response text_response(int status, std::string body) {
  return {status, "text/plain; charset=utf-8", std::move(body)};
}

response json_response(const google::protobuf::Message& m, int status) {
  return {status, "application/json", to_json(m)};
}

std::string shortened(std::string_view text) {
  constexpr size_t bytes_max = 16 << 10;
  if (text.size() <= bytes_max) return std::string(text);
  return std::string(text.substr(0, bytes_max)) + "... (" + std::to_string(text.size()) + " bytes)";
}

bool has_too_many_fields(std::string_view form) {
  return static_cast<size_t>(std::ranges::count(form, '&')) >= form_fields_max;
}

failure error_response(int status, std::string_view error, std::string_view hint) {
  Error e;
  e.set_error(clean(shortened(error)));
  e.set_hint(clean(shortened(hint)));
  return failure(json_response(e, status));
}

failure node_timeout() {
  return error_response(503, "the node did not respond in time", "try again");
}

failure try_again(std::string_view why) {
  failure f = error_response(503, why, "try again");
  f.headers.emplace_back("Retry-After", "1");
  return f;
}

Done counted(size_t count) {
  Done out;
  out.set_count(static_cast<uint32_t>(count));
  return out;
}

}  // namespace dunlin::api
