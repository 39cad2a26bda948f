#include "broker/session/connect/login_check.hpp"

#include <random>
#include <string>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/access/catalog/external_grants.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/session/client.hpp"

namespace dunlin {
namespace {

using catalog::LoginRecord;

// Never 0, so that even the record of an anonymous client is not empty.
uint64_t id_of_this_process() {
  static const uint64_t id = [] {
    std::random_device d;
    return uint64_t{d()} << 32 | d() | 1;
  }();
  return id;
}

catalog::verdict withdrawn(std::string why) {
  return {mqtt::reason::not_authorized, std::move(why)};
}

catalog::verdict changed_login(std::string why, access::role_ptr role) {
  return {.code = mqtt::reason::not_authorized,
          .why = std::move(why),
          .role = std::move(role),
          .is_changed = true};
}

catalog::verdict without_permissions(std::string why) {
  static const auto nothing = std::make_shared<const access::role>(access::role_lines{});
  return {.code = mqtt::reason::not_authorized, .why = std::move(why), .role = nothing};
}

catalog::verdict removed_user() { return without_permissions("its user was removed"); }

class login_checker {
 public:
  login_checker(const node_context& n, std::string_view client_id, const LoginRecord& r,
                const held_login* held)
      : changes_(n.login_changes), s_(n.in_force()), client_id_(client_id), r_(r), held_(held) {}

  catalog::verdict run() const {
    if (const char* why = why_certificate_is_locked()) return withdrawn(why);
    if (r_.is_complete())
      if (const char* why = why_method_is_off()) return withdrawn(why);
    // No default: a new method does not compile without its check.
    switch (r_.login()) {
      case LoginRecord::ANONYMOUS:
        return configured_role();
      case LoginRecord::CONFIGURED_USER:
        return is_configured() ? configured_role() : removed_user();
      case LoginRecord::CERTIFICATE:
        return certificate_user();
      case LoginRecord::CATALOG_USER:
      case LoginRecord::DEVICE_CREDENTIAL:
        return catalog_item();
      case LoginRecord::EXTERNAL:
        return external_user();
      case LoginRecord::PRODUCT_KEY:
        return product_key();
      case LoginRecord::PRODUCT_CERTIFICATE:
        return product_role();
      case catalog::LoginRecord_Login_LoginRecord_Login_INT_MIN_SENTINEL_DO_NOT_USE_:
      case catalog::LoginRecord_Login_LoginRecord_Login_INT_MAX_SENTINEL_DO_NOT_USE_:
        break;
    }
    return withdrawn("this version does not know its login method");
  }

  catalog::verdict run_for_author() const {
    if (const char* why = why_certificate_is_locked()) return withdrawn(why);
    switch (r_.login()) {
      case LoginRecord::ANONYMOUS:
        return configured_role();
      case LoginRecord::EXTERNAL:
        return r_.role().empty() ? configured_role() : external_user();
      case LoginRecord::PRODUCT_KEY:
      case LoginRecord::PRODUCT_CERTIFICATE:
        return {.role = s_.product ? s_.product->role() : nullptr};
      default:
        return named_author();
    }
  }

 private:
  const char* why_certificate_is_locked() const {
    if (r_.ca_id().empty()) return nullptr;
    return catalog::certificates::of_this_node().revocation(r_.ca_id(), r_.serial());
  }

  // The user may have moved between the file and the catalog.
  catalog::verdict named_author() const {
    if (is_configured()) return configured_role();
    if (is_unchanged()) return {};  // the message was checked when it came
    const bool is_device = r_.login() == LoginRecord::DEVICE_CREDENTIAL;
    if (is_device && !s_.product) return {};
    const catalog::store* items = catalog::sources_of_this_node().items;
    catalog::verdict v =
        items ? catalog::find_present_role(as_login(), *items, is_device) : removed_user();
    if (v.code == mqtt::reason::server_unavailable || is_device) return v;
    if (v.in_catalog) {
      const bool is_namesake =
          r_.user_created_ms() != 0 && r_.user_created_ms() != v.found.entry->created_ms();
      return is_namesake ? removed_user() : v;
    }
    if (r_.login() == LoginRecord::CATALOG_USER) return v;
    if (r_.login() == LoginRecord::CERTIFICATE) return configured_role();
    // A reload may have omitted the user by mistake.
    return {.role = s_.roles ? s_.roles->find(r_.role()) : nullptr};
  }

