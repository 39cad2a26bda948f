// Converts the messages of proto/api.proto to JSON and back.
//
//   Ban b;
//   if (const auto wrong = from_json(r.body, b)) return error_response(400, *wrong);
#pragma once

#include <google/protobuf/message.h>

#include <optional>
#include <string>
#include <string_view>

#include "base/utf8.hpp"

namespace dunlin::api {

std::string to_json(const google::protobuf::Message& m);
// The same for a request, without the fields that have their default. An older node does not know
// all of them.
std::string to_request_json(const google::protobuf::Message& m);
// Returns what is wrong with the text, or nothing. A field that the message does not have is wrong.
std::optional<std::string> from_json(const std::string& text, google::protobuf::Message& into);
// The same for the response of a node, which may be newer and have more fields.
std::optional<std::string> from_answer(const std::string& text, google::protobuf::Message& into);

// Replaces a time such as "2027-01-31 12:00:00+08:00" in the field untilMs of a request with
// milliseconds since the epoch. Any other text is returned unchanged.
std::string with_numeric_expiry(const std::string& json);

// For a binary message inside a request, where two bytes can stand for an object of 200. False: it
// is invalid, or has more fields than this at all levels together.
inline constexpr size_t binary_fields_max = 250'000;
bool from_binary(const std::string& bytes, google::protobuf::Message& into);
// Replaces bytes that are not UTF-8 by U+FFFD, since JSON cannot hold them.
std::string clean(std::string_view s);
// Sets `body` when the bytes are UTF-8, else `body_base64`. M is a message with both fields.
template <class M>
void set_body(std::string_view body, M& to) {
  if (utf8_valid(body))
    to.set_body(std::string(body));
  else
    to.set_body_base64(std::string(body));
}

}  // namespace dunlin::api
