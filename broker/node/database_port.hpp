// A node's connection to the database of store.sessions: postgresql, and what is built on it.
//
//   database_port db(node, catalog, config);  // before node.start_core()
//   db.follow();  while (!db.has_joined()) ...;  ...  db.stop();
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "broker/node/catalog_port.hpp"
#include "broker/node/node.hpp"
#include "broker/node/shared_items.hpp"
#include "broker/postgresql/database.hpp"
#include "broker/spool/takeover.hpp"

namespace dunlin {

namespace inbox {
struct service;
}

class database_port {
 public:
  // Connects in the background, also while PostgreSQL is down.
  database_port(node& n, catalog_port& catalog, const proto::Config& c);
  ~database_port();

  // From here on it loads the catalog and the bans, and watches the other nodes. The node's core,
  // rules and API are running.
  void follow();
  std::shared_ptr<rules::spool> shared_spool() const { return spool_; }
  // From here on the node's rules send what expelled nodes have left. It has loaded all its rules.
  void take_over_spools(spool::takeover::rule_source running);
  // The node has had a lease, and has loaded all that it needs to serve clients.
  bool has_joined() const;
  // For /readyz; empty: ready.
  std::vector<std::string> not_ready() const;
  std::string metrics() const;  // Prometheus text
  // Expels this node, so that the others take over at once.
  void stop();

 private:
  void write_through();
  void watch_nodes(const postgresql::cluster_view& view);

  node& node_;
  catalog_port& catalog_;
  postgresql::database database_;
  shared_items catalog_items_, bans_;
  std::unique_ptr<inbox::service> sessions_;
  std::shared_ptr<spool::database_spool> spool_;
  std::unique_ptr<spool::takeover> takeover_;
  std::atomic<bool> asks_gossip_{false};
};

}  // namespace dunlin
