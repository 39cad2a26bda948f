// Tokens that allow a client some topics for some time (broker/access/tokens.hpp).
#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>

#include "broker/product/actions.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

constexpr int resources_max = 100;

// Asks a route about a token of the caller's key.
task<api::Token> ask_about_token(const exchange& x, const char* path, api::Token t = {}) {
  t.set_key(x.given.key);
  t.set_token(x["Token"]);
  return x.ask<api::Token>("POST", path, t);
}

task<Token> apply(const exchange& x) {
  api::Token t;
  const std::string actions = x["Actions"], resources = x["Resources"];
  for (const absl::string_view a : absl::StrSplit(actions, ',')) {
    if (a != "R" && a != "W") co_return wrong_parameter("Actions must be R, W or R,W");
    if (a == "R") t.set_subscribe(true);
    if (a == "W") t.set_publish(true);
  }
  for (const absl::string_view filter : absl::StrSplit(resources, ','))
    t.add_filters(std::string(filter));
  if (t.filters_size() > resources_max)
    co_return refusal(400, "ApplyTokenOverFlow", "a token can have at most 100 resources");
  int64_t end_ms = 0;
  if (!absl::SimpleAtoi(x["ExpireTime"], &end_ms))
    co_return wrong_parameter("ExpireTime must be in milliseconds since the Unix epoch");
  t.set_until_ms(static_cast<double>(end_ms));
  const api::Token made = co_await ask_about_token(x, "/api/v1/tokens", std::move(t));
  Token out;
  out.set_token(made.token());
  co_return out;
}

task<TokenState> query(const exchange& x) {
  const api::Token checked = co_await ask_about_token(x, "/api/v1/tokens/check");
  TokenState out;
  out.set_token_status(checked.state() == "valid");
  co_return out;
}

task<Result> revoke(const exchange& x) {
  co_await ask_about_token(x, "/api/v1/tokens/revoke");
  co_return Result();
}

}  // namespace

std::vector<action> token_actions() {
  return {{"ApplyToken", {"InstanceId", "Resources", "Actions", "ExpireTime"}, apply},
          {"QueryToken", {"InstanceId", "Token"}, query},
          {"RevokeToken", {"InstanceId", "Token"}, revoke}};
}

}  // namespace dunlin::product
