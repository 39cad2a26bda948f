#include "broker/access/catalog/accounts.hpp"

#include <atomic>
#include <mutex>
#include <set>
#include <utility>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "base/recent_troubles.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/authenticate.hpp"
#include "broker/access/catalog/device_secrets.hpp"
#include "broker/access/catalog/emqx_acl.hpp"
#include "broker/access/catalog/restricted_names.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::catalog {

using mqtt::reason;

namespace {

std::mutex mutex;  // of this_node
sources this_node;
std::atomic<bool> any_sources{false};

// A hash of nobody's password, in the form and with the rounds that mosquitto_passwd gives.
const std::string& nobodys_hash() {
  static const std::string hash = "$7$101$" + crypto::to_base64(crypto::random_bytes(12)) + "$" +
                                  crypto::to_base64(crypto::random_bytes(64));
  return hash;
}

bool is_right(const User& u, const login& l) {
  const bool same = crypto::equal(u.secret(), l.password);
  const bool is_signature = crypto::equal(access::sign(u.secret(), l.client_id), l.password);
  const bool right =
      (same && u.sign_mode() != "signed") || (is_signature && u.sign_mode() != "origin");
  if (!u.secret().empty() && right) return true;
  return access::verify_hash(u.hash().empty() ? nobodys_hash() : u.hash(), l.password);
}

bool looks_like_signature(std::string_view password) {
  constexpr size_t sha1_bytes = 20;
  return password.ends_with('=') && crypto::from_base64(password).value_or("").size() == sha1_bytes;
}

// "all", "publish" or "subscribe"; empty: all.
bool is_act(std::string_view text) {
  return text.empty() || text == "all" || text == "publish" || text == "subscribe";
}

using Rights = google::protobuf::RepeatedPtrField<Right>;

std::vector<access::right> to_rights(const Rights& all) {
  std::vector<access::right> out;
  for (const Right& r : all) {
    const std::string& act = r.deny().empty() ? r.allow() : r.deny();
    out.push_back({.filter = r.filter(),
                   .allows = r.deny().empty(),
                   .publish = act != "subscribe",
                   .subscribe = act != "publish"});
  }
  return out;
}

access::role_ptr role_of(const User& u, bool enforced) {
  return std::make_shared<const access::role>(
      access::role_lines{.name = own_role(u.name()),
                         .any_client_id = u.any_client_id(),
                         .rights = to_rights(u.topics()),
                         .enforced = enforced,
                         .p2p_by_wildcard = !u.sign_mode().empty()});
}

std::string fault_of_acl(const Rights& all) {
  for (const Right& r : all) {
    if (!mqtt::valid_topic_filter(r.filter())) return '"' + r.filter() + "\" is not a topic filter";
    if (!is_act(r.allow()) || !is_act(r.deny()) || (!r.allow().empty() && !r.deny().empty()))
      return "allow or deny must be all, publish or subscribe";
    if (!r.deny().empty() && core::topic_pattern(r.filter(), 0).has_placeholder())
      return "a deny rule cannot contain a placeholder, because it would not apply to all clients";
  }
  return {};
}

std::string fault_of_grants(const Rights& all) {
  // A user with grants_max such grants still fits into a request of `dunlin catalog load`.
  constexpr size_t filter_bytes_max = 1024;
  std::set<std::pair<std::string_view, bool>> seen;
  for (const Right& g : all) {
    if (g.filter().size() > filter_bytes_max)
      return "the filter of a grant has at most " + std::to_string(filter_bytes_max) + " bytes";
    // Revoking one of the two would leave the other in force.
    if (!seen.emplace(g.filter(), g.deny().empty()).second)
      return "two grants have the filter \"" + g.filter() + "\": use one, with the action all";
    if (mqtt::parse_shared(g.filter()) && (!g.deny().empty() || g.allow() == "publish"))
      return "a grant with $share/GROUP/ can only allow subscribing: remove that prefix";
  }
  return fault_of_acl(all);
}

struct stored_user {
  User user = {};
  uint64_t version = 0;
  double created_ms = user.created_ms();  // of the item that has the secret
};

verdict let_stored_user_in(stored_user u, const login& l) {
  verdict v = let_in(u.user, l);
  v.in_catalog = true;
  u.user.clear_secret();
  u.user.clear_hash();
  // A copy, because a cleared string keeps its memory and its bytes.
  v.found = {.version = u.version,
             .created_ms = u.created_ms,
             .entry = std::make_shared<const User>(u.user)};
  return v;
}

// Whoever the client says it is, this takes as long as for a user whose password is wrong.
verdict refuse(const login& l, bool is_configured, bool is_known = false) {
  if (l.users && !is_configured) l.users->check_password(l.user_name, l.password);
  return {.code = reason::bad_user_name_or_password,
          .why = std::string(access::wrong_password),
          .cause = is_configured || is_known ? access::cause_wrong_password
                                             : access::cause_unknown_user};
}

verdict refuse_for_fault(const absl::Status& s) {
  log::error("catalog_not_read", {{"error", std::string(s.message())}});
  return {reason::server_unavailable, "the node cannot read its catalog"};
}

verdict let_stored_device_in(const Item& item, const login& l, const store& items) {
  const auto by_id = items.find("client/" + l.client_id);
  if (!by_id.ok()) return refuse_for_fault(by_id.status());
  std::shared_ptr<User> entry;
  if (*by_id || !item.device().role().empty()) {
    entry = std::make_shared<User>();
    entry->set_client_id(l.client_id);
    entry->set_role(item.device().role());
    if (*by_id) *entry->mutable_grants() = (*by_id)->user().topics();
  }
  verdict v = let_device_in(std::move(entry), l);
  v.user = item.device().key();
  v.found.version = credential_version(item);
  v.found.created_ms = item.device().created_ms();
  return v;
}

verdict check_device(const login& l, const access::product_login& form, const store& items) {
  const auto found = items.find("device/" + l.client_id);
  if (!found.ok()) return refuse_for_fault(found.status());
  const Item item = found->value_or(Item());
  const used_secret used = find_used_secret(item, l.password, l.client_id, wall_clock_ms());
  if (used == used_secret::none || item.device().key() != form.key || !l.product)
    return {reason::bad_user_name_or_password, std::string(access::wrong_password)};
  verdict v = let_stored_device_in(item, l, items);
  v.ends_previous_secret = used == used_secret::current && !item.previous_secret().empty();
  return v;
}

// The user of the login, with what the catalog has for its client ID. It has no name if nobody
// knows it.
absl::StatusOr<stored_user> find_user(const login& l, const store& items) {
  const auto by_name = items.find("user/" + l.user_name);
  if (!by_name.ok()) return by_name.status();
  const auto by_id = items.find("client/" + l.client_id);
  if (!by_id.ok()) return by_id.status();
  User user = by_name->value_or(Item()).user();
  uint64_t version = *by_name ? credential_version(**by_name) : 0;
  if (!user.name().empty() && user.sign_mode().empty())  // it is not a custom identity
    return stored_user{std::move(user), version};
  if (*by_id) version = version * 31 + credential_version(**by_id);
  const User client = by_id->value_or(Item()).user();
  double created_ms = user.created_ms();
  if (!client.secret().empty() && client.name() == l.user_name) {
    created_ms = client.created_ms();
    user.set_name(client.name());
    user.set_secret(client.secret());
    user.set_sign_mode(client.sign_mode());
    user.set_any_client_id(true);
    user.set_client_id(l.client_id);  // the secret is valid for no other
  }
  user.mutable_topics()->MergeFrom(client.topics());
  return stored_user{std::move(user), version, created_ms};
}

// The certificate has authenticated the user, so only its role is looked up. A custom identity does
// not count, since any product key can create one.
verdict check_certified(const login& l, const store* items) {
  verdict v{.user = l.user_name, .is_checked = true};
  if (items) {
    const auto found = items->find("user/" + l.user_name);
    if (!found.ok()) return refuse_for_fault(found.status());
    if (*found && !(*found)->user().name().empty() && (*found)->user().sign_mode().empty()) {
      v = let_stored_user_in({(*found)->user(), credential_version(**found)}, l);
    } else if (l.roles && l.roles->enforced()) {
      const auto restricted = is_restricted_name(*items, l.user_name);
      if (!restricted.ok()) return refuse_for_fault(restricted.status());
      if (*restricted)
        return {.code = reason::not_authorized,
                .why = "the user of its certificate was removed",
                .cause = "to admit the certificate, add its user again"};
    }
  }
  v.found.by_certificate = true;
  return v;
}

// Whoever issues the tokens may widen permissions only if access.jwt.acl_claim says so.
verdict let_in_with_claim(User u, const login& l, std::string_view acl, bool replaces_role) {
  auto topics = read_emqx_acl(acl, {l.client_id, u.name()});
  if (!topics.ok())
    return {reason::not_authorized,
            "the token is refused: " + std::string(topics.status().message())};
  if (replaces_role) {
    *u.mutable_topics() = *std::move(topics);
    return let_in_with_acl(std::move(u), l);
  }
  verdict v = let_in(u, l);
  if (v.code == reason::success)
    v.role = access::role::narrowed(v.role, std::make_shared<const access::role>(
                                                access::role_lines{.rights = to_rights(*topics)}));
  return v;
}

}  // namespace

