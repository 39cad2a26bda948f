#include "broker/session/connect/foreign_session.hpp"

#include <string>
#include <utility>

#include "broker/access/catalog/accounts.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

// Alibaba Cloud's logins count as one role: a device may change between them.
bool roles_differ(const access::role_ptr& a, const access::role_ptr& b) {
  if (!a || !b) return false;
  return a->is_confined() != b->is_confined() || (!a->is_confined() && a->name() != b->name());
}

// Null: unknown, as for a user of a JWT or of the authentication service.
access::role_ptr present_role_of(const settings& s, std::string_view user,
                                 const std::string& client_id) {
  if (!s.roles) return nullptr;
  if (s.users && s.users->has(user)) return s.roles->find(s.roles->role_of(user));
  if (s.product && s.product->has(user)) return s.product->role();
  const catalog::store* items = catalog::sources_of_this_node().items;
  if (!items) return nullptr;
  const catalog::login l{.client_id = client_id,
                         .user_name = std::string(user),
                         .password = {},
                         .roles = s.roles,
                         .product = s.product};
  const access::role_ptr role = catalog::find_present_role(l, *items, false).role;
  return role ? role : catalog::find_present_role(l, *items, true).role;
}

bool is_protected_from(session& s, const connect_request& r) {
  const std::string_view user = s.user().user_name;
  if (user.empty() || user == r.user_name || s.present_phase() >= session::phase::closing)
    return false;
  const operate::session_facts f = s.facts();
  if (f.subscriptions == 0 && f.queued_messages == 0 && f.in_flight == 0) return false;
  const login* l = s.client_side().login();
  return l ? roles_differ(l->role(), r.role) : has_another_role(s.node(), r, user);
}

}  // namespace

bool may_be_foreign(const settings& s, const connect_request& r, bool is_device) {
  if (!s.roles || !s.roles->enforced() || !r.role || r.assigned_id) return false;
  const bool is_bound = is_device || (r.entry && !r.entry->client_id().empty());
  return !is_bound && (r.user_name.empty() || access::owner_of(r.client_id) != r.user_name);
}

bool has_another_role(const node_context& n, const connect_request& r, std::string_view user) {
  return roles_differ(present_role_of(n.in_force(), user, r.client_id), r.role);
}

void refuse_foreign(node_context& n, open_session o) {
  refuse_connect(std::move(o.connection), n, std::move(o.request),
                 {mqtt::reason::not_authorized,
                  "the session of this client ID belongs to a user with another role"});
}

void screen_connect(session& s, open_session o) {
  if (is_protected_from(s, *o.request)) return refuse_foreign(s.node(), std::move(o));
  if (s.connection()) o.request->replaceable_user = s.user().user_name;
  s.send(s.node().registry_for(s.client_id()),
         registry_task{[o = std::move(o)](registry& r) mutable { r.ownership().acquire(o); }});
}

}  // namespace dunlin
