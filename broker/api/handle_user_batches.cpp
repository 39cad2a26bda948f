// Many users in one request, for `dunlin users import` and `export`.
#include <algorithm>
#include <set>

#include "base/control_characters.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/later_users.hpp"

namespace dunlin::api {
namespace {

// Empty: the node can take all of them.
std::string fault_of_batch(const catalog::UserBatch& batch, const access::role_table& roles) {
  std::set<std::string_view> names;
  for (const catalog::User& u : batch.users()) {
    std::string fault =
        u.client_id().empty() ? fault_of(u) : "clientId belongs to /api/v1/identities";
    if (!u.sign_mode().empty()) fault = "custom identities cannot be imported";
    if (!u.role().empty() && !roles.find(u.role())) fault = "there is no role \"" + u.role() + '"';
    if (has_control_character(u.name())) fault = "the name contains a control character";
    if (!names.insert(u.name()).second) fault = "the name occurs twice";
    if (!fault.empty()) return "user \"" + clean(u.name()) + "\": " + fault;
  }
  return {};
}

// A custom identity passes nothing on: a product key has chosen its topics, which are confined only
// as long as it is one.
void keep_permissions(const catalog::UserBatch& batch, const catalog::User& old, catalog::User& u) {
  if (old.name().empty() || !old.sign_mode().empty()) return;
  if (!batch.replace_grants() && u.grants().empty()) *u.mutable_grants() = old.grants();
  const bool keeps_acl = u.role().empty() && u.topics().empty();
  const bool is_same_role =
      u.role() == access::default_role && old.role().empty() && old.topics().empty();
  if (keeps_acl || is_same_role) {
    u.set_role(old.role());
    *u.mutable_topics() = old.topics();
  }
  const bool keeps_any_id = batch.has_keep_any_client_id() ? batch.keep_any_client_id() : keeps_acl;
  if (keeps_any_id && old.any_client_id() && (keeps_acl || !u.topics().empty()))
    u.set_any_client_id(true);
}

// An unchanged user is not written, so repeating an import disconnects nobody.
catalog_change import_batch(const catalog_calls& c, const catalog::UserBatch& batch,
                            const catalog::store& items, bool has_default_role,
                            later_users* later = nullptr) {
  const auto now_ms = static_cast<double>(wall_clock_ms());
  catalog::ImportResult result;
  std::vector<catalog::Item> changed;
  for (catalog::User u : batch.users()) {
    if (c.is_configured_user && c.is_configured_user(u.name()))
      result.mutable_shadowed()->add_users()->set_name(u.name());
    const auto before = items.find("user/" + u.name());
    if (!before.ok()) return disk_fault(before.status());
    const catalog::User old = before->value_or(catalog::Item()).user();
    const bool is_new = old.name().empty() || !old.sign_mode().empty();
    if (is_new && !has_default_role && u.role().empty() && u.topics().empty())
      return error_response(
          400, "user \"" + clean(u.name()) + "\" is new, and there is no role \"default\"",
          "give it a role or topics");
    if (is_new && later)
      if (const auto refusal = later->admit(c, items, u, changed)) return *refusal;
    keep_permissions(batch, old, u);
    if (!u.secret().empty() && c.hashes_password && c.hashes_password(old.secret() == u.secret())) {
      const bool same =
          old.hash().starts_with("$7$") && access::verify_hash(old.hash(), u.secret());
      u.set_hash(same              ? old.hash()
                 : batch.dry_run() ? "changed"
                                   : access::hash_password(u.secret()));
      u.clear_secret();
    }
    u.set_created_ms(*before ? old.created_ms() : now_ms);
    u.set_changed_ms(old.changed_ms());
    if (*before && u.SerializeAsString() == old.SerializeAsString()) {
      result.set_unchanged(result.unchanged() + 1);
      continue;
    }
    *before ? result.set_changed(result.changed() + 1) : result.set_added(result.added() + 1);
    u.set_changed_ms(now_ms);
    catalog::Item& item = changed.emplace_back();
    item.set_key("user/" + u.name());
    item.mutable_user()->Swap(&u);
  }
  if (later && later->needs_purges()) changed.clear();
  return {json_response(result), std::move(changed)};
}

void import_users(const std::shared_ptr<const provider>& p, const catalog_ptr& c, const request& r,
                  const respond& done) {
  const auto roles = c->roles();
  if (!roles) return done(error_response(409, "users need access.roles", "add a role, and reload"));
  with_catalog(c, done, [p, c, roles, r, done](const catalog::store& items) {
    constexpr const char* form = R"(send {"users": [{"name": "ann", "secret": "PASSWORD"}]})";
    catalog::UserBatch batch;
    catalog::Users packed;
    if (const auto wrong = from_json(r.body, batch)) return done(error_response(400, *wrong, form));
    if (!from_binary(batch.packed(), packed))
      return done(error_response(400,
                                 "packed is not a binary message Users of at most " +
                                     std::to_string(binary_fields_max) + " fields",
                                 form));
    batch.mutable_users()->MergeFrom(packed.users());
    if (const auto fault = fault_of_batch(batch, *roles); !fault.empty())
      return done(error_response(400, fault));
    std::vector<std::string_view> names;
    for (const catalog::User& u : batch.users()) names.emplace_back(u.name());
    const respond audit = with_audit_of_batch(p, r, batch.dry_run(), "user", names, done);
    const bool has_default = roles->find(access::default_role) != nullptr;
    if (batch.dry_run()) return audit(import_batch(*c, batch, items, has_default).answer);
    const auto all = std::make_shared<const catalog::UserBatch>(std::move(batch));
    later_users::change(p, c, audit, [c, all, has_default](const auto& later, const respond& then) {
      change_catalog(c, then, [c, all, has_default, later](const catalog::store& now) {
        return import_batch(*c, *all, now, has_default, later.get());
      });
    });
  });
}

void export_users(const catalog_ptr& c, const request& r, const respond& done) {
  constexpr size_t export_page_bytes = 512 << 10;
  const std::string& from = r.text("from");
  with_catalog(c, done, [from, done](const catalog::store& items) {
    const auto page = items.read("user/", from, export_page_bytes, false);
    if (!page.ok()) return done(disk_fault(page.status()));
    catalog::Users out;
    catalog::Item item;
    for (const std::string& bytes : page->items())
      if (item.ParseFromString(bytes) && item.user().sign_mode().empty())
        *out.add_users() = item.user();
    out.set_next(page->next());
    done(json_response(out));
  });
}

}  // namespace

// The subject is such as "dry run: 4000 users: ann, bob, ..., zoe".
respond with_audit_of_batch(const std::shared_ptr<const provider>& p, const request& r,
                            bool dry_run, const std::string& noun,
                            const std::vector<std::string_view>& names, const respond& done) {
  constexpr size_t names_max = 10;
  const size_t count = names.size();
  std::string subject =
      (dry_run ? "dry run: " : "") + std::to_string(count) + ' ' + noun + (count == 1 ? "" : "s");
  for (size_t i = 0; i < std::min(count, names_max); ++i) {
    const bool skips = count > names_max && i == names_max - 1;
    subject.append(i == 0 ? ": " : ", ").append(skips ? "..., " : "");
    subject.append(names[skips ? count - 1 : i]);
  }
  const request without_body{.method = r.method, .path = r.path, .by = r.by};
  return [p, without_body, subject, done](response a) {
    if (a.status == 200) p->changes->add(without_body, a.status, p->now_ms(), subject);
    done(std::move(a));
  };
}

void add_user_batches(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c) {
  r.add("POST", "/api/v1/import/users", right::administer, std::bind_front(import_users, p, c))
      .describe<catalog::ImportResult>("Adds or updates many users atomically.")
      .body<catalog::UserBatch>();
  r.add("GET", "/api/v1/export/users", right::administer, with(c, export_users))
      .describe<catalog::Users>("Users with their passwords or hashes.")
      .query({param::cursor()});
}

}  // namespace dunlin::api
