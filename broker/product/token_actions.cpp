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
void ask(const exchange_ptr& x, const std::string& path, api::Token t,
         const std::function<void(const api::Token&)>& then) {
  t.set_key(x->given.key);
  t.set_token((*x)["Token"]);
  x->ask("POST", path, api::to_request_json(t), [then](const std::string& body) {
    api::Token answer;
    api::from_answer(body, answer);
    then(answer);
  });
}

void apply(const exchange_ptr& x) {
  api::Token t;
  const std::string actions = (*x)["Actions"], resources = (*x)["Resources"];
  for (const absl::string_view a : absl::StrSplit(actions, ',')) {
    if (a != "R" && a != "W") return x->refuse(wrong_parameter("Actions must be R, W or R,W"));
    a == "R" ? t.set_subscribe(true) : t.set_publish(true);
  }
  for (const absl::string_view filter : absl::StrSplit(resources, ','))
    t.add_filters(std::string(filter));
  if (t.filters_size() > resources_max)
    return x->refuse({400, "ApplyTokenOverFlow", "a token can have at most 100 resources"});
  int64_t end_ms = 0;
  if (!absl::SimpleAtoi((*x)["ExpireTime"], &end_ms))
    return x->refuse(wrong_parameter("ExpireTime must be in milliseconds since the Unix epoch"));
  t.set_until_ms(static_cast<double>(end_ms));
  ask(x, "/api/v1/tokens", std::move(t), [x](const api::Token& made) {
    Token out;
    out.set_token(made.token());
    x->answer(out);
  });
}

void query(const exchange_ptr& x) {
  ask(x, "/api/v1/tokens/check", {}, [x](const api::Token& t) {
    TokenState out;
    out.set_token_status(t.state() == "valid");
    x->answer(out);
  });
}

void revoke(const exchange_ptr& x) {
  ask(x, "/api/v1/tokens/revoke", {}, [x](const api::Token&) {
    Result out;
    x->answer(out);
  });
}

}  // namespace

std::vector<action> token_actions() {
  return {{"ApplyToken", {"InstanceId", "Resources", "Actions", "ExpireTime"}, apply},
          {"QueryToken", {"InstanceId", "Token"}, query},
          {"RevokeToken", {"InstanceId", "Token"}, revoke}};
}

}  // namespace dunlin::product