verdict let_in(const User& u, const login& l) {
  verdict v{.user = u.name(), .is_checked = true, .is_elsewhere = true};
  if (l.product && !u.sign_mode().empty()) {  // a custom identity
    v.role = l.roles && l.roles->enforced() ? l.product->confine(*role_of(u, true))
                                            : l.product->role_of_unchecked_identity();
    return v;
  }
  if (!l.roles) return v;  // everybody may do everything
  const std::string name = u.role().empty() ? std::string(access::default_role) : u.role();
  const bool has_own = u.topics_size() > 0 || !u.sign_mode().empty();
  v.role = has_own ? role_of(u, l.roles->enforced()) : l.roles->find(name);
  if (!v.role && l.roles->enforced())
    return {reason::not_authorized, "there is no role \"" + name + "\" in access.roles"};
  v.role = with_grants(std::move(v.role), u);
  return v;
}

// A missing role refuses the device even if roles are not enforced, or if there are none.
verdict let_device_in(std::shared_ptr<const User> entry, const login& l) {
  const User& own = entry ? *entry : User::default_instance();
  verdict v{.is_checked = true,
            .is_elsewhere = true,
            .role = l.product->device_role(own.role()),
            .in_catalog = true};
  if (!v.role) {
    v.code = reason::not_authorized;
    v.why = "there is no role \"" + own.role() + "\" in access.roles";
  } else if (v.role->is_for_devices() || (l.roles && l.roles->enforced())) {
    v.role = with_grants(std::move(v.role), own);
  }
  v.found.entry = std::move(entry);
  return v;
}

