#include "broker/session/connect/foreign_session.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/access/catalog/accounts.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

// Alibaba Cloud's logins count as one role: a device may change between them.
bool roles_differ(const access::role_ptr& a, const access::role_ptr& b) {
  if (!a || !b) return false;
  return a->is_confined() != b->is_confined() || (!a->is_confined() && a->name() != b->name());
}

bool has_named_role(const catalog::User& u) { return u.sign_mode().empty() && u.topics().empty(); }

// Of a user of the file or the catalog. Empty: there is no such user, or it has its own topics.
std::string named_role_of(const node_context& n, std::string_view user) {
  const settings& s = n.in_force();
  // The sessions of a held name are those of a removed user.
  if (s.users && s.users->has(user))
    return n.held_users.has(user) ? "" : std::string(s.roles->role_of(user));
  const catalog::store* items = catalog::sources_of_this_node().items;
  if (!items) return {};
  const auto found = items->find("user/" + std::string(user));
  if (!found.ok() || !*found) return {};
  const catalog::User& u = (*found)->user();
  if (u.name().empty() || !has_named_role(u)) return {};
  return u.role().empty() ? std::string(access::default_role) : u.role();
}

// A token may be narrower than its key, and is given to others.
bool succeeds_keys(catalog::LoginRecord::Login method, const access::tokens* tokens) {
  return method == catalog::LoginRecord::DEVICE_CREDENTIAL ||
         (method == catalog::LoginRecord::PRODUCT_KEY && (!tokens || tokens->all().empty()));
}

bool is_access_key(const settings& s, std::string_view user) {
  return s.product && s.product->has(user);
}

// Whoever has a key could otherwise read the queue of a user that has the name of a key.
bool is_only_access_key(const node_context& n, std::string_view user) {
  const settings& s = n.in_force();
  if (!is_access_key(s, user) || (s.users && s.users->has(user))) return false;
  const catalog::store* items = catalog::sources_of_this_node().items;
  return !items || catalog::check_id_is_free(user, *items).code == mqtt::reason::success;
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

bool may_be_foreign(const settings& s, const connect_request& r, bool is_device) {
  if (!s.roles || !s.roles->enforced() || !r.role || r.assigned_id) return false;
  const bool is_bound = is_device || (r.entry && !r.entry->client_id().empty());
  return !is_bound && (r.user_name.empty() || access::owner_of(r.client_id) != r.user_name);
}

bool has_another_role(const node_context& n, const connect_request& r, std::string_view user) {
  return roles_differ(present_role_of(n.in_force(), user, r.client_id), r.role);
}

handover possible_handover(catalog::LoginRecord::Login method, const connect_request& r) {
  if (succeeds_keys(method, r.with.get())) return handover::complete;
  const bool is_user =
      method == catalog::LoginRecord::CONFIGURED_USER ||
      (method == catalog::LoginRecord::CATALOG_USER && r.entry && has_named_role(*r.entry));
  return is_user && r.role ? handover::without_p2p : handover::none;
}

bool may_resume_session(const node_context& n, const connect_request& r, std::string_view user,
                        std::span<const std::string> filters) {
  if (r.possible_handover == handover::none) return false;
  if (r.possible_handover == handover::complete) return is_only_access_key(n, user);
  const settings& s = n.in_force();
  const access::role_ptr role = s.roles ? s.roles->find(r.role->name()) : nullptr;
  if (!role || is_access_key(s, user) || named_role_of(n, user) != role->name()) return false;
  // Without a name and a client ID, no rule with a placeholder applies.
  const access::rights of_anybody(role, {}), own(r.role, {r.client_id, r.user_name});
  return std::ranges::all_of(filters, [&](const std::string& text) {
    const auto withheld = withheld_filter::parse(text);
    const std::string& filter = withheld ? withheld->filter : text;
    return of_anybody.may_subscribe(filter).is_permitted() &&
           own.may_subscribe(filter).is_permitted();
  });
}

bool succeeds_user(const client& c, std::string_view user) {
  return c.login() && succeeds_keys(record_of_connection(c).login(), c.login()->tokens()) &&
         is_only_access_key(c.owner().node(), user);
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
