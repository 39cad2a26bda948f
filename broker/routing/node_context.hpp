// What the parts of one node share, in three layers. Each part takes the narrowest one that it
// needs.
//
// The node fills it in before any listener starts. After that, the plain members are constant,
// except status_rules and ordered_filters, which change while all reactors wait (node::bind). The
// others are thread-safe.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/access/held_names.hpp"
#include "broker/access/login_changes.hpp"
#include "broker/config/settings/present_settings.hpp"
#include "broker/core/delayed.hpp"
#include "broker/core/queue_room.hpp"
#include "broker/guard/node_guard.hpp"
#include "broker/guard/reactor_watch.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/client_events.hpp"
#include "broker/operate/share_drops.hpp"
#include "broker/operate/traces.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/admission/admission_port.hpp"
#include "broker/routing/connect_order.hpp"
#include "broker/routing/store/node_store.hpp"
#include "rules/status_routes.hpp"
#include "runtime/work_pool.hpp"

namespace dunlin {

namespace operate {
class observer;
}
namespace command {
class service;
}
class cluster_hook;
class queue_directory;
class session_ownership;
class session_storage;
struct inbox_gate;

// Which actor is responsible for a topic or a client ID. For the router.
struct node_topology {
  admission_port admission;  // first, so that it outlives the actors
  std::vector<net::reactor*> reactors;
  std::vector<shard_actor> shards;           // one for each reactor
  std::vector<registry_actor> registries;    // one for each reactor
  std::shared_ptr<inbox_gate> inboxes;       // null unless sessions are in PostgreSQL
  std::vector<std::string> ordered_filters;  // of the outbound rules with `order: device`

  size_t shard_of(std::string_view topic) const {
    return shards.size() == 1 ? 0 : part_of(mqtt::first_two_levels(topic), shards.size());
  }
  size_t registry_of(std::string_view client_id) const {
    return registries.size() == 1 ? 0 : part_of(client_id, registries.size());
  }
  const registry_actor& registry_for(std::string_view client_id) const {
    return registries[registry_of(client_id)];
  }

  // A filter that is concrete in its first two levels stands in one shard, any other in all.
  static bool in_every_shard(std::string_view filter) {
    return mqtt::has_wildcard(mqtt::first_two_levels(filter));
  }

  // The client ID in "{parent}/p2p/{clientId}"; empty when it is another kind of topic.
  [[gnu::always_inline]] static std::string_view p2p_target(std::string_view topic) {
    const size_t slash = topic.find('/');
    // The letter behind the first slash rules out almost every other topic.
    if (slash == std::string_view::npos || slash + 1 == topic.size() || topic[slash + 1] != 'p' ||
        topic.compare(slash, 5, "/p2p/") != 0)
      return {};
    return topic.substr(slash + 5);
  }
  static bool is_p2p(const mqtt::message& m) {
    return m.is_relabeled_p2p() || !p2p_target(m.topic()).empty();
  }
};

// For shards and peers.
struct routing_context : present_settings, node_topology {
  std::string name;                         // node.name
  bool clustered = false;                   // there may be other nodes
  std::atomic<bool> starting{false};        // it does not know all subscribers yet
  std::atomic<bool> joined{false};          // it has all that the other nodes had for it
  std::unique_ptr<store::node_store> disk;  // null: sessions end with the process
  std::shared_ptr<cluster_hook> hook;       // null except in a cluster of the memory or disk mode
  std::shared_ptr<queue_directory> queues;  // of groups; null except on a single `disk` node
  command::service* commands = nullptr;     // null without commands.enabled
  guard::node_guard guard;
  operate::traces traces;
  operate::share_drops share_drops;
  operate::observer* observer = nullptr;  // null unless history or OpenTelemetry is on
  // Whether the author of a delayed message may still publish it. Logs a denial.
  std::function<core::author_verdict(const core::delayed::entry&, uint64_t now_ms)> check_delayed =
      [](const core::delayed::entry&, uint64_t) { return core::author_verdict::publish; };
  std::atomic<uint64_t> rights_version{0};  // rises when a reload may have changed the roles
  // Of all shards. They change often, so they share no cache line with other members.
  struct alignas(64) retained_totals {
    std::atomic<uint64_t> messages{0}, bytes{0}, removals{0};
  } retained;
  alignas(64) std::atomic<uint64_t> rule_request_bytes{0};  // of records that await a rule's answer

  // Publishers wait while more messages are on their way to a session. These must fit into the
  // second half of its queue.
  uint32_t arriving_max() const {
    return std::min(limits().mailbox_messages_max(), limits().queue_messages_max() / 2);
  }
  // For the queues of a single `disk` node. Elsewhere, or with a cap in `limits`, it has no room.
  core::store_space disk_space() const;
};

// For connections, sessions and registries.
struct node_context : routing_context {
  // Chosen at startup, before the registries exist (broker/node/session_mode.hpp).
  std::shared_ptr<session_ownership> ownership;
  std::shared_ptr<session_storage> storage;
  uint32_t batch_interval_ms = 0;  // of the store and the spool on the disk
  rules::status_routes status_rules;
  std::atomic<bool> rules_want_user_names{false};
  std::atomic<bool> warns_of_order_request{true};  // the rules lack order, and nobody has asked yet
  std::atomic<uint32_t> offline_sessions{0};
  std::atomic<uint32_t> sessions_lost{0};  // with their node, which shuts down
  std::atomic<bool> draining{false};
  // Of the index of sessions by user (broker/session/observe/user_index.hpp).
  enum class index_state : uint8_t { absent, building, complete };
  std::atomic<index_state> user_index_state{index_state::absent};
  uint32_t drain_clients_per_s = 1000, drain_spread_ms = 10'000;  // see registry::begin_goodbyes()
  uint64_t drain_began_ms = 0;  // on the monotonic clock; belongs to the main thread
  access::login_changes login_changes;
  access::held_names held_users;
  std::function<void(const std::string& name)> purge_former_user;  // any thread
  // See broker/node/identity/previous_secrets.hpp.
  std::function<void(const std::string& client_id, const std::string& signature,
                     std::function<void()> done)>
      end_previous_secret;
  // The present CAs and CRLs of a listener. Returns null if it has none.
  std::function<std::shared_ptr<const net::client_trust>(std::string_view listener)> trust_of;
  reactor_watch::all watches;  // by the reactor's index
  operate::client_events events;
  connect_order connects;
  net::work_pool workers;  // for passwords and TLS handshakes

  // Activates new settings. The former ones are freed with their last reference.
  void put(settings s);
};

// Tells the trace of the publisher, if there is one, that nobody subscribes to the topic of this
// message.
void trace_no_subscriber(routing_context& n, const core::publisher& from, const publish_item& item,
                         uint64_t now_ms);

// The same for n.observer, which is not null.
void observe_no_subscriber(const routing_context& n, const publish_item& item);

}  // namespace dunlin
