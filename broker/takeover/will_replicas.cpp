#include "broker/takeover/will_replicas.hpp"

#include <string>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/routing/cluster/stamps.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/takeover/peer_registry.hpp"

namespace dunlin {
namespace {

constexpr uint16_t long_pause_s = 60;

// Only the client can say again that it is online, and only its new CONNECT shows that it is.
void disconnect_if_will_is_retained(session& s) {
  if (!s.connection() || !s.connects().says_it_is_here()) return;
  const auto will = resolve_will(s.node().in_force(), s.user(), s.state().last_will());
  if (!will || !will->msg->retain()) return;
  const shard_actor& shard = s.node().shards[s.node().shard_of(will->msg->topic())];
  s.send(shard, look_for_will{will->msg, caf::actor_cast<session_actor>(&s)});
}

void act_on(session& s, will_finding f) {
  if (s.is_transferring() || !s.state().has_will()) return;
  if (f == will_finding::client_lost) {
    if (!s.connection()) publish_will(s);
    return;
  }
  if (f == will_finding::recheck) return disconnect_if_will_is_retained(s);
  // What the client has sent during a partition, or what was read after a long pause, may have
  // replaced the will. Then the will is published again, unless the client is elsewhere.
  const bool replaced = f == will_finding::outdated
                            ? s.connects().says_it_is_here()
                            : s.connects().was_present_within(long_pause_s, s.home().now_ms());
  if (!replaced) drop_will(s);
  s.disconnect(
      replaced ? departure::doubted : departure::by_server, mqtt::reason::unspecified_error,
      "its will was published while this node was unresponsive, so the client must reconnect");
}

}  // namespace

void report_will(registry& r, const registry_entry& e, will_finding f) {
  r.send(e.who, session_task{[f](session& s) { act_on(s, f); }});
}

will_replicas::will_replicas(peer_registry& owner, peer_interests& p)
    : owner_(owner), registry_(owner.host()), peers_(p) {}

void will_replicas::keep(const keep_will& w) {
  registry_.node().storage->will_changed(w.client_id, w.what.get());
  const registry_entry* e = registry_.find(w.client_id);
  if (!e) return;
  if (w.orphaned && w.what) return owner_.lost().on(w);
  if (w.orphaned) {
    const bool is_earlier = w.published_epoch != 0 && w.published_epoch < e->epoch;
    const bool is_latest = owner_.takeovers().has_just_stood_still() && !is_earlier;
    return report_will(registry_, *e, is_latest ? will_finding::published : will_finding::outdated);
  }
  if (!w.what) {
    if (const auto replica = peers_.who(e->will_keeper)) registry_.send(replica, w);
    e->will_keeper = registry_entry::no_will;
    return;
  }
  const auto former = peers_.who(e->will_keeper);
  if (!former || peers_.is_leaving(e->will_keeper)) {
    const uint32_t next = peers_.one_for(client_key(w.client_id));
    if (!former || peers_.who(next)) e->will_keeper = next;
    if (former && peers_.who(next)) registry_.send(former, keep_will{w.client_id, nullptr});
  }
  if (const auto replica = peers_.who(e->will_keeper))
    registry_.send(replica, w);
  else
    e->will_keeper = registry_entry::nobody;
}

void will_replicas::replace(uint32_t peer) {
  const net::reactor::bulk_scope in_bulk(registry_.home());
  registry_.sessions().for_each([&](const registry_entry& e) {
    if (e.will_keeper != peer) return;
    if (!peers_.who(peer)) e.will_keeper = registry_entry::nobody;
    registry_.send(e.who, session_task{[](session& s) {
                     if (s.state().has_will()) s.ownership().will_changed(s);
                   }});
  });
}

// While this node shuts down, a will outlives its session here.
void will_replicas::removing(const registry_entry& e) {
  if (const auto replica = peers_.who(e.will_keeper); replica && !registry_.node().draining)
    registry_.send(replica, keep_will{std::string(e.client_id()), nullptr});
}

void will_replicas::recover(const publish_orphan& o) {
  if (o.heir) registry_.home().count().orphaned_wills.sub();
  if (owner_.lost().has_connected_since(o.client_id, o.what->epoch)) return;
  const registry_entry* here = registry_.find(o.client_id);
  if (here && here->supersedes(*o.what)) return;
  peer_actor restarted, other;
  peers_.find(client_key(o.client_id), [&](const peer_target& p) {
    (p.number() == o.dead_peer ? restarted : other) = p.who();
  });
  const auto since = here ? std::nullopt : owner_.lost().came_back(o.client_id);
  // Its session there may have expired by now.
  if (since == o.dead_peer) restarted = peers_.who(o.dead_peer);
  if (since && since != o.dead_peer && !other && !restarted) return;
  if (o.heir) return registry_.send(o.heir, keep_will{o.client_id, o.what, true});
  if (here && other) return;
  if (other || restarted) {
    // The session may be from a disk, or from a node that was stopped. Only the node that has it
    // knows whether the client has come back.
    auto due = std::make_shared<core::will>(*o.what);
    due->delay_s = 0;
    return registry_.send(other ? other : restarted, keep_will{o.client_id, std::move(due), true});
  }
  // The client has left its connection here for the dead node, unless the clocks differ.
  if (here && here->has_connected()) report_will(registry_, *here, will_finding::published);
  // It may be this node that is partitioned, and the client may have said since that it is online.
  if (o.what->msg->retain())
    o.what->msg->set_stamp(stamps::at(peers_.none() ? o.silent_since_ms : wall_clock_ms()));
  publish_recovered_will(registry_, o);
}

}  // namespace dunlin
