#include "broker/session/connect/delayed_author.hpp"

#include <string>

#include "base/log.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/login_check.hpp"

namespace dunlin {

core::shared_text author_of_delayed(const client& c, const mqtt::message& m) {
  catalog::LoginRecord record = record_of_connection(c);
  if (const access::role_ptr role = c.login() ? c.login()->role() : nullptr) {
    record.set_role(role->name());
    const bool has_own_acl = role->name() == catalog::own_role(record.user());
    record.set_will_needs_grant(
        has_own_acl && role->is_extended() &&
        !access::rights(std::make_shared<const access::role>(role->without_extension()),
                        c.checked_user())
             .may_publish(m.topic(), m.qos(), m.retain())
             .allowed);
  }
  if (c.login() && c.login()->entry()) record.set_user_created_ms(c.login()->entry()->created_ms());
  return core::shared_text(record.SerializeAsString());
}

bool author_may_publish(const node_context& n, const core::publisher& from,
                        const mqtt::message& m) {
  catalog::LoginRecord record;
  if (from.author.empty() || !parse_record(from.author, record)) return true;
  const std::string_view client_id = from.client_id.view();
  const catalog::verdict v = check_author(n, client_id, record);
  // An unreadable catalog is no reason to lose an acknowledged message.
  if (v.code == mqtt::reason::server_unavailable) return true;
  std::string why = v.why;
  if (v.code == mqtt::reason::success) {
    if (!v.role || !v.role->enforced()) return true;
    const auto answer = access::rights(v.role, {client_id, record.user()})
                            .may_publish(m.topic(), m.qos(), m.retain());
    if (answer.allowed) return true;
    why = explain(answer);
  }
  log::warn(
      "delayed_message_denied",
      {{"client_id", client_id}, {"user", record.user()}, {"topic", m.topic()}, {"why", why}});
  return false;
}

}  // namespace dunlin
