// The database as operators see it: its state, totals, metrics, and whether
// a node without a lease is still ready. Thread-safe.
#pragma once

#include <atomic>
#include <mutex>
#include <string>

#include "broker/api/provider.hpp"
#include "broker/modes/postgresql/admin/database_audit.hpp"
#include "broker/modes/postgresql/admin/queries.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class database_status {
 public:
  // `gauges` get the totals of the database, on one node of the cluster.
  database_status(node_context& n, metrics::counters& gauges, postgresql::database& db,
                  const proto::Postgresql& c);
  ~database_status() { queries_.stop(); }  // its callbacks use audit_

  // Starts its timer, and copies the audit log from now on.
  void start(api::provider& p);

  database_queries& queries() { return queries_; }
  database_audit& audit() { return audit_; }
  api::Database describe() const;

  // This node has no lease, but another one has: clients are better off there.
  bool is_cut_off() const;
  // It has had neither the database nor a majority of the nodes for a minute.
  bool is_isolated() const { return is_isolated_ && !db_.has_lease(); }
  std::string error() const { return describe().error(); }
  std::string metrics() const;  // Prometheus text
  void stop() {
    audit_.await_written();
    queries_.stop();
  }

 private:
  api::task<> watch(api::provider& p);
  bool needs_census();
  void count();
  void report(const operate::database_totals& t);
  api::task<> ask_for_leases(api::provider& p);
  api::task<> ask_for_lease(api::provider& p, std::string node, uint64_t asked_ms);
  void check_isolation(const operate::cluster_facts& c);
  api::task<> disconnect_clients();

  node_context& node_;
  metrics::counters& gauges_;
  postgresql::database& db_;
  const uint64_t bytes_max_;
  std::atomic<bool> counting_{false}, is_reporter_{false}, is_isolated_{false};
  std::atomic<uint64_t> peer_heartbeat_ms_{0};  // the latest that is known, by boot_clock_ms()
  mutable std::mutex mutex_;
  operate::database_totals totals_;
  postgresql::due_work::version seen_writes_;
  int counts_left_ = 0;  // until the totals include those writes
  database_queries queries_;
  database_audit audit_{queries_};
};

}  // namespace dunlin
