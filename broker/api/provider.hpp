// The functions through which the API's handlers reach the node, grouped by subject. A handler
// takes only the group that it needs.
//
// broker/node/serve.cpp fills it in, tests give fakes. The HTTP server's thread calls the functions
// at any time while it runs, so none may block. A function with a callback calls it once, on any
// thread, within a bounded time.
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
#include "broker/api/http/message.hpp"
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
#include "broker/operate/retained_facts.hpp"
#include "broker/operate/session_facts.hpp"
#include "broker/operate/traces.hpp"
#include "rules/dead_letter.hpp"
#include "rules/queue/embedded_queue.hpp"
#include "rules/state.hpp"

namespace dunlin::operate {
class history_recorder;
}
namespace dunlin::command {
class service;
}

namespace dunlin::api {

class share_directory;

struct node_facts {
  std::string name;
  double uptime_s = 0;
  int64_t connections = 0, sessions = 0, subscriptions = 0, retained_messages = 0;
  uint64_t offline_sessions = 0, offline_sessions_max = 0;  // with PostgreSQL, of the cluster
  uint32_t reactors = 0;
  std::string_view roles = "none";  // or tried, enforced
  bool store_refuses = false, configuration_refused = false, login_service_fails = false;
};

struct topic_facts {
  std::string filter;
  uint64_t in = 0, in_bytes = 0, out = 0, out_bytes = 0, dropped = 0;
};

struct clock_provider {
  std::function<int64_t()> now_ms;  // since the epoch
  std::function<uint64_t()> monotonic_ms;
  std::function<void(std::chrono::milliseconds, std::function<void()>)> after;
  std::function<std::string()> new_message_id;  // unique, also across restarts
};

struct config_provider {
  std::function<std::shared_ptr<const loaded_config>()> configuration;  // in force
};

struct known_features;  // node_features.cpp

struct cluster_provider : virtual clock_provider {
  std::function<node_facts()> node;
  // Gives nothing when the node does not answer in time. Null where the node is alone.
  std::function<void(std::function<void(std::optional<operate::cluster_facts>)>)> cluster;
  // Asks the API of another node. Null where the node is alone.
  std::function<void(const std::string& node, request, respond)> ask_node;
  std::function<operate::database_facts()> database;  // null unless store.sessions is postgresql
  std::shared_ptr<locked_ptr<const known_features>> features =
      std::make_shared<locked_ptr<const known_features>>();
};

struct ban_provider : virtual clock_provider {
  guard::bans* bans = nullptr;
};

struct queue_provider : virtual clock_provider {
  // The queue inside the node; null when rules are bound to RocketMQ.
  std::shared_ptr<rules::embedded_queue> queue;
};

struct command_provider : virtual clock_provider {
  command::service* commands = nullptr;  // null without commands.enabled
};

struct retained_provider {
  std::function<void(operate::retained_query,
                     std::function<void(std::optional<operate::retained_page>)>)>
      retained;
  std::function<void(const operate::retained_page&, std::function<void()> done)> delete_retained;
};

struct trace_provider : virtual cluster_provider {
  operate::traces* traces = nullptr;
  std::function<absl::StatusOr<operate::trace_ptr>(operate::trace_request)> start_trace;
  // Calls `done` when the client's session records its events, or this node has no such session.
  std::function<void(operate::trace_ptr, std::function<void()> done)> attach_trace;
};

struct rule_provider : virtual cluster_provider, config_provider {
  // In the order of the configuration, also when a rule does not answer.
  std::function<void(std::function<void(std::vector<rules::rule_status>)>)> rule_statuses;
  // The oldest first. NOT_FOUND: there is no such rule, and none has left dead letters.
  std::function<void(const std::string& rule, const rules::dead_letter_query&,
                     std::function<void(absl::StatusOr<rules::dead_letter_page>)>)>
      dead_letters;
  // Give dead letters back to where they came from, or delete them. They answer how many.
  using letters_done = std::function<void(absl::StatusOr<size_t>)>;
  std::function<void(const std::string& rule, size_t max, letters_done)> retry_dead_letters;
  std::function<void(const std::string& rule, letters_done)> delete_dead_letters;
  // Makes a dead letter of the oldest message that keeps failing, and answers how many: 0 or 1.
  std::function<void(const std::string& rule, letters_done)> skip_message;
  // Connects to the connector's server and logs in. Gives why that failed, or an empty text.
  // NOT_FOUND: there is no such connector. UNAVAILABLE: too many tests are running.
  std::function<void(const std::string& name, std::function<void(absl::StatusOr<std::string>)>)>
      test_connector;
};

struct client_provider : virtual cluster_provider {
  // Gives nothing when the session's reactor does not answer in time.
  std::function<void(std::string id, std::function<void(std::optional<operate::session_facts>)>)>
      client;
  // The clients that have a session on this node.
  std::function<void(operate::client_query,
                     std::function<void(std::optional<operate::client_page>)>)>
      clients;
  // For each user, up to `most` IDs of its clients that are connected to this node. Gives nothing
  // when the node does not answer in time.
  using ids_by_user = std::vector<std::vector<std::string>>;
  std::function<void(std::vector<std::string> users, size_t most,
                     std::function<void(std::optional<ids_by_user>)>)>
      connected_clients;
  // Of a client that has its session on this node; none when the node does not answer in time.
  std::function<void(std::string id, std::function<void(std::vector<operate::subscription_facts>)>)>
      subscriptions;
  const operate::client_events* events = nullptr;
  operate::history_recorder* recorder = nullptr;  // null: history is off
  // Of a session on this node or in the database.
  using queue_done = std::function<void(absl::StatusOr<operate::queue_front>)>;
  std::function<void(const std::string& id, size_t most, const queue_done&)> queue_front;
  // Leaves out a reactor that does not answer in time.
  std::function<void(operate::rank by, size_t most,
                     std::function<void(std::vector<operate::slow_subscriber>)>)>
      slow_subscribers;
  std::function<void(std::string id, std::string why, bool delays_will)> disconnect_client;
  // Also ends the client's connection. Gives whether the node's disk or database has stored the
  // deletion in time.
  std::function<void(std::string id, std::function<void(bool)>)> end_session;
  // Ends a session on this node if it belongs to the user. Gives whether it did, once the node's
  // disk has the deletion, or nothing when the node does not answer in time.
  std::function<void(std::string id, std::string user, std::function<void(std::optional<bool>)>)>
      end_user_session;
  // Publishes a message as an inbound rule does.
  std::function<void(operate::publication, std::function<void(operate::published)>)> publish;
  // These are null unless store.sessions is postgresql. `stored_receiver` also finds a shared
  // subscription, by "$share/name/filter".
  std::function<void(const std::string&id,
                     std::function<void(absl::StatusOr<std::optional<operate::stored_client>>)>)>
      stored_client, stored_receiver;
  std::function<void(const operate::client_query&, const std::string& place,
                     std::function<void(absl::StatusOr<operate::offline_page>)>)>
      offline_clients;
  // The client IDs of a user's persistent sessions, whichever node has them: the first `most` that
  // sort after `after`.
  std::function<void(const std::string& user, const std::string& after, size_t most,
                     std::function<void(absl::StatusOr<std::vector<std::string>>)>)>
      stored_sessions_of;
};

// Health, statistics and the life cycle of the node.
struct node_provider : rule_provider, queue_provider, command_provider {
  // What makes the process useless, so that it should be restarted; empty: it is healthy.
  std::function<std::vector<std::string>()> faults;
  // Why the node does not take clients (starting, draining); empty: it is ready.
  std::function<std::vector<std::string>()> not_ready;
  std::function<std::vector<topic_facts>()> topics;  // of topics.metrics
  // Lets the cluster forget a dead node; gives false if no dead node has the name. Null where the
  // node is alone.
  std::function<void(const std::string& node, std::function<void(bool)>)> remove_node;
  // The node begins to give all its clients and sessions to others. Returns whether that is over.
  std::function<bool()> empty_node;
  std::function<std::string(const std::vector<rules::rule_status>&,
                            const std::optional<operate::cluster_facts>&)>
      metrics;
  std::shared_ptr<share_directory> shares;  // null: none are listed
  const guard::monitor* load = nullptr;
  // Reads the configuration again.
  std::function<void(std::function<void(operate::reload_outcome)>)> reload;
  std::function<std::vector<metrics::listener_numbers>()> listeners;
  std::function<node_totals()> totals;  // without rules_lag
  const std::shared_ptr<history> last_hour = std::make_shared<history>();
  // The candidates for `backlogs`; `done` may take any time. Null in the memory mode.
  using backlogs_done = std::function<void(absl::StatusOr<std::vector<operate::receiver_backlog>>)>;
  std::function<void(const backlogs_done& done)> find_backlogs;
  const std::shared_ptr<backlog_board> backlogs = std::make_shared<backlog_board>();
  const std::shared_ptr<audit_log> changes = std::make_shared<audit_log>();
  // The newest matching entries of all nodes. Null unless store.sessions is postgresql.
  std::function<void(const audit_query&, const std::function<void(const absl::StatusOr<Audit>&)>&)>
      stored_audit;
  // Begins to end the node, as SIGTERM does.
  std::function<void()> drain;
};

// Only for the wiring: make_routes() and broker/node.
struct provider : node_provider,
                  client_provider,
                  trace_provider,
                  retained_provider,
                  ban_provider {};

}  // namespace dunlin::api
