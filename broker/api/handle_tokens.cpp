// Tokens for clients of the replaced product: make, check and revoke them. A token travels in the
// body, because the audit log has the paths.
#include <algorithm>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

using catalog::revocations;

constexpr int filters_max = 100;

// A request whose key the node has.
struct token_call {
  catalog_ptr node;
  Token given;
  std::string secret;
  access::role_ptr role;  // of the key
};

uint64_t now_s() { return static_cast<uint64_t>(wall_clock_ms()) / 1000; }

Token describe(const token_call& c, const std::string& text) {
  Token out;
  out.set_key(c.given.key());
  out.set_token(text);
  out.set_state("forged");
  const auto t = access::read_token(text, c.secret);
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

void issue_token(const token_call& c, const respond& done) {
  const Token& in = c.given;
  if (!in.publish() && !in.subscribe())
    return done(error_response(400, "a token must allow publishing, subscribing or both"));
  if (in.filters().empty() || in.filters_size() > filters_max)
    return done(error_response(400, "a token must have 1 to 100 filters"));
  const access::rights of_key(c.role, {});
  for (const std::string& filter : in.filters()) {
    // A zero would end the filter inside the token, and begin another one that nobody has checked.
    if (filter.find('\0') != std::string::npos || !mqtt::valid_topic_filter(filter) ||
        mqtt::parse_shared(filter) || !of_key.may_subscribe(filter).allowed)
      return done(error_response(
          403, '"' + filter + "\" is not a topic filter below one of product.topics"));
  }
  const double end_s = in.until_ms() / 1000;
  if (!(end_s >= static_cast<double>(now_s() + access::token_seconds_min)))
    return done(error_response(
        400, "untilMs, or ExpireTime, is in milliseconds since 1970, and at least 60 s from now"));
  const auto latest_s = static_cast<double>(now_s() + access::token_seconds_max);
  const access::token t{.publish = in.publish(),
                        .subscribe = in.subscribe(),
                        .end_s = static_cast<uint64_t>(std::min(end_s, latest_s)),
                        .filters = {in.filters().begin(), in.filters().end()}};
  done(json_response(describe(c, access::make_token(t, c.secret)), 201));
}

void check_token(const token_call& c, const respond& done) {
  done(json_response(describe(c, c.given.token())));
}

// Each revocation also removes some that nobody needs any more.
catalog_change revocation_of(const token_call& c, const access::token& t) {
  constexpr uint64_t clocks_differ_s = 3600;  // at most, between the nodes
  constexpr size_t removed_max = 64;
  Token out = describe(c, c.given.token());
  if (out.state() != "valid") return json_response(out);
  const revocations& all = revocations::of_this_node();
  std::vector<catalog::Item> items;
  for (const auto& key : all.ended_before(now_s() - clocks_differ_s, removed_max))
    items.emplace_back().set_key(key);
  if (items.empty() && all.size() >= revocations::tokens_max)
    return error_response(429, "a million tokens are revoked already",
                          "change the key's secret to invalidate all its tokens");
  items.emplace_back().set_key(revocations::key_of(t));
  items.back().set_revoked(true);
  out.set_state("revoked");
  return {json_response(out), std::move(items)};
}

void revoke_token(const token_call& c, const respond& done) {
  const auto t = access::read_token(c.given.token(), c.secret);
  if (!t)
    return done(error_response(400, "the token is malformed, or was signed with another key"));
  change_item(c.node, revocations::key_of(*t), done,
              [c, t = *t](const catalog::store&) { return revocation_of(c, t); });
}

handler with_key(const catalog_ptr& node, void (*then)(const token_call&, const respond&)) {
  return [node, then](const request& r, const respond& done) {
    Token given;
    if (const auto wrong = from_json(with_numeric_expiry(r.body), given))
      return done(error_response(400, *wrong));
    const auto keys = node->product();
    if (!keys || !keys->has(given.key()))
      return done(error_response(400, "product.keys has no key \"" + given.key() + '"',
                                 "GET /api/v1/keys lists them"));
    then({node, given, std::string(keys->secret_of(given.key())), keys->role()}, done);
  };
}

}  // namespace

void add_tokens(router& r, const catalog_ptr& c) {
  r.add("POST", "/api/v1/tokens", right::administer, with_key(c, issue_token))
      .describe<Token>("Issues a token.", {201})
      .body<Token>("key, filters, untilMs, and publish or subscribe");
  r.add("POST", "/api/v1/tokens/check", right::administer, with_key(c, check_token))
      .describe<Token>("The permissions and state of a token.")
      .body<Token>("key and token");
  r.add("POST", "/api/v1/tokens/revoke", right::administer, with_key(c, revoke_token))
      .describe<Token>("Revokes a token.")
      .body<Token>("key and token");
}

}  // namespace dunlin::api
