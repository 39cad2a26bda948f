#include "broker/session/connect/client_role.hpp"

#include "base/log.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/connect/will_author.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

namespace {

void log_tolerated_connect(const core::topic_user& who, const std::string& role,
                           const std::string& why) {
  log::warn("would_be_forbidden", {{"client_id", who.client_id},
                                   {"user", who.user_name},
                                   {"role", role},
                                   {"act", "connect"},
                                   {"why", why}});
}

// Empty: the role allows it.
std::string refused_by(const access::role_ptr& role, const settings& s, const connect_request& r,
                       const core::topic_user& who) {
  if (!r.assigned_id && !role->permits_id(who)) {
    std::string why = "the client ID does not belong to the user (client_id: own)";
    if (!role->tolerates_any_id()) return why;
    log_tolerated_connect(who, role->name(), why);
  }
  if (role->is_confined() && s.users && s.users->has(access::owner_of(who.client_id)))
    return std::string(catalog::id_of_a_user);
  if (!r.last_will) return {};
  // A will with a topic that cannot be rewritten is refused when it is due.
  const mqtt::message& will = *r.last_will->msg;
  std::string_view topic = will.topic();
  uint32_t delay_s = 0;
  if (has_topic_rules(topic, s) && is_error(change_topic(s, who, topic, delay_s))) return {};
  const auto answer = access::rights(role, who).may_publish(topic, will.qos(), will.retain());
  note_p2p_denial(*role, answer);
  if (answer.is_permitted()) return {};
  std::string why = "its will to " + std::string(topic) + ": " + explain(answer);
  if (!answer.is_tolerated) return why;
  log_tolerated_connect(who, role->name(), why);
  return {};
}

// A gateway whose role does not allow the topic of its state connects without that will.
void drop_forbidden_state(const settings& s, const identity& who, connect_request& r) {
  if (!r.last_will || !r.last_will->msg->topic().starts_with(mqtt::gateway_prefix)) return;
  const std::string_view user = who.is_checked ? std::string_view(who.user_name) : "";
  const access::role_ptr role =
      who.role || !s.roles ? who.role : s.roles->find(s.roles->role_of(user));
  const mqtt::message& will = *r.last_will->msg;
  if (role && role->enforced() &&
      !access::rights(role, {r.client_id, user})
           .may_publish(will.topic(), will.qos(), will.retain())
           .allowed)
    r.last_will.reset();
}

// As LoginRecord.will_needs_grant.
bool will_needs_grant(const settings& s, const identity& who, const connect_request& r) {
  if (!r.last_will || who.in_catalog || !who.role || !who.role->is_extended() ||
      who.role->name() != catalog::own_role(who.user_name))
    return false;
  const auto own = std::make_shared<const access::role>(who.role->without_extension());
  return !refused_by(own, s, r, {r.client_id, who.user_name}).empty();
}

// Whoever has a product key can register a CA and issue a certificate with any name. So such a
// certificate is worth what the key is worth, also where it only opens the listener. Returns why
// the client may not connect; empty: it may.
std::string confine_to_product(const settings& s, identity& who) {
  if (who.role && who.role->is_confined()) return {};
  if (!s.product) return "its CA was registered through the OpenAPI, and product.topics is not set";
  // `with` is set for the users of the catalog, of JWTs and of the authentication service.
  if (who.with || (who.is_checked && s.users && s.users->has(who.user_name)))
    return "its CA was registered through the OpenAPI, so it cannot log in as this user";
  static const auto no_tokens = std::make_shared<const access::tokens>();
  who.role = s.product->role();
  who.with = no_tokens;  // like a device credential, it does not depend on the secret of a key
  who.by_product_ca = true;
  return {};
}

}  // namespace

std::string admit(const node_context& n, identity who,
                  const std::optional<net::peer_certificate>& certificate, connect_request& r,
                  metrics::counters& count) {
  const settings& s = n.in_force();
  if (certificate && !catalog::certificates::of_this_node().is_of_administrator(certificate->ca_id))
    if (std::string why = confine_to_product(s, who); !why.empty()) {
      count.forbidden[access::act::connect].add();
      return why;
    }
  drop_forbidden_state(s, who, r);
  r.user_name = who.user_name;
  r.user_is_checked = who.is_checked;
  r.role = who.role;
  r.with = who.with;
  if (who.with)
    for (const auto& t : who.with->all())
      if (catalog::revocations::of_this_node().has(t.what)) return "a token is revoked";
  r.entry = who.found.entry;
  if (const bool keeps = needs_record(who, certificate.has_value()); keeps || r.last_will) {
    catalog::LoginRecord record = record_login(n, who, certificate, r);
    record.set_will_needs_grant(will_needs_grant(s, who, r));
    if (keeps) r.record = core::shared_text(record.SerializeAsString());
    if (r.last_will) r.last_will->author = describe_author(s, std::move(record), who, r);
  }
  if (!s.roles && !r.role) return {};
  const std::string_view user = who.is_checked ? std::string_view(who.user_name) : "";
  const std::string name(r.role ? r.role->name() : s.roles->role_of(user));
  if (!r.role) r.role = s.roles->find(name);
  std::string why = r.role ? refused_by(r.role, s, r, {r.client_id, user})
                           : "there is no role \"" + name + "\" in access.roles";
  if (!why.empty()) count.forbidden[access::act::connect].add();
  if (r.role ? r.role->enforced() : s.roles->enforced()) {
    if (!who.is_checked) r.user_name.clear();  // anybody could give the name of another user
    if (r.assigned_id && r.role) r.client_id = r.role->make_id(std::move(r.client_id), user);
    r.may_be_foreign = may_be_foreign(s, r, who.in_catalog && !who.found.entry);
    if (!r.clean_start) r.possible_handover = possible_handover(method_of_login(s, who), r);
    return why;
  }
  if (!why.empty()) log_tolerated_connect({r.client_id, user}, name, why);
  return {};
}

}  // namespace dunlin
