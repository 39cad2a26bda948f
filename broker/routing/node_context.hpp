// What all parts of one node share: its reactors, shards and registries, the settings in force,
// bans and limits, traces.
//
// The node fills it before any listener starts; after that every reactor reads it. Only the
// settings change then, and status_rules while all reactors wait (node::bind).
#pragma once

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/access/login_changes.hpp"
#include "broker/guard/node_guard.hpp"
#include "broker/guard/reactor_watch.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/client_events.hpp"
#include "broker/operate/traces.hpp"
#include "broker/routing/actors.hpp"
#include "broker/settings/present_settings.hpp"
#include "broker/store/node_store.hpp"
#include "rules/status_routes.hpp"
#include "runtime/work_pool.hpp"

namespace dunlin {

class session_ownership;
class session_storage;
struct inbox_gate;

struct node_context : present_settings {
  std::string name;        // node.name
  bool clustered = false;  // there may be other nodes
  std::vector<net::reactor*> reactors;
  std::vector<shard_actor> shards;         // one for each reactor
  std::vector<registry_actor> registries;  // one for each reactor
  rules::status_routes status_rules;
  std::atomic<uint32_t> offline_sessions{0};
  std::atomic<uint32_t> sessions_lost{0};  // with their node, which shuts down
  std::atomic<bool> starting{false};       // it does not know yet all who want a message
  std::atomic<bool> draining{false};
  std::atomic<bool> joined{false};        // it has all that the other nodes had for it
  std::atomic<uint32_t> nodes_away{0};    // whose stored sessions will be back
  std::atomic<uint32_t> nodes_missed{0};  // those of them that are silent, and may be running
  // When sessions could last move between other nodes without this one hearing of it: it was cut
  // off from one that lives, or two of them were away.
  std::atomic<uint64_t> out_of_touch_ms{0};
  std::atomic<uint64_t> session_left_ms{0};  // when one last went to another node
  std::atomic<uint64_t> late_ms{0};         // when messages last came from a node that is just back
  std::unique_ptr<store::node_store> disk;  // null: sessions end with the process
  // Chosen at startup, before the registries exist (broker/node/session_mode.hpp).
  std::shared_ptr<session_ownership> ownership;
  std::shared_ptr<session_storage> storage;
  std::shared_ptr<inbox_gate> inboxes;  // null unless sessions are in PostgreSQL
  guard::node_guard guard;
  access::login_changes login_changes;
  reactor_watch::all watches;  // by the reactor's index
  operate::traces traces;
  operate::client_events events;
  net::work_pool workers;  // for passwords and TLS handshakes

  // Puts other settings in force. The former ones are freed when the last one who uses them lets
  // go.
  void put(settings s);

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
  static std::string_view p2p_target(std::string_view topic) {
    const size_t slash = topic.find('/');
    // The letter behind the first slash rules out almost every other topic.
    if (slash == std::string_view::npos || slash + 1 == topic.size() || topic[slash + 1] != 'p' ||
        topic.compare(slash, 5, "/p2p/") != 0)
      return {};
    return topic.substr(slash + 5);
  }
};

// Tells the trace of the publisher, if there is one, that nobody subscribes to the topic of this
// message.
void trace_no_subscriber(node_context& n, const core::publisher& from, const publish_item& item,
                         uint64_t now_ms);

}  // namespace dunlin
