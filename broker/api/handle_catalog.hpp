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

struct catalog_calls {
  // Null: nothing in the configuration could use a catalog.
  std::function<catalog::store*()> items = [] { return nullptr; };
  std::function<std::shared_ptr<const access::role_table>()> roles = [] { return nullptr; };
  std::function<std::shared_ptr<const access::product_keys>()> product = [] { return nullptr; };
  std::function<bool(std::string_view name)> is_configured_user = {};  // in access.users
  std::function<bool()> hashes_passwords = {};                         // access.hash_passwords
  // Reads the catalog: call it on a worker.
  std::function<absl::StatusOr<AccessDecision>(const AccessQuestion&)> decide_access = {};
  // Runs it on a thread that may wait for the disk.
  std::function<void(std::function<void()>)> on_worker = {};
  // Calls it when the other nodes have what was changed until now, and soon if one does not answer.
  std::function<void(std::function<void()>)> when_shared = {};

  // The rules in force: those of the file and those of the catalog.
  std::function<std::vector<proto::Rule>()> rules = {};
  // Whether the node could run the rule, as a new one or in the place of the one with its ID.
  std::function<absl::Status(const proto::Rule&)> check_rule = {};
  // Calls it when the node runs the rules that its catalog has now, or cannot do so.
  std::function<void(catalog::store::done)> when_in_force = {};
};

using catalog_ptr = std::shared_ptr<const catalog_calls>;

// Each in its handle_*.cpp.
void add_catalog(router& r, const catalog_ptr& c);
void add_certificates(router& r, const catalog_ptr& c);
void add_user_batches(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c);
void add_access(router& r, const catalog_ptr& c);
void add_tokens(router& r, const catalog_ptr& c);
void add_rule_changes(router& r, const std::shared_ptr<const config_provider>& p,
                      const catalog_ptr& c);
void add_rule_trial(router& r, const std::shared_ptr<const config_provider>& p,
                    const catalog_ptr& c);

// Calls `f` with the catalog on a thread that may read the disk; answers 409 where there is none.
void with_catalog(const catalog_ptr& c, const respond& done,
                  std::function<void(catalog::store&)> f);
// Answers `good` when the items are on the disk and at the other nodes.
void store_items(const catalog_ptr& c, std::vector<catalog::Item> items, const response& good,
                 const respond& done);
response disk_fault(const absl::Status& s);

}  // namespace dunlin::api
