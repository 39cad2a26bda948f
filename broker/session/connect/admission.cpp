#include "broker/session/connect/admission.hpp"

#include "base/log.hpp"
#include "broker/catalog/revocations.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

namespace {

// Empty: the role allows it.
std::string refused_by(const access::role_ptr& role, const settings& s, const connect_request& r,
                       const core::topic_user& who) {
  if (!r.assigned_id && !role->may_use_id(who))
    return "the client ID does not belong to the user (client_id: own)";
  if (!r.last_will) return {};
  // A will with a topic that cannot be rewritten is refused when it is due.
  const mqtt::message& will = *r.last_will->msg;
  std::string_view topic = will.topic();
  uint32_t delay_s = 0;
  if (has_topic_rules(topic, s) && is_error(change_topic(s, who, topic, delay_s))) return {};
  const auto answer = access::rights(role, who).may_publish(topic, will.qos(), will.retain());
  return answer.allowed ? "" : "its will to " + std::string(topic) + ": " + explain(answer);
}

}  // namespace

std::string admit(const node_context& n, const identity& who, connect_request& r,
                  metrics::counters& count) {
  r.user_name = who.user_name;
  r.user_is_checked = who.is_checked;
  r.role = who.role;
  r.with = who.with;
  if (who.with)
    for (const auto& t : who.with->all())
      if (catalog::revocations::of_this_node().has(t.what)) return "a token is revoked";
  const settings& s = n.in_force();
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
    return why;
  }
  if (!why.empty())
    log::warn("would_be_forbidden", {{"client_id", r.client_id},
                                     {"user", user},
                                     {"role", name},
                                     {"act", "connect"},
                                     {"why", why}});
  return {};
}

}  // namespace dunlin
