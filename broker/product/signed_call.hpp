// The signature of a request for the product's OpenAPI, in the two forms that its SDKs use. Pure.
//
//   version 3   header "Authorization: ACS3-HMAC-SHA256 Credential=KEY,SignedHeaders=...,Signature=..."
//   version 1   parameters AccessKeyId, Signature, SignatureNonce and Timestamp
//
//   const auto c = read_call(request);                // what it says, and nothing is checked yet
//   if (auto wrong = check(c, request, secret, now_ms)) ...   // the error that the SDK knows
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/api/http/message.hpp"

namespace dunlin::product {

// In the order of the request, since a signature counts equal names, too.
using parameters = api::form_fields;

struct call {
  std::string action, version;  // "SendMessage", "2020-04-20"
  std::string key, signature, nonce, date;
  std::vector<std::string> signed_headers;  // of version 3; empty: version 1
  parameters query, form;

  std::string_view operator[](std::string_view name) const;  // empty: not given
  bool has(std::string_view name) const;
};

struct fault {
  int status = 400;
  std::string code, message;
  std::string message_id = {};  // of a message that may still arrive
};

// A call without a signature has no key.
std::optional<call> read_call(const api::request& r);

// A request may be so much older or newer than the node's clock says.
inline constexpr int64_t clock_difference_ms_max = 15 * 60 * 1000;

std::optional<fault> check(const call& c, const api::request& r, std::string_view secret,
                           int64_t now_ms);

}  // namespace dunlin::product