  bool is_configured() const { return s_.users && s_.users->has(r_.user()); }

  const char* why_method_is_off() const {
    if (r_.user().empty() && !s_.lets_anonymous_in(r_.listener(), r_.needs_certificate()))
      return "anonymous clients are no longer allowed";
    if (r_.by_certificate() && s_.without_certificate_users.contains(r_.listener()))
      return "its listener no longer takes user names from certificates";
    if (r_.by_certificate() && s_.is_name_of_external_user(r_.user()))
      return certificate_has_external_name;
    if (r_.login() == LoginRecord::EXTERNAL && !r_.user().starts_with(s_.external_prefix))
      return "its user name lacks access.external_prefix";
    if (held_ && held_->role && held_->role->is_confined() && !s_.product)
      return "product.topics was removed";
    if (r_.login() != LoginRecord::CATALOG_USER && r_.login() != LoginRecord::EXTERNAL)
      return nullptr;
    if (is_configured()) return "access.users now has a user of its name";
    if (r_.login() == LoginRecord::CATALOG_USER) return nullptr;
    const catalog::sources all = catalog::sources_of_this_node();
    if (!r_.by_jwt()) return all.service ? nullptr : "access.http was removed";
    return all.tokens ? all.tokens->withdrawal(r_.issuer(), r_.key_fingerprint())
                      : "access.jwt was removed";
  }

  catalog::verdict role_named(std::string_view name) const {
    const access::role_ptr role = s_.roles->find(name);
    if (!role && s_.roles->enforced()) return without_permissions("its role no longer exists");
    return {.role = role};
  }
  catalog::verdict configured_role() const {
    return s_.roles ? role_named(s_.roles->role_of(r_.user())) : catalog::verdict();
  }
  catalog::verdict product_role() const {
    if (!s_.product) return withdrawn("product.topics was removed");
    return {.role = s_.product->role()};
  }

  // A JWT or the authentication service has given it a role, or an ACL of its own.
  catalog::verdict external_role() const {
    if (r_.role().empty() && !r_.is_complete()) return configured_role();
    if (r_.role() != catalog::own_role(r_.user()))
      return s_.roles ? role_named(r_.role()) : catalog::verdict();
    if (!held_) return {.role = role_for_will()};
    const bool was_enforced =
        held_->role && held_->role->enforced() && !held_->role->tolerates_any_id();
    if (s_.roles && s_.roles->enforced() && !was_enforced)
      return changed_login("roles are enforced now, so it has to log in again", nullptr);
    if (!held_->role || !held_->role->is_extended()) return {.role = held_->role};
    return {.role = std::make_shared<const access::role>(held_->role->without_extension())};
  }

  // A will is stored without the login's own ACL. That ACL cannot change, so its decision at
  // CONNECT stands in for it.
  access::role_ptr role_for_will() const {
    return std::make_shared<const access::role>(
        access::role_lines{.publishes_anywhere = !r_.will_needs_grant()});
  }

  // A will or a delayed message needs no claim: it has passed that, and the claim cannot change.
  catalog::verdict external_user() const {
    catalog::verdict v = external_role_with_grants();
    if (v.code == mqtt::reason::success && held_ && held_->role && held_->role->claim())
      v.role = access::role::narrowed(v.role, held_->role->claim());
    return v;
  }

  catalog::verdict external_role_with_grants() const {
    catalog::verdict v = external_role();
    if (v.code != mqtt::reason::success || !s_.external_grants) return v;
    if (!held_ && is_unchanged()) return {};  // the will was checked at CONNECT
    if (held_ && held_->entry && !held_->is_outdated)
      return {.role = catalog::with_grants(v.role, *held_->entry),
              .found = {.entry = held_->entry}};
    const catalog::store* items = catalog::sources_of_this_node().items;
    if (!items) return v;
    v.user = r_.user();
    v = catalog::add_external_grants(std::move(v), *items);
    return v.code == mqtt::reason::bad_user_name_or_password ? withdrawn(v.why) : v;
  }

