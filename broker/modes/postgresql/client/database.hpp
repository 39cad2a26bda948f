// A node's place in the shared database: its row, its lease, and its lanes. Thread-safe.
//
//   database db({.to = {url, password_file}, .node_name = "n1"});
//   db.observe([](const cluster_view& v) { ... });
//   db.start();                       // returns at once, also while PostgreSQL is down
//   db.sessions().write("claim", ...);  // waits in its lane until the node has joined
//   if (db.has_lease()) acknowledge();
//   db.stop();                        // expels this node, so that others take over at once
//
// One thread installs the schema, joins, beats, and fences and expels other nodes. Another one
// calls the observers, so that a slow observer cannot cost the lease.
//
// The lease stands for all lanes: the node joins only when each has a connection, and does not
// renew the lease while one cannot connect. Errors and locks do not count: all nodes have them.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "broker/modes/postgresql/client/due_work.hpp"
#include "broker/modes/postgresql/client/join_checks.hpp"
#include "broker/modes/postgresql/client/lane.hpp"
#include "broker/modes/postgresql/client/lease.hpp"
#include "broker/modes/postgresql/client/schema.hpp"

namespace dunlin::postgresql {

// CLOCK_BOOTTIME, which leases are measured with.
uint64_t boot_clock_ms();

// What a beat has read.
struct cluster_view {
  int32_t self = 0;
  std::vector<node_row> nodes{};  // by id, with this one and the expelled ones
  int64_t routes_version = 0;
  due_work due{};  // as last reported
  uint64_t work_reports = 0;
};

struct database_health {
  bool has_lease = false;
  std::string error{};             // why the last beat failed; empty if it succeeded
  bool lacks_connections = false;  // so the lease is not renewed; `error` says why
  std::optional<bool> synchronous_standby{};
  std::vector<std::string> unsafe_settings{};
  std::vector<std::pair<std::string, std::string>> failed_sessions{};  // name and error
  uint64_t oldest_snapshot_transactions = 0;
  uint64_t oldest_snapshot_s = 0;          // among the backends that the role may see
  std::optional<uint64_t> replay_lag_s{};  // of the slowest standby that the role may see
  uint64_t queued_bytes = 0;
  uint64_t beat_us = 0;  // how long the last successful beat took
  uint64_t leases_lost = 0;
  uint64_t expulsions = 0;  // by this node
};

class database {
 public:
  struct options {
    server to{};
    std::string node_name{};
    uint64_t bytes_max = 0;  // 0: unlimited
    cluster_identity cluster{};
    bool replicated_storage = false;   // stands for a synchronous standby
    bool asynchronous_commit = false;  // the configuration accepts the loss of commits
    lease_times times{};
  };
  explicit database(options o);
  ~database() { stop(); }

  // Called for each beat. Beats that follow each other quickly may be reported as one.
  using observer = std::function<void(const cluster_view&)>;
  // At any time: a late observer is told the present state. It must be valid until stop().
  void observe(observer o);
  // The same, but twice a second, however many beats there are.
  void observe_work(std::function<void(const due_work&)> o);

  void start();
  // Cancels the calls that are left, and expels this node if the database is reachable.
  void stop();

  lane& messages() { return *lanes_[0]; }
  lane& sessions() { return *lanes_[1]; }
  lane& kept() { return *lanes_[2]; }  // kept items and spools
  lane& reader(size_t number) { return *lanes_[3 + number % 2]; }
  const std::vector<std::unique_ptr<lane>>& lanes() const { return lanes_; }
  // Calls load_routes() on reader(1), or after a beat while that lane cannot connect, because the
  // SUBACKs of all nodes wait for it. One call at a time.
  void load_routes(int64_t after_version, std::function<void(const rows&)> done);

  bool has_lease() const { return boot_clock_ms() < deadline_ms_.load(); }
  // When the lease ends or has ended, by boot_clock_ms(); 0 before the first one.
  uint64_t lease_deadline_ms() const { return deadline_ms_; }
  uint64_t lease_ms() const { return options_.times.lease_ms; }
  bool wait_for_lease(std::chrono::milliseconds at_most);
  int32_t node_id() const { return node_id_; }  // 0 until the node has joined
  key cluster_id() const;                       // identifies the database, once node_id() is known
  // Whether the sum of count_bytes() (sql/functions/writes.sql) had reached bytes_max at the last
  // beat.
  bool is_full() const { return is_full_; }
  cluster_view view() const;
  database_health health() const;

  // The first four cause a beat at once.
  void beat_now();
  void set_protections(const protections& own);  // for the record of the cluster's protections
  void set_routes_seen(int64_t version);
  void set_address(std::string address);  // ":7946": on the host that reaches the database
  // The processes that gossip reaches, which get more time before they are expelled.
  void set_reachable(std::set<int32_t> nodes);
  // The cluster port of the node with this name has closed. It is fenced if its heartbeat
  // connection has closed too.
  void note_ended(const std::string& name);
  // Another node has read that the process with this ID was fenced or expelled.
  void learn_of_expulsion(int32_t node) {
    if (node == node_id_) fence(absl::FailedPreconditionError("this node was expelled"));
  }

 private:
  void keep_lease();
  absl::Status join();
  absl::Status connect_lanes();
  absl::Status beat(uint64_t sent_ms);
  absl::Status check_lost_schema();
  std::string lasting_connection_error();
  void fence_ended_nodes();
  void expel_silent_nodes();
  void load_routes_without_lane();
  void inspect_server();
  void record_protections();
  void report_failure(const absl::Status& why);
  void fence(const absl::Status& why);
  void end(const absl::Status& why);
  void leave();
  void notify_observers();

  const options options_;
  const std::string schema_;
  const key process_;
  std::atomic<uint64_t> deadline_ms_{0};
  std::atomic<int32_t> node_id_{0};
  std::atomic<bool> is_full_{false};

  // These belong to the thread that beats.
  connection connection_;
  lease lease_;
  int64_t confirmed_beat_ = 0;
  uint64_t inspected_ms_ = 0;
  uint64_t next_work_report_ms_ = 0, work_unknown_until_ms_ = 0;
  bool standbys_are_hidden_ = false;
  uint64_t lane_failing_since_ms_ = 0;  // while beats have succeeded; 0: all lanes can connect
  // This node's protections and the running nodes at the last successful record_protections().
  std::optional<std::pair<std::string, std::vector<int32_t>>> recorded_;
  absl::Status record_status_;

  mutable std::mutex mutex_;
  std::condition_variable wake_beat_, state_changed_;
  bool beat_wanted_ = false, stopping_ = false;
  absl::Status fenced_;
  int64_t routes_seen_ = 0;
  struct route_load {
    int64_t after_version = 0;
    std::function<void(const rows&)> done;
    std::atomic<bool> is_done{false};
  };
  std::shared_ptr<route_load> route_load_;  // the last one
  std::string address_;
  std::string protections_;  // one on each line
  std::set<int32_t> reachable_;
  std::set<int32_t> ended_;  // since the last successful beat
  key cluster_id_{};
  cluster_view view_;
  uint64_t beats_ = 0;
  database_health health_;
  std::vector<observer> new_observers_;

  std::vector<std::unique_ptr<lane>> lanes_;
  std::thread beating_, notifying_;
};

// A name from the database as valid UTF-8: it may have been cut within a character.
std::string to_label(std::string_view bytes);

}  // namespace dunlin::postgresql
