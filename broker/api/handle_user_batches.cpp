// Many users in one request, for `dunlin users import` and `export`.
#include <algorithm>
#include <ranges>
#include <set>

#include "base/control_characters.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/later_users.hpp"
#include "broker/api/routes.hpp"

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

result<catalog::UserBatch> parse_user_batch(const std::string& body) {
  constexpr const char* form = R"(send {"users": [{"name": "ann", "secret": "PASSWORD"}]})";
  catalog::UserBatch batch;
  catalog::Users packed;
  if (const auto wrong = from_json(body, batch)) return error_response(400, *wrong, form);
  if (!from_binary(batch.packed(), packed))
    return error_response(400,
                          "packed is not a binary message Users of at most " +
                              std::to_string(binary_fields_max) + " fields",
                          form);
  batch.mutable_users()->MergeFrom(packed.users());
  return batch;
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
result<catalog_change> import_batch(const catalog_provider& c, const catalog::UserBatch& batch,
                                    const catalog::store& items, bool has_default_role,
                                    catalog::ImportResult& report, later_users* later = nullptr) {
  const auto now_ms = static_cast<double>(wall_clock_ms());
  report.Clear();
  catalog_change change;
  for (catalog::User u : batch.users()) {
    if (c.is_configured_user(u.name())) report.mutable_shadowed()->add_users()->set_name(u.name());
    const auto before = items.find("user/" + u.name());
    if (!before.ok()) return disk_fault(before.status());
    const catalog::User old = before->value_or(catalog::Item()).user();
    const bool is_new = old.name().empty() || !old.sign_mode().empty();
    if (is_new && !has_default_role && u.role().empty() && u.topics().empty())
      return error_response(
          400, "user \"" + clean(u.name()) + "\" is new, and there is no role \"default\"",
          "give it a role or topics");
    if (is_new && later)
      if (const auto refusal = later->admit(items, u, change.items)) return *refusal;
    keep_permissions(batch, old, u);
    if (!u.secret().empty() && c.hashes_password(old.secret() == u.secret())) {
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
      report.set_unchanged(report.unchanged() + 1);
      continue;
    }
    if (*before)
      report.set_changed(report.changed() + 1);
    else
      report.set_added(report.added() + 1);
    u.set_changed_ms(now_ms);
    catalog::Item& item = change.items.emplace_back();
    item.set_key("user/" + u.name());
    item.mutable_user()->Swap(&u);
  }
  return change;
}

task<catalog::ImportResult> import_users(provider& p, request r) {
  const auto roles = p.catalog->roles();
  if (!roles) co_return error_response(409, "users need access.roles", "add a role, and reload");
  const catalog::store* items = co_await read_catalog(p);
  // The text is freed before the request waits.
  const result<catalog::UserBatch> batch = parse_user_batch(std::exchange(r.body, {}));
  if (!batch) co_return batch.error();
  if (const auto fault = fault_of_batch(*batch, *roles); !fault.empty())
    co_return error_response(400, fault);
  const auto names = batch->users() | std::views::transform(&catalog::User::name);
  const std::string subject =
      subject_of_import(batch->dry_run(), "user", {names.begin(), names.end()});
  const bool has_default = roles->find(access::default_role) != nullptr;

  catalog::ImportResult report;
  if (batch->dry_run()) {
    const auto tried = import_batch(*p.catalog, *batch, *items, has_default, report);
    if (!tried) co_return tried.error();
  } else {
    later_users later(p);
    co_await later.change("", [&](const catalog::store& now) {
      return import_batch(*p.catalog, *batch, now, has_default, report, &later);
    });
  }
  p.changes.add(r, 200, p.now_ms(), subject);
  co_return report;
}

task<catalog::Users> export_users(provider& p, request r) {
  constexpr size_t export_page_bytes = 512 << 10;
  const catalog::store* items = co_await read_catalog(p);
  const auto page = items->read("user/", r.text("from"), export_page_bytes, false);
  if (!page.ok()) co_return disk_fault(page.status());
  catalog::Users out;
  catalog::Item item;
  for (const std::string& bytes : page->items())
    if (item.ParseFromString(bytes) && item.user().sign_mode().empty())
      *out.add_users() = item.user();
  out.set_next(page->next());
  co_return out;
}

}  // namespace

std::string subject_of_import(bool dry_run, const std::string& noun,
                              const std::vector<std::string_view>& names) {
  constexpr size_t names_max = 10;
  const size_t count = names.size();
  std::string subject =
      (dry_run ? "dry run: " : "") + std::to_string(count) + ' ' + noun + (count == 1 ? "" : "s");
  for (size_t i = 0; i < std::min(count, names_max); ++i) {
    const bool skips = count > names_max && i == names_max - 1;
    subject.append(i == 0 ? ": " : ", ").append(skips ? "..., " : "");
    subject.append(names[skips ? count - 1 : i]);
  }
  return subject;
}

void add_user_batches(router& r, provider& p) {
  r.add("POST", "/api/v1/import/users", right::administer, with(p, import_users))
      .describe("Adds or updates many users atomically.")
      .unparsed_body<catalog::UserBatch>();
  r.add("GET", "/api/v1/export/users", right::administer, with(p, export_users))
      .describe("Users with their passwords or hashes.")
      .query({param::cursor()});
}

}  // namespace dunlin::api