  catalog::verdict product_key() const {
    if (!s_.product || s_.product->fingerprint_of(r_.user()) != r_.key_fingerprint()) {
      // Another secret is a new password for a signature, but it revokes the tokens.
      const bool has_tokens = r_.with_tokens() || (held_ && held_->tokens);
      const char* why = "its key was removed or has another secret";
      return s_.product && s_.product->has(r_.user()) && !has_tokens
                 ? changed_login(why, s_.product->role())
                 : withdrawn(why);
    }
    if (held_ && held_->tokens) return {.role = s_.product->confine(*held_->tokens->role())};
    if (!r_.with_tokens()) return product_role();
    access::tokens valid;
    for (const auto& kept : r_.tokens()) {
      const access::token t{.publish = true,
                            .end_s = kept.end_s(),
                            .filters = {kept.filters().begin(), kept.filters().end()},
                            .id = kept.id()};
      if (t.end_s * 1000 > static_cast<uint64_t>(wall_clock_ms()) &&
          !catalog::revocations::of_this_node().has(t))
        valid.all().push_back({"W", t});
    }
    return {.role = s_.product->confine(*valid.role())};
  }

  catalog::login as_login() const {
    return {.client_id = std::string(client_id_),
            .user_name = r_.user(),
            .password = {},
            .roles = s_.roles,
            .product = s_.product,
            .by_certificate = r_.by_certificate()};
  }

  // Whether nothing has changed for this login since its CONNECT, in this process.
  bool is_unchanged() const {
    return r_.process() == id_of_this_process() && !changes_.has_all_since(r_.changes_seen()) &&
           !changes_.has_since(r_.user(), r_.changes_seen()) &&
           !changes_.has_since(client_id_, r_.changes_seen());
  }

  catalog::verdict read_catalog() const {
    const catalog::store* items = catalog::sources_of_this_node().items;
    const bool is_device = r_.login() == LoginRecord::DEVICE_CREDENTIAL;
    if (!items && !r_.by_certificate()) return removed_user();
    catalog::verdict v = r_.by_certificate()
                             ? catalog::check(as_login(), {.items = items})
                             : catalog::find_present_role(as_login(), *items, is_device);
    if (v.code == mqtt::reason::not_authorized && !v.in_catalog) v.role = removed_user().role;
    if (v.code != mqtt::reason::success) return v;
    if (r_.is_complete() && v.found.version != r_.credential_version()) {
      v.code = mqtt::reason::not_authorized;
      v.why = is_device ? "its device credential was replaced" : "its user was changed or removed";
      // A certificate without a user has got one, and with it a role.
      v.is_changed = r_.login() == LoginRecord::CERTIFICATE ||
                     (r_.user_created_ms() != 0 && r_.user_created_ms() == v.found.created_ms);
    }
    return v;
  }

  catalog::verdict catalog_item() const {
    if (!held_) return is_unchanged() ? catalog::verdict() : read_catalog();
    if (held_->is_outdated) return read_catalog();
    const bool is_device = r_.login() == LoginRecord::DEVICE_CREDENTIAL;
    if (is_device ? !s_.product : !held_->entry) return product_role();
    catalog::verdict v = is_device ? catalog::let_device_in(held_->entry, as_login())
                                   : catalog::let_in(*held_->entry, as_login());
    if (v.code == mqtt::reason::not_authorized) return without_permissions(v.why);
    return v;
  }

  // The catalog had no user of the certificate's name, and may have one now. A login without roles
  // has not looked.
  catalog::verdict certificate_user() const {
    const bool looks = held_ ? held_->is_outdated || !held_->role : !is_unchanged();
    if (s_.roles && r_.is_complete() && looks)
      if (catalog::verdict v = read_catalog(); v.code != mqtt::reason::success) return v;
    return configured_role();
  }

