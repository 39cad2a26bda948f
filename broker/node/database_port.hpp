// A node's connection to the database of store.sessions: postgresql, and what is built on it.
//
//   database_port db(node, catalog, config, ...);  // before node.start_core()
//   db.await_first_lease();  node.start_cluster();
//   db.follow(...);  while (!db.has_joined()) ...;  ...  db.stop();
#pragma once

#include <absl/status/statusor.h>

#include <atomic>
#include <functional>
#include <latch>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/config.hpp"
#include "broker/modes/postgresql/admin/shared_items.hpp"
#include "broker/modes/postgresql/admin/status.hpp"
#include "broker/modes/postgresql/admin/stored_figures.hpp"
#include "broker/modes/postgresql/admin/stored_state.hpp"
#include "broker/modes/postgresql/client/database.hpp"
#include "broker/modes/postgresql/spool/takeover.hpp"
#include "broker/node/identity/catalog_service.hpp"
#include "broker/node/lost_nodes.hpp"
#include "broker/node/node.hpp"
#include "broker/node/shared_api_key.hpp"

namespace dunlin {

namespace inbox {
struct service;
}

class database_port {
 public:
  // Connects in the background, also while PostgreSQL is down. `started` must outlive it.
  // `api_key_changed` is as in shared_api_key.
  database_port(node& n, catalog_service& catalog, const loaded_config& started,
                std::function<void()> api_key_changed);
  ~database_port();

  // Blocks, then tells the cluster port which database this is and who else uses it. False: the
  // process has to stop. An error: the configuration omits a protection of the cluster.
  absl::StatusOr<bool> await_first_lease();
  void reloaded(const loaded_config& now);
  // From here on it loads the catalog and the bans, and watches the other nodes. The node's core,
  // rules and API are running. `has_new_api_key`: this process has generated its secret.
  void follow(bool has_new_api_key);
  std::shared_ptr<rules::spool> shared_spool() const { return spool_; }
  // From here on the node's rules send what expelled nodes have left. It has loaded all its rules.
  void take_over_spools(spool::takeover::rule_source running);
  // The node has had a lease, and has loaded all that it needs to serve clients.
  bool has_joined() const;
  // For /readyz; empty: ready.
  std::vector<std::string> not_ready() const;
  // What the database adds to the metrics of the cluster. Any thread.
  std::string cluster_metrics(const operate::cluster_facts& c);
  shared_api_key& api_key() { return api_key_; }
  database_status& status() { return status_; }
  // Adds what the database knows to the provider, which has its other parts.
  void provide(api::provider& p);
  postgresql::database& database() { return database_; }
  // Expels this node, so that the others take over at once.
  void stop();

 private:
  postgresql::database::options options_of(const proto::Config& c);
  absl::Status check_protections(const postgresql::protections& of_cluster);
  std::optional<seed_probe::verdict> ask_seeds(const postgresql::database_use& found,
                                               bool is_first_reading);
  std::optional<absl::Status> judge(const postgresql::database_use& found, bool is_first_reading);
  void write_through();
  void watch_nodes(const postgresql::cluster_view& view);

  node& node_;
  catalog_service& catalog_;
  const loaded_config& started_;
  std::latch core_runs_{1};  // counted down by await_first_lease()
  std::mutex mutex_;
  absl::Status refusal_;              // by check_protections()
  bool has_awaited_restore_ = false;  // belongs to the database's thread
  postgresql::database database_;
  const std::string id_file_;
  bool has_new_disk_ = false;
  database_status status_;
  shared_items catalog_items_, bans_;
  shared_api_key api_key_;
  std::unique_ptr<inbox::service> sessions_;
  std::shared_ptr<spool::database_spool> spool_;
  std::unique_ptr<spool::takeover> takeover_;
  std::optional<stored_figures> figures_;
  std::optional<stored_state> state_;
  std::atomic<bool> asks_gossip_{false};
  std::mutex lost_mutex_;
  lost_nodes lost_;
};

}  // namespace dunlin