verdict let_external_user_in(const User& u, const login& l) {
  if (u.topics().empty()) return let_in(u, l);
  access::role_lines own{.name = own_role(u.name()),
                         .any_client_id = !l.roles || u.any_client_id(),
                         .rights = to_rights(u.topics()),
                         .tolerates_any_id = !l.roles || !l.roles->enforced()};
  return {.user = u.name(),
          .is_checked = true,
          .is_elsewhere = true,
          .role = std::make_shared<const access::role>(std::move(own))};
}

verdict let_in_with_acl(User u, const login& l) {
  const access::role_ptr usual = l.roles ? l.roles->find(access::default_role) : nullptr;
  u.set_any_client_id(usual && usual->may_use_id({}));
  return let_external_user_in(u, l);
}

access::role_ptr with_grants(access::role_ptr role, const User& u) {
  if (!role || u.grants().empty()) return role;
  return std::make_shared<const access::role>(role->extended_by(to_rights(u.grants())));
}

verdict find_present_role(const login& l, const store& items, bool is_device) {
  if (is_device) {
    const auto found = items.find("device/" + l.client_id);
    if (!found.ok()) return refuse_for_fault(found.status());
    if (!l.product || !*found || (*found)->device().key() != l.user_name)
      return {reason::not_authorized, "its device credential was removed"};
    return let_stored_device_in(**found, l, items);
  }
  auto user = find_user(l, items);
  if (!user.ok()) return refuse_for_fault(user.status());
  if (user->user.name().empty()) return {reason::not_authorized, "its user was removed"};
  return let_stored_user_in(std::move(*user), l);
}

