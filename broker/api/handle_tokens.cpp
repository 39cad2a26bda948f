// Tokens for clients of the replaced product: make, check and revoke them. A token travels in the
// body, because the audit log has the paths.
#include <algorithm>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

using catalog::revocations;

constexpr int filters_max = 100;

// A key of product.keys.
struct token_key {
  std::string name, secret;
  access::role_ptr role;
};

result<token_key> find_token_key(const provider& p, const std::string& name) {
  const auto keys = p.catalog->product();
  if (!keys || !keys->has(name))
    return error_response(400, "product.keys has no key \"" + name + '"',
                          "GET /api/v1/keys lists them");
  return token_key{name, std::string(keys->secret_of(name)), keys->role()};
}

uint64_t now_s() { return static_cast<uint64_t>(wall_clock_ms()) / 1000; }

Token describe(const token_key& key, const std::string& text) {
  Token out;
  out.set_key(key.name);
  out.set_token(text);
  out.set_state("forged");
  const auto t = access::read_token(text, key.secret);
  if (!t) return out;
  for (const auto& filter : t->filters) out.add_filters(clean(filter));
  out.set_publish(t->publish);
  out.set_subscribe(t->subscribe);
  out.set_until_ms(static_cast<double>(t->end_s) * 1000);
  out.set_state(t->end_s <= now_s()                   ? "expired"
                : revocations::of_this_node().has(*t) ? "revoked"
                                                      : "valid");
  return out;
}

task<Token> issue_token(provider& p, request, Token in) {
  const result<token_key> key = find_token_key(p, in.key());
  if (!key) co_return key.error();
  if (!in.publish() && !in.subscribe())
    co_return error_response(400, "a token must allow publishing, subscribing or both");
  if (in.filters().empty() || in.filters_size() > filters_max)
    co_return error_response(400, "a token must have 1 to 100 filters");
  const access::rights of_key(key->role, {});
  for (const std::string& filter : in.filters()) {
    // A zero would end the filter inside the token, and begin another one that nobody has checked.
    if (filter.find('\0') != std::string::npos || !mqtt::valid_topic_filter(filter) ||
        mqtt::parse_shared(filter) || !of_key.may_subscribe(filter).allowed)
      co_return error_response(
          403, '"' + filter + "\" is not a topic filter below one of product.topics");
  }
  const double end_s = in.until_ms() / 1000;
  if (!(end_s >= static_cast<double>(now_s() + access::token_seconds_min)))
    co_return error_response(
        400, "untilMs, or ExpireTime, is in milliseconds since 1970, and at least 60 s from now");
  const auto latest_s = static_cast<double>(now_s() + access::token_seconds_max);
  const access::token t{.publish = in.publish(),
                        .subscribe = in.subscribe(),
                        .end_s = static_cast<uint64_t>(std::min(end_s, latest_s)),
                        .filters = {in.filters().begin(), in.filters().end()}};
  co_return describe(*key, access::make_token(t, key->secret));
}

task<Token> check_token(provider& p, request, Token in) {
  const result<token_key> key = find_token_key(p, in.key());
  if (!key) co_return key.error();
  co_return describe(*key, in.token());
}

// Each revocation also removes some that nobody needs any more.
result<catalog_change> revocation_of(const access::token& t) {
  constexpr uint64_t clocks_differ_s = 3600;  // at most, between the nodes
  constexpr size_t removed_max = 64;
  const revocations& all = revocations::of_this_node();
  std::vector<catalog::Item> items;
  for (const auto& key : all.ended_before(now_s() - clocks_differ_s, removed_max))
    items.emplace_back().set_key(key);
  if (items.empty() && all.size() >= revocations::tokens_max)
    return error_response(429, "a million tokens are revoked already",
                          "change the key's secret to invalidate all its tokens");
  items.emplace_back().set_key(revocations::key_of(t));
  items.back().set_revoked(true);
  return catalog_change{.items = std::move(items)};
}

task<Token> revoke_token(provider& p, request, Token in) {
  const result<token_key> key = find_token_key(p, in.key());
  if (!key) co_return key.error();
  const auto t = access::read_token(in.token(), key->secret);
  if (!t) co_return error_response(400, "the token is malformed, or was signed with another key");
  Token out;
  const auto revoke = [&](const catalog::store&) -> result<catalog_change> {
    out = describe(*key, in.token());
    if (out.state() != "valid") return catalog_change();
    out.set_state("revoked");
    return revocation_of(*t);
  };
  co_await change_item(p, revocations::key_of(*t), revoke);
  co_return out;
}

}  // namespace

void add_tokens(router& r, provider& p) {
  r.add("POST", "/api/v1/tokens", right::administer, with(p, issue_token))
      .describe("Issues a token.", {201})
      .body("key, filters, untilMs, and publish or subscribe", "", with_numeric_expiry);
  r.add("POST", "/api/v1/tokens/check", right::administer, with(p, check_token))
      .describe("The permissions and state of a token.")
      .body("key and token", "", with_numeric_expiry);
  r.add("POST", "/api/v1/tokens/revoke", right::administer, with(p, revoke_token))
      .describe("Revokes a token.")
      .body("key and token", "", with_numeric_expiry);
}

}  // namespace dunlin::api
