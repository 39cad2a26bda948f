// Users, and credentials of devices, that change while the node runs
// (docs/security/access-control.md), and the pages of the catalog for other nodes and `dunlin
// catalog save`.
#pragma once

#include <functional>
#include <memory>

#include "broker/access/catalog/catalog.hpp"
#include "broker/access/product_keys.hpp"
#include "broker/access/roles.hpp"
#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

// What a request makes of the catalog as it has found it.
struct catalog_change {
  catalog_change(response a = {}, std::vector<catalog::Item> changed = {})
      : answer(std::move(a)), items(std::move(changed)) {}

  response answer;
  std::vector<catalog::Item> items;  // one without content is a removal
  bool is_restore = false;           // the items have stamps, and newer ones in the catalog stay
};
// Runs on a worker, and again if another change of one of its items came first.
using catalog_editor = std::function<catalog_change(const catalog::store&)>;

struct catalog_calls {
  // Null: nothing in the configuration could use a catalog.
  std::function<const catalog::store*()> items = [] { return nullptr; };
  // False: the node is starting, and the catalog and the bans are not complete yet.
  std::function<bool()> is_loaded = [] { return true; };
  std::function<std::shared_ptr<const access::role_table>()> roles = [] { return nullptr; };
  std::function<std::shared_ptr<const access::product_keys>()> product = [] { return nullptr; };
  std::function<bool(std::string_view name)> is_configured_user = {};  // in access.users
  std::function<bool(bool is_unchanged)> hashes_password = {};         // access.hash_passwords
  std::function<bool()> has_external_grants = [] { return false; };    // access.external_grants
  // Reads the catalog: call it on a worker.
  std::function<absl::StatusOr<AccessDecision>(const AccessQuestion&)> decide_access = {};
  // Runs it on a thread that may wait for the disk.
  std::function<void(std::function<void()>)> on_worker = {};
  // The only way to write: see change_catalog().
  std::function<void(std::string key, catalog_editor, respond)> change = {};
  // Takes items that another node has committed, and calls back when they are in force.
  std::function<void(const catalog::Page&, catalog::store::done)> learn = {};

  // The rules in force: those of the file and those of the catalog.
  std::function<std::vector<proto::Rule>()> rules = {};
  // Whether the node could run the rule, as a new one or in the place of the one with its ID.
  std::function<absl::Status(const proto::Rule&)> check_rule = {};
  // Calls it when the node runs the rules that its catalog has now, or cannot do so.
  std::function<void(catalog::store::done)> when_in_force = {};
};

using catalog_ptr = std::shared_ptr<const catalog_calls>;

// Each in its handle_*.cpp.
void add_catalog(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c);
void add_certificates(router& r, const catalog_ptr& c);
void add_user_batches(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c);
void add_access(router& r, const catalog_ptr& c);
void add_tokens(router& r, const catalog_ptr& c);
void add_rule_changes(router& r, const std::shared_ptr<const rule_provider>& p,
                      const catalog_ptr& c);
void add_rule_trial(router& r, const std::shared_ptr<const config_provider>& p,
                    const catalog_ptr& c);

// Calls `f` with the catalog on a thread that may read the disk; answers 409 where there is none.
void with_catalog(const catalog_ptr& c, const respond& done,
                  std::function<void(const catalog::store&)> f);
// Every change of the catalog goes through here. `edit` sees all that was committed before the
// call. The response follows the commit, also when there is nothing to change
// (broker/node/identity/catalog_writer.hpp). Answers 409 where there is no catalog.
void change_catalog(const catalog_ptr& c, const respond& done, catalog_editor edit);
// The same for a change of the one item `key`, which can commit together with those of other items.
void change_item(const catalog_ptr& c, std::string key, const respond& done, catalog_editor edit);
// Adds to `changes` what removes this user of the catalog.
absl::Status add_removal(const catalog_calls& c, const catalog::store& items,
                         const catalog::Item& user, std::vector<catalog::Item>& changes);
// Ends the sessions of a former user (broker/access/catalog/former_users.hpp) on all nodes, cancels
// its open commands, forgets it, and responds with 200. Whenever the catalog has no former user of
// the name, what is left may be that of a present one: the purge stops, and responds with 304.
void purge_former_user(const std::shared_ptr<const provider>& p, const catalog_ptr& c,
                       const std::string& name, const respond& done);
// For an import, whose body is too large for the audit log to parse: records its success.
respond with_audit_of_batch(const std::shared_ptr<const provider>& p, const request& r,
                            bool dry_run, const std::string& noun,
                            const std::vector<std::string_view>& names, const respond& done);
std::string make_secret();
response no_catalog();
response unknown_role(const std::string& name);
// 503 with Retry-After.
response try_again(std::string_view why);
response catalog_is_loading();
response disk_fault(const absl::Status& s);

}  // namespace dunlin::api