verdict check_id_is_free(std::string_view owner_of_id, const store& items) {
  const auto found = items.find("user/" + std::string(owner_of_id));
  if (!found.ok()) return refuse_for_fault(found.status());
  const User user = found->value_or(Item()).user();
  if (user.name().empty() || !user.sign_mode().empty()) return {};
  return {reason::not_authorized, std::string(id_of_a_user)};
}

verdict check_id_has_no_credential(std::string_view client_id, const store& items) {
  const auto found = items.find("device/" + std::string(client_id));
  if (!found.ok()) return refuse_for_fault(found.status());
  if (!found->has_value() || !(*found)->has_device()) return {};
  return {reason::not_authorized,
          "the client ID has a device credential, and product.reserve_credential_ids is on"};
}

bool has_sources() { return any_sources.load(std::memory_order_relaxed); }
sources sources_of_this_node() {
  const std::lock_guard lock(mutex);
  return this_node;
}
bool service_fails() {
  const auto service = sources_of_this_node().service;
  return service && service->fails();
}
std::string_view state_of_jwt_keys() {
  const auto source = sources_of_this_node().tokens;
  if (!source) return {};
  const auto keys = source->current();
  if (keys && keys->empty()) return "missing";
  if (!source->fails()) return {};  // or the first fetch is under way
  return keys ? "stale" : "missing";
}
void set_items_of_this_node(const store* items) {
  const std::lock_guard lock(mutex);
  this_node.items = items;
  any_sources = this_node.any();
}
void set_others_of_this_node(std::shared_ptr<key_source> tokens, std::shared_ptr<service> service) {
  const std::lock_guard lock(mutex);
  this_node.tokens.swap(tokens);
  this_node.service.swap(service);
  any_sources = this_node.any();
}

verdict check_token(const login& l, const access::web_tokens* keys) {
  const auto holder = keys ? keys->read(l.password, wall_clock_ms() / 1000)
                           : access::web_tokens::holder{.fault = "no verification key is available",
                                                        .key_is_unknown = true};
  if (!holder.fault.empty())
    return {.code = reason::bad_user_name_or_password,
            .why = "the token is refused: " + holder.fault,
            .ask_keys = holder.key_is_unknown};
  if (!l.user_name.empty() && l.user_name != holder.user)
    return {reason::bad_user_name_or_password, "the token belongs to another user"};
  User u;
  u.set_name(l.external_prefix + holder.user);
  // A client that sends no user name must not bypass the precedence of access.users.
  if (l.users && l.users->has(u.name()))
    return {reason::bad_user_name_or_password, "the token names a user of access.users"};
  if (holder.roles_are_list && l.roles && keys->settings().configured_role_order)
    if (const access::role_ptr first = l.roles->first_of(holder.roles)) u.set_role(first->name());
  for (const std::string& name : holder.roles)
    if (u.role().empty() && (!holder.roles_are_list || (l.roles && l.roles->find(name))))
      u.set_role(name);
  const bool replaces_role = keys->settings().acl_claim.has_value();
  const bool has_acl = !holder.acl.empty() && (replaces_role || is_emqx_acl(holder.acl));
  verdict v =
      has_acl ? let_in_with_claim(std::move(u), l, holder.acl, replaces_role) : let_in(u, l);
  if (!has_acl && !holder.acl.empty())
    note_trouble({"tokens", "a claim acl that is not in EMQX's format was ignored",
                  "it restricts nothing; if it is for another application, set "
                  "access.jwt.acl_claim: \"\""});
  // Its permissions end with the token. A client that stayed without any would lose messages.
  if (has_acl || keys->settings().ends_connection) v.disconnect_ms = holder.expires_ms;
  v.found = {.by_jwt = true, .issuer = holder.issuer, .key_fingerprint = holder.key_fingerprint};
  return v;
}

