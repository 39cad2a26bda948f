// Any bytes as a part of an HTTP request: a JSON or binary body, a form, a query, a signature. The
// scan of JSON must never count less than a parser builds.
//   bazel build --config=fuzz //tests/fuzz:request_fuzz
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/stubs/logging.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/json_limits.hpp"
#include "broker/api/http/message.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/product/signed_call.hpp"
#include "proto/catalog.pb.h"
#include "tests/fuzz/require.hpp"

namespace {

// Counts the values, and returns the depth.
size_t measure(const google::protobuf::Value& v, size_t& values) {
  ++values;
  size_t below = 0;
  for (const auto& one : v.list_value().values()) below = std::max(below, measure(one, values));
  for (const auto& one : v.struct_value().fields())
    below = std::max(below, measure(one.second, values));
  return v.has_list_value() || v.has_struct_value() ? below + 1 : 0;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace dunlin;
  using fuzz::require;
  const google::protobuf::LogSilencer quiet;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (google::protobuf::Value v; !api::from_json(text, *v.mutable_struct_value())) {
    size_t values = 0;
    const size_t depth = measure(v, values);
    require(exceeded_json_limit(text, {size, values - 1, depth}).has_value(), "a value is hidden");
    require(exceeded_json_limit(text, {size, SIZE_MAX, depth - 1}).has_value(),
            "a level is hidden");
  }
  catalog::UserBatch batch;
  api::from_json(text, batch);
  if (catalog::Users users; api::from_binary(text, users))
    require(api::from_binary(users.SerializeAsString(), users), "a valid message is refused");

  require(api::percent_decode(api::percent_encode(text), true) == text, "encoding changes a text");
  api::parse_query(text);
  for (const api::request& r : {api::request{.method = "GET", .path = "/", .raw_query = text},
                                api::request{.method = "POST",
                                .path = "/",
                                .headers = {{"authorization", text},
                                            {"x-acs-date", "2026-01-01T00:00:00Z"},
                                            {"content-type", "application/x-www-form-urlencoded"}},
                                .body = text}})
    if (const auto call = product::read_call(r))
      require(product::check(*call, r, "secret", 1'767'225'600'000).has_value(),
              "a call is accepted without the secret");
  return 0;
}
