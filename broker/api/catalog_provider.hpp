// The catalog of the node, as in provider.hpp: broker/node/identity/catalog_service.hpp.
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/catalog/catalog.hpp"
#include "broker/access/product_keys.hpp"
#include "broker/access/roles.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

// What a request makes of the catalog as it has found it.
struct catalog_change {
  std::vector<catalog::Item> items = {};  // one without content is a removal
  bool is_restore = false;  // the items have stamps, and newer ones in the catalog stay
};
// Runs on a worker, and again if another change of one of its items came first. It may capture the
// variables of the task that waits for the change, for example to fill in the response.
using catalog_editor = std::function<result<catalog_change>(const catalog::store&)>;

class catalog_provider {
 public:
  virtual ~catalog_provider() = default;
  // Null: nothing in the configuration could use a catalog.
  virtual const catalog::store* items() const = 0;
  // False: the node is starting, and the catalog and the bans are not complete yet.
  virtual bool is_loaded() const = 0;
  virtual std::shared_ptr<const access::role_table> roles() const = 0;
  virtual std::shared_ptr<const access::product_keys> product() const = 0;
  virtual bool is_configured_user(std::string_view name) const = 0;  // in access.users
  virtual bool hashes_password(bool is_unchanged) const = 0;         // access.hash_passwords
  virtual bool has_external_grants() const = 0;                      // access.external_grants
  // Reads the catalog: call it on a worker.
  virtual absl::StatusOr<AccessDecision> decide_access(const AccessQuestion& q) const = 0;

  // Continues on a thread that may wait for the disk.
  virtual task<> on_worker() = 0;
  // The only way to write; use change_catalog() or change_item().
  virtual task<> change(std::string key, catalog_editor edit) = 0;
  // Takes items that another node has committed, and ends when they are in force.
  virtual task<> learn(catalog::Page page) = 0;
};

// Continues on a thread that may read the catalog, until the next wait. 409 where there is none.
task<const catalog::store*> read_catalog(provider& p);
// Every change of the catalog goes through here. `edit` sees all that was committed before the
// call. The task ends after the commit, also when `edit` has refused or has found nothing to change
// (broker/node/identity/catalog_writer.hpp). 409 where there is no catalog.
task<> change_catalog(provider& p, catalog_editor edit);
// The same for a change of the one item `key`, which can commit together with those of other items.
task<> change_item(provider& p, std::string key, catalog_editor edit);

failure no_catalog();
failure catalog_is_loading();
failure disk_fault(const absl::Status& s);

}  // namespace dunlin::api