verdict check(const login& l, const sources& s) {
  const bool is_configured = l.users && l.users->has(l.user_name);
  if (l.by_certificate) return check_certified(l, is_configured ? nullptr : s.items);
  if (is_configured && l.users->check_password(l.user_name, l.password))
    return {.user = l.user_name, .is_checked = true};
  if (s.tokens && !is_configured && access::web_tokens::is_one(l.password))
    return check_token(l, s.tokens->current().get());
  if (const auto form = access::parse_product_login(l.user_name); form && l.product)
    return s.items ? check_device(l, *form, *s.items) : refuse(l, is_configured);
  User user;
  if (s.items) {
    auto found = find_user(l, *s.items);
    if (!found.ok()) return refuse_for_fault(found.status());
    if (is_right(found->user, l) && !is_configured) return let_stored_user_in(std::move(*found), l);
    user = std::move(found->user);
  }
  const bool is_unknown = user.name().empty() && !is_configured;
  const bool is_nameless = l.user_name.empty();
  // A custom identity, which any product key can create, must not hide a user of the service.
  const bool is_identity = !user.sign_mode().empty() && !is_configured;
  if (s.service && (is_unknown || is_identity) && !is_nameless) {
    if (l.users && l.users->has(l.external_prefix + l.user_name)) return refuse(l, false);
    return {.ask_service = true};
  }
  const bool may_be_anybody = is_nameless || !l.users || l.users->empty();
  if (is_unknown && may_be_anybody && l.anonymous) return {.user = l.user_name};
  verdict refusal = refuse(l, is_configured, !is_unknown);
  if (!is_configured && !user.hash().empty() && looks_like_signature(l.password))
    refusal.cause = cause_hashed_secret;
  return refusal;
}

// -- what may stand in the catalog ------------------------------------------------

uint64_t credential_version(const Item& i) {
  return i.credential_stamp() != 0 ? i.credential_stamp() : i.stamp();
}

std::string own_role(std::string_view user_name) { return "user/" + std::string(user_name); }

std::string fault_of_rights(const User& u) {
  if (!u.role().empty() && u.topics_size() > 0)
    return "a user can have a role or topics, but not both";
  if (u.grants_size() > 0 && (!u.sign_mode().empty() || !u.client_id().empty()))
    return "a custom identity cannot have grants";
  if (u.grants_size() > grants_max)
    return "a user has at most " + std::to_string(grants_max) + " grants";
  const std::string fault = fault_of_acl(u.topics());
  return fault.empty() ? fault_of_grants(u.grants()) : fault;
}

std::string fault_of(const User& u) {
  const bool has_login = !(u.name() + u.secret() + u.hash() + u.role()).empty();
  if (!u.client_id().empty() && !has_login) return fault_of_rights(u);
  if (!u.client_id().empty() || !u.sign_mode().empty()) {
    if (u.sign_mode() != "origin" && u.sign_mode() != "signed")
      return "signMode must be origin or signed";
    if (!u.role().empty() || !u.hash().empty())
      return "a custom identity cannot have a role or a hash";
  }
  if (u.name().empty() || u.name().size() > 65'535)
    return "a user needs a name of 1 to 65535 bytes";
  if (access::parse_product_login(u.name()))
    return "the name has the format of another kind of login";
  if (u.secret().empty() == u.hash().empty()) return "a user needs exactly one of secret and hash";
  if (!u.hash().empty() && !access::is_catalog_hash(u.hash()))
    return "the hash is neither a mosquitto_passwd hash nor bcrypt with a cost of at most 14. "
           "Hint: import EMQX's hashes with --hash-scheme, and plain passwords in the column "
           "password; access.users also accepts yescrypt";
  return fault_of_rights(u);
}

std::string fault_of(const Device& d) {
  if (d.client_id().empty() || d.client_id().size() > 65'535)
    return "a device needs a client ID of 1 to 65535 bytes";
  if (d.key().empty() || d.key().find('|') != std::string::npos)
    return "a key must not be empty or contain |";
  if (d.secret().empty()) return "a device needs a secret";
  return {};
}

}  // namespace dunlin::catalog
