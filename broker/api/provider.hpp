// The interfaces through which the API's handlers reach the node, one for each subject.
//
// Any thread may call them while the node runs, so nothing here blocks. Unless its comment says
// otherwise, a task ends within a bounded time, and fails with node_timeout() if the node is too
// slow. Each comment names the implementation; tests/fakes/fake_provider.hpp has those for tests.
#pragma once

#include <absl/status/statusor.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/locked_ptr.hpp"
#include "broker/api/audit_log.hpp"
#include "broker/api/backlog_board.hpp"
#include "broker/api/history.hpp"
#include "broker/api/http/waiting.hpp"
#include "broker/config/change.hpp"
#include "broker/config/config.hpp"
#include "broker/guard/bans.hpp"
#include "broker/guard/monitor.hpp"
#include "broker/operate/client_events.hpp"
#include "broker/operate/client_query.hpp"
#include "broker/operate/cluster_facts.hpp"
#include "broker/operate/database_facts.hpp"
#include "broker/operate/lag.hpp"
#include "broker/operate/metrics/listener_numbers.hpp"
#include "broker/operate/publication.hpp"
#include "broker/operate/traces.hpp"
#include "proto/api.pb.h"
#include "rules/queue/embedded_queue.hpp"
#include "rules/state.hpp"

namespace dunlin::operate {
class history_recorder;
}
namespace dunlin::command {
class service;
}

namespace dunlin::api {

class catalog_provider;  // catalog_provider.hpp
class rule_provider;     // rule_provider.hpp
struct known_features;   // node_features.cpp

inline constexpr std::chrono::seconds control_timeout{2};  // for the reactors of this node
inline constexpr std::chrono::seconds commit_timeout{8};   // includes a sync of the disk

// The sessions on this node: broker/session/control/local_clients.hpp. With PostgreSQL, a subclass
// adds what the database has: broker/modes/postgresql/admin/stored_figures.hpp.
class client_provider {
 public:
  using ids_by_user = std::vector<std::vector<std::string>>;

  virtual ~client_provider() = default;
  virtual task<operate::session_facts> find(std::string id) = 0;
  virtual task<operate::client_page> list(operate::client_query what) = 0;
  // For each user, up to `most` IDs of its connected clients.
  virtual task<ids_by_user> connected(std::vector<std::string> users, size_t most) = 0;
  virtual task<std::vector<operate::subscription_facts>> subscriptions(std::string id) = 0;
  // The first messages that wait for the client, without `total`.
  virtual task<PendingMessages> queue_front(std::string id, size_t most) = 0;
  // Leaves out a reactor that does not respond in time.
  virtual task<std::vector<operate::slow_subscriber>> slowest(operate::rank by, size_t most) = 0;
  // Ends when the client's session records its events, or this node has no such session.
  virtual task<> attach_trace(operate::trace_ptr trace) = 0;

  virtual void disconnect(const std::string& id, std::string why, bool delays_will) = 0;
  // Also ends the connection. Fails with 504 unless the disk or the database has stored it in time.
  virtual task<> end_session(std::string id) = 0;
  // The same if the session belongs to the user, but it fails with 503. Gives whether it did.
  virtual task<bool> end_user_session(std::string id, std::string user) = 0;
};

struct retained_query {
  std::string filter = "#";
  std::string from = {};  // the first topic of the page; empty: of all
  size_t most = 100;
  std::optional<size_t> payload_bytes_max = {};  // of each message; none: without payloads
};

struct share_query {
  std::string name = {}, filter = {};  // empty: any
  std::string after = {};              // a share_place()
  size_t most = 1000;
  bool with_members = false;
};

// Messages, and the shared subscriptions in this node's memory: broker/node/providers/.
class topic_provider {
 public:
  virtual ~topic_provider() = default;
  // Publishes a message as an inbound rule does. A timeout is a result, and no failure.
  virtual task<operate::published> publish(operate::publication message) = 0;
  virtual task<RetainedMessages> retained(retained_query what) = 0;
  // With PostgreSQL it waits for the commit, for any time.
  virtual task<> delete_retained(std::vector<std::string> topics) = 0;

  virtual task<Shares> shares(share_query what) = 0;  // a page, with `next` if there are more
  // Lets a queue on the disk end with its last member, or now if it has none.
  virtual void release_queue(const Share& share) = 0;
  // Whether the disk has stored all changes so far; true without one. It may take any time.
  virtual task<bool> await_disk() = 0;
  // The candidates for provider::backlogs, on the disk. It may take any time.
  virtual task<std::vector<operate::receiver_backlog>> backlogs() = 0;
};

// The other nodes: broker/node/providers/cluster_access.hpp.
class cluster_provider {
 public:
  virtual ~cluster_provider() = default;
  task<operate::cluster_facts> facts();  // with the `marks`
  // Asks the API of another node. It never fails: if that node is silent, the status is 502 or 504.
  virtual task<response> ask(std::string node, request r) = 0;
  // Lets the cluster forget a dead node. False: no dead node has the name.
  virtual task<bool> remove(std::string node) = 0;

