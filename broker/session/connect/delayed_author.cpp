#include "broker/session/connect/delayed_author.hpp"

#include <string>

#include "base/log.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/login_check.hpp"

namespace dunlin {
namespace {

// Without the user's grants and denials in the catalog.
bool role_allows_message(const access::role& r, core::topic_user who, const mqtt::message& m) {
  return access::rights(std::make_shared<const access::role>(r.without_extension()), who)
      .may_publish(m.topic(), m.qos(), m.retain())
      .allowed;
}

// False: the catalog has removed the author, has changed its role, or has a denial.
bool may_be_denied_by_reload(const settings& s, const catalog::LoginRecord& record,
                             const catalog::verdict& v, core::topic_user who,
                             const mqtt::message& m) {
  if (v.code != mqtt::reason::success)
    return v.role && s.roles && !record.role().empty() && !s.roles->find(record.role()) &&
           record.role() != catalog::own_role(record.user());
  const access::role& r = *v.role;
  return (r.is_for_devices() || (!r.is_confined() && s.roles && s.roles->find(r.name()))) &&
         !(v.in_catalog && !r.is_for_devices() && r.name() != record.role()) &&
         !(r.is_extended() && role_allows_message(r, who, m));
}

}  // namespace

core::shared_text author_of_delayed(const client& c, const mqtt::message& m) {
  catalog::LoginRecord record = record_of_connection(c);
  if (const access::role_ptr role = c.login() ? c.login()->role() : nullptr) {
    record.set_role(role->name());
    const bool has_own_acl = role->name() == catalog::own_role(record.user());
    record.set_will_needs_grant(has_own_acl && role->is_extended() &&
                                !role_allows_message(*role, c.checked_user(), m));
  }
  if (c.login() && c.login()->entry()) record.set_user_created_ms(c.login()->entry()->created_ms());
  return core::shared_text(record.SerializeAsString());
}

core::author_verdict check_delayed_author(const node_context& n, const core::publisher& from,
                                          const mqtt::message& m, core::author_check when) {
  using enum core::author_verdict;
  catalog::LoginRecord record;
  if (from.author.empty() || !parse_record(from.author, record)) return publish;
  const core::topic_user who{from.client_id.view(), record.user()};
  const catalog::verdict v = check_author(n, who.client_id, record);
  const bool is_first = when == core::author_check::first;
  // An unreadable catalog is no reason to lose an acknowledged message.
  if (v.code == mqtt::reason::server_unavailable && is_first) return publish;
  std::string why = v.why;
  if (v.code == mqtt::reason::success) {
    if (!v.role || !v.role->enforced()) return publish;
    const auto answer = access::rights(v.role, who).may_publish(m.topic(), m.qos(), m.retain());
    // A grant restores no message.
    if (answer.allowed &&
        (is_first || !v.role->is_extended() || role_allows_message(*v.role, who, m)))
      return publish;
    why = answer.allowed ? "only a later grant allows it" : explain(answer);
  }
  const bool waits = when != core::author_check::last && !n.in_force().purges_on_reload &&
                     (v.code == mqtt::reason::server_unavailable ||
                      may_be_denied_by_reload(n.in_force(), record, v, who, m));
  if (waits && !is_first) return wait;
  if (waits) why += "; it waits a day for the permission";
  log::warn(
      "delayed_message_denied",
      {{"client_id", who.client_id}, {"user", record.user()}, {"topic", m.topic()}, {"why", why}});
  return waits ? wait : drop;
}

}  // namespace dunlin
