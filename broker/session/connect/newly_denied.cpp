#include "broker/session/connect/newly_denied.hpp"

#include <algorithm>
#include <string>

#include "base/wall_clock.hpp"
#include "broker/access/role_changes.hpp"
#include "broker/session/client.hpp"

namespace dunlin {
namespace {

// The client's role in this version, without its grants and its token's claim. Null: it has none.
access::role_ptr role_in_version(const access::role_version& v, const client& c,
                                 const access::role& present) {
  const auto& entry = c.login()->entry();
  if (present.is_for_devices())
    return v.product ? v.product->device_role(entry ? entry->role() : "") : nullptr;
  if (present.is_confined() || !v.roles) return nullptr;
  const auto& users = c.owner().node().in_force().users;
  const std::string_view user = c.checked_user().user_name;
  return v.roles->find(users && users->has(user) ? v.roles->role_of(user) : present.name());
}

// Prometheus rejects a label that ends within a character.
std::string beginning_of(std::string_view text) {
  size_t size = std::min<size_t>(text.size(), 256);
  while (size > 0 && size < text.size() && (text[size] & 0xC0) == 0x80) --size;
  return std::string(text.substr(0, size));
}

}  // namespace

void report_if_newly_denied(const client& c, const access::role& r, const mqtt::publish& p) {
  const settings& s = c.owner().node().in_force();
  if (s.former_roles.empty()) return;
  const int64_t now_ms = wall_clock_ms();
  if (!s.former_roles.back().is_recent(now_ms)) return;
  const auto allows = [&](const access::role_ptr& role) {
    return !role->enforced() ||
           access::rights(role, c.checked_user()).may_publish(p.topic, p.qos, p.retain).allowed;
  };
  const access::role_ptr present = role_in_version({s.roles, s.product}, c, r);
  if (!present || allows(present)) return;  // something else has denied it
  const auto has_allowed = [&](const access::role_version& v) {
    if (!v.is_recent(now_ms)) return false;
    const access::role_ptr former = role_in_version(v, c, r);
    return former ? allows(former) : !v.roles || !v.roles->enforced();
  };
  if (std::ranges::any_of(s.former_roles, has_allowed))
    access::note_new_denial({r.name(), beginning_of(c.owner().client_id()), beginning_of(p.topic)});
}

}  // namespace dunlin
