#include "broker/session/dry_run/access_decision.hpp"

#include <string>
#include <utility>

#include "broker/access/catalog/external_grants.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {
namespace {

struct outcome {
  bool allowed = false;
  std::string why;
};

// As the node decides: about the topic behind topics.rewrite and $delayed/SECONDS/.
outcome about_topic(const settings& s, const access::rights& r, const api::AccessQuestion& q) {
  const core::topic_user who{q.client_id(), q.user_name()};
  std::string_view topic = q.topic();
  std::string buffer;
  uint32_t delay_s = 0;
  const bool publish = q.action() == "publish";
  if (topic.empty() || (publish ? !mqtt::valid_topic_name(topic) ||
                                      mqtt::is_reserved_for_server(topic, q.client_id())
                                : !mqtt::valid_topic_filter(topic)))
    return {false, "no client can " + q.action() + " to this topic"};
  if (publish ? is_error(change_topic(s, who, topic, delay_s))
              : !change_filter(s, who, topic, buffer))
    return {false, "denied by a limit, or by the result of topics.rewrite"};
  const auto d = publish ? r.may_publish(topic, static_cast<uint8_t>(q.qos()), q.retain())
                         : r.may_subscribe(topic);
  return {d.is_permitted(), "role " + r.role().name() + ": " + explain(d)};
}

outcome with_role(const settings& s, const access::role_ptr& role, const api::AccessQuestion& q) {
  const core::topic_user who{q.client_id(), q.user_name()};
  if (!q.client_id().empty() && !role->may_use_id(who))
    return {false, "role " + role->name() + ": the client ID does not belong to the user"};
  if (q.action() == "connect") return {true, "role " + role->name()};
  return about_topic(s, access::rights(role, who), q);
}

// `granted` has grants that extend the role.
outcome with_named_role(const settings& s, const api::AccessQuestion& q,
                        const catalog::User& granted = catalog::User::default_instance()) {
  if (!s.roles) return {true, "there are no access.roles, so everybody may do everything"};
  const std::string name =
      q.role().empty() ? std::string(s.roles->role_of(q.user_name())) : q.role();
  const access::role_ptr role = catalog::with_grants(s.roles->find(name), granted);
  return role ? with_role(s, role, q) : outcome{false, "there is no role " + name};
}

api::AccessDecision to_decision(const settings& s, const outcome& o, const char* source) {
  api::AccessDecision d;
  d.set_allowed(o.allowed);
  d.set_reason(o.why);
  d.set_source(source);
  d.set_enforced(!s.roles || s.roles->enforced());
  d.set_not_for_tokens(d.source() == "catalog" && s.accepts_jwts && !s.external_grants);
  return d;
}

// The role is given or assumed. The name's external grants extend it, unless no external login can
// have that name.
absl::StatusOr<api::AccessDecision> decide_for_external_user(const api::AccessQuestion& q,
                                                             const settings& s,
                                                             const catalog::store* items,
                                                             const char* source) {
  catalog::verdict v{.user = q.user_name()};
  if (items && s.external_grants && !(s.users && s.users->has(q.user_name())))
    v = catalog::add_external_grants(std::move(v), *items);
  if (v.code == mqtt::reason::server_unavailable) return absl::UnavailableError(v.why);
  const catalog::User& granted = v.found.entry ? *v.found.entry : catalog::User::default_instance();
  api::AccessDecision d = to_decision(s, with_named_role(s, q, granted), source);
  d.set_with_external_grants(granted.grants_size() > 0);
  return d;
}

// A key that the client ID does not have is taken for a new credential. %u is the key.
absl::StatusOr<api::AccessDecision> decide_for_device(api::AccessQuestion q, const std::string& key,
                                                      const settings& s,
                                                      const catalog::store* items) {
  q.set_user_name(key);
  const catalog::login l{.client_id = q.client_id(),
                         .user_name = key,
                         .password = {},
                         .roles = s.roles,
                         .product = s.product};
  const catalog::verdict stored =
      items ? catalog::find_present_role(l, *items, true) : catalog::verdict();
  if (stored.code == mqtt::reason::server_unavailable) return absl::UnavailableError(stored.why);
  auto entry = std::make_shared<catalog::User>();
  if (stored.found.entry) *entry = *stored.found.entry;
  if (!q.role().empty()) entry->set_role(q.role());
  const catalog::verdict v = catalog::let_device_in(std::move(entry), l);
  api::AccessDecision d = to_decision(s, v.role ? with_role(s, v.role, q) : outcome{false, v.why},
                                      stored.found.entry ? "catalog" : "product");
  d.set_not_for_tokens(false);
  return d;
}

}  // namespace

absl::StatusOr<api::AccessDecision> decide_access(const api::AccessQuestion& q, const settings& s,
                                                  const catalog::store* items) {
  if (const auto form = access::parse_product_login(q.user_name()); form && s.product) {
    if (form->mode == "DeviceCredential")
      return decide_for_device(q, std::string(form->key), s, items);
    return to_decision(s, with_role(s, s.product->role(), q), "product");
  }
  if (!q.role().empty()) return decide_for_external_user(q, s, items, "given");
  if (!s.roles || q.user_name().empty() || (s.users && s.users->has(q.user_name())))
    return to_decision(s, with_named_role(s, q), "configuration");
  if (items) {
    const catalog::login l{.client_id = q.client_id(),
                           .user_name = q.user_name(),
                           .password = {},
                           .roles = s.roles,
                           .product = s.product};
    const catalog::verdict v = catalog::find_present_role(l, *items, false);
    if (v.code == mqtt::reason::server_unavailable) return absl::UnavailableError(v.why);
    if (v.role) return to_decision(s, with_role(s, v.role, q), "catalog");
    const auto user = items->find("user/" + q.user_name());
    if (!user.ok()) return user.status();
    if (const std::string role = user->value_or(catalog::Item()).user().role(); !role.empty())
      return to_decision(s, {false, "there is no role " + role}, "catalog");
  }
  return decide_for_external_user(q, s, items, "assumed");
}

}  // namespace dunlin