  // They add what this node has asked the others. Fill it before other threads use the provider.
  std::vector<std::function<void(operate::cluster_facts&)>> marks;
  locked_ptr<const known_features> features;

 private:
  virtual task<operate::cluster_facts> members() = 0;
};

// PostgreSQL: broker/modes/postgresql/admin/stored_state.hpp. Tasks fail with database_error().
class database_provider {
 public:
  virtual ~database_provider() = default;
  virtual Database status() const = 0;
  virtual task<std::optional<operate::stored_client>> find_client(std::string id) = 0;
  // Also finds a shared subscription, by "$share/name/filter".
  virtual task<std::optional<operate::stored_client>> find_receiver(std::string name) = 0;
  virtual task<operate::offline_page> offline_clients(operate::client_query what,
                                                      std::string place) = 0;
  // The client IDs of a user's persistent sessions, whichever node has them: the first `most` that
  // sort after `after`.
  virtual task<std::vector<std::string>> sessions_of(std::string user, std::string after,
                                                     size_t most) = 0;
  // The newest matching entries of all nodes. Instead of failing, it sets `database_error`.
  virtual task<Audit> audit(audit_query what) = 0;

  // As in topic_provider, for the queues and all members of the cluster.
  virtual task<Shares> shares(share_query what) = 0;
  virtual bool has_share_queues() const = 0;
  virtual void release_queue(const Share& share) = 0;
  virtual task<std::vector<operate::receiver_backlog>> backlogs() = 0;
};
failure database_error(const absl::Status& s);  // 503

// The node as a whole, and the way to its parts: broker/node/providers/node_provider.hpp.
class provider : public timers {
 public:
  struct session_count {
    uint64_t count = 0, most = 0;
  };

  virtual int64_t now_ms() const = 0;  // since the epoch
  virtual uint64_t monotonic_ms() const = 0;
  virtual std::string new_message_id() = 0;  // unique, also across restarts

  virtual const std::string& name() const = 0;
  virtual std::shared_ptr<const loaded_config> configuration() const = 0;  // in force
  virtual Node status() const = 0;  // the part that the members below do not have
  virtual session_count offline_sessions() const = 0;  // with PostgreSQL, of the cluster
  virtual node_totals totals() const = 0;              // without rules_lag
  virtual Topics topic_counters() const = 0;           // of topics.metrics
  virtual std::vector<metrics::listener_numbers> listeners() const = 0;
  virtual std::string metrics(const std::vector<rules::rule_status>& of_rules,
                              const std::optional<operate::cluster_facts>& of_cluster) const = 0;
  // What makes the process useless, so that it should be restarted; empty: it is healthy.
  virtual std::vector<std::string> faults() const = 0;
  // Why the node does not take clients (starting, draining); empty: it is ready.
  virtual std::vector<std::string> not_ready() const = 0;

  virtual absl::StatusOr<operate::trace_ptr> start_trace(operate::trace_request r) = 0;
  virtual task<operate::reload_outcome> reload() = 0;  // reads the configuration again
  // The node begins to give all its clients and sessions to others. Returns whether that is over.
  virtual bool empty_node() = 0;
  virtual void drain() = 0;  // begins to end the node, as SIGTERM does

  client_provider* clients = nullptr;
  topic_provider* topics = nullptr;
  rule_provider* rules = nullptr;
  catalog_provider* catalog = nullptr;
  guard::bans* bans = nullptr;
  operate::traces* traces = nullptr;
  const operate::client_events* events = nullptr;
  const guard::monitor* load = nullptr;

  cluster_provider* cluster = nullptr;            // null where the node is alone
  database_provider* database = nullptr;          // null unless store.sessions is postgresql
  std::shared_ptr<rules::embedded_queue> queue;   // null when rules are bound to RocketMQ
  command::service* commands = nullptr;           // null without commands.enabled
  operate::history_recorder* recorder = nullptr;  // null: history is off

  history last_hour;
  backlog_board backlogs;
  audit_log changes;
};

// A time limit that several waits share.
class deadline {
 public:
  deadline(const provider& p, std::chrono::milliseconds most)
      : clock_(p), end_ms_(p.monotonic_ms() + most.count()) {}
  std::chrono::milliseconds left() const {
    return std::chrono::milliseconds(end_ms_ - std::min(end_ms_, clock_.monotonic_ms()));
  }

 private:
  const provider& clock_;
  const uint64_t end_ms_;
};

// Nothing if the node is alone, or too slow.
task<std::optional<operate::cluster_facts>> cluster_if_known(provider& p);

}  // namespace dunlin::api