  const access::login_changes& changes_;
  const settings& s_;
  const std::string_view client_id_;
  const LoginRecord& r_;
  const held_login* const held_;
};

}  // namespace

LoginRecord::Login method_of_login(const settings& s, const identity& who) {
  if (who.by_product_ca) return LoginRecord::PRODUCT_CERTIFICATE;
  if (!who.is_checked) return LoginRecord::ANONYMOUS;
  if (who.role && who.role->ends_connection())
    return who.in_catalog ? LoginRecord::DEVICE_CREDENTIAL : LoginRecord::PRODUCT_KEY;
  if (who.in_catalog) return LoginRecord::CATALOG_USER;
  if (who.with) return LoginRecord::EXTERNAL;
  return who.found.by_certificate && !(s.users && s.users->has(who.user_name))
             ? LoginRecord::CERTIFICATE
             : LoginRecord::CONFIGURED_USER;
}

LoginRecord record_login(const node_context& n, const identity& who,
                         const std::optional<net::peer_certificate>& certificate,
                         const connect_request& r) {
  const settings& s = n.in_force();
  LoginRecord a = plain_record(who.is_checked ? who.user_name : "", r.listener->name);
  a.set_login(method_of_login(s, who));
  if (who.role) a.set_role(who.role->name());
  a.set_key_fingerprint(a.login() == LoginRecord::PRODUCT_KEY && s.product
                            ? s.product->fingerprint_of(who.user_name)
                            : who.found.key_fingerprint);
  if (certificate) {
    a.set_ca_id(certificate->ca_id);
    a.set_serial(certificate->serial);
  }
  a.set_process(id_of_this_process());
  a.set_changes_seen(r.changes_seen);
  a.set_credential_version(who.found.version);
  a.set_user_created_ms(who.found.created_ms);
  a.set_by_certificate(who.found.by_certificate);
  a.set_needs_certificate(who.needs_certificate);
  a.set_by_jwt(who.found.by_jwt);
  a.set_issuer(who.found.issuer);
  return a;
}

bool needs_record(const identity& who, bool has_certificate) {
  return has_certificate || who.role || who.with || who.in_catalog || who.found.by_certificate;
}

LoginRecord plain_record(std::string_view user, std::string_view listener) {
  LoginRecord a;
  a.set_is_complete(true);
  a.set_login(user.empty() ? LoginRecord::ANONYMOUS : LoginRecord::CONFIGURED_USER);
  a.set_user(user.data(), user.size());
  a.set_listener(listener.data(), listener.size());
  return a;
}

catalog::LoginRecord record_of_connection(const client& c) {
  const login* l = c.login();
  catalog::LoginRecord record;
  if (l && !l->record().empty() && parse_record(l->record(), record)) return record;
  record = plain_record(c.checked_user().user_name, c.listener() ? c.listener()->name() : "");
  record.set_needs_certificate(record.user().empty() &&
                               c.owner().connection()->tls().has_verified_certificate());
  return record;
}

bool parse_record(const core::shared_text& text, LoginRecord& into) {
  return into.ParseFromArray(text.view().data(), static_cast<int>(text.view().size()));
}

catalog::verdict check_login(const node_context& n, std::string_view client_id,
                             const LoginRecord& r, const held_login* held) {
  catalog::verdict v = login_checker(n, client_id, r, held).run();
  if (!held && v.is_changed) v.code = mqtt::reason::success;
  return v;
}

catalog::verdict check_author(const node_context& n, std::string_view client_id,
                              const LoginRecord& r) {
  return login_checker(n, client_id, r, nullptr).run_for_author();
}

bool depends_on_catalog(const settings& s, const LoginRecord& r) {
  if (r.login() == LoginRecord::EXTERNAL) return s.external_grants;
  return r.login() == LoginRecord::CATALOG_USER || r.login() == LoginRecord::DEVICE_CREDENTIAL ||
         r.login() == LoginRecord::CERTIFICATE;
}

}  // namespace dunlin
