#include "broker/session/registry.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/moving/session_side.hpp"
#include "broker/routing/router.hpp"
#include "broker/routing/stamps.hpp"
#include "broker/session/epoch.hpp"
#include "broker/session/handshake.hpp"
#include "broker/session/lost_clients.hpp"
#include "broker/session/relocations.hpp"
#include "broker/store/kept_records.hpp"
#include "broker/store/records.hpp"
#include "runtime/carried.hpp"

namespace dunlin {
namespace {

// The client has another session. What was for that one comes to the new one from now on, before
// its CONNACK: so it has to know its user, and to be stored.
void begin_at_once(const registry_entry& e, const connect_request& r) {
  // It has not had a message yet, so no other thread uses it.
  session& s = *session_of(e.who);
  s.state().set_user_name(r.user_name);
  s.state().set_expiry(r.session_expiry_s);
  const auto& disk = s.node().disk;
  if (!disk || r.session_expiry_s == 0) return;
  s.status().queue = disk->new_queue();
  const store::head h{r.client_id, r.user_name, r.session_expiry_s, e.epoch};
  disk->write({.changes = {store::put_head(s.status().queue, h)}});
}

}  // namespace

registry::registry(caf::actor_config& c, node_context& n)
    : pinned(c), node_(n), outbox_(home(), n) {
  if (!n.clustered) return;
  const auto count = static_cast<uint32_t>(n.reactors.size());
  peers_ = std::make_unique<peer_interests>(
      home(), outbox_, peer_interests::place{count + home().index(), home().index(), count},
      peer_interests::owner{[](const std::string&, peer_target&, bool) {},
                            [](const dispatch_again&) {},
                            [this](publish_batch& b, const caf::strong_actor_ptr& from) {
                              publish(b, from);
                              outbox_.flush();
                            }});
  relocations_ = std::make_unique<relocations>(*this, *peers_);
  lost_ = std::make_unique<lost_clients>(*this, *peers_);
}

registry::~registry() = default;

registry::behavior_type registry::make_behavior() {
  return {[this](publish_batch& b) {
            if (!peers_ || !peers_->hold(b, current_sender())) publish(b, current_sender());
          },
          [this](open_session& o) { open(o); },
          [this](const forget_session& f) { lost_ ? lost_->on(f) : end_if_unused(f); },
          [this](const drained& d) { outbox_.session_drained(d.receiver); },
          [this](const check_bans& c) { check(c); },
          [this](const shut_down&) { begin_goodbyes(); },
          [this](const begin_trace& b) {
            if (const auto* e = find(b.to->request().client_id)) send(e->who, b);
          },
          [this](const disconnect_client& d) {
            if (const auto* e = find(d.client_id)) send(e->who, d);
          },
          [this](const describe_client& d) -> caf::result<operate::session_facts> {
            if (const auto* e = find(d.client_id)) return delegate(e->who, d);
            const peer_target* there = nullptr;  // another node that has the session
            if (peers_) peers_->find(client_key(d.client_id), [&](peer_target& p) { there = &p; });
            if (there) return delegate(there->who(), d);
            return operate::session_facts{};
          },
          [this](const forwarded& f) { peers_->on(f); },
          [this](const announced& a) { peers_->on(a); },
          [this](const learn& l) {
            answer_peer(current_sender(), peers_->on(l));
            relocations_->compare(l);
            lost_->on(l);
          },
          [this](const peer_joined& p) {
            peers_->on(p);
            relocations_->node_has_joined();
            lost_->on(p);
            find_keepers(registry_entry::nobody);
          },
          [this](const peer_silent& p) {
            if (p.silent) relocations_->lost(p.peer);
            peers_->on(p);
            if (!p.silent) relocations_->found(p.peer);
            lost_->on(p);
            if (!p.silent) find_keepers(registry_entry::nobody);
          },
          [this](const peer_leaving& p) {
            peers_->on(p);
            lost_->on(p);
            find_keepers(p.leaving ? p.peer : registry_entry::nobody);
          },
          [this](const peer_left& p) {
            relocations_->lost(p.peer);
            peers_->on(p);
            lost_->on(p);
            find_keepers(p.peer);
          },
          [this](transfer& t) { relocations_->on(t); },
          [this](const session_arrived& a) { relocations_->on(a); },
          [this](const fence_passed& f) {
            if (f.client_id.empty()) return lost_->on(f);
            relocations_->on(f);
          },
          [this](const keep_will& w) { keep(w); },
          [this](const client_came& c) { lost_->on(c); },
          [this](const publish_orphan& o) { publish(o); },
          [this](const hand_over_sessions& h) { relocations_->on(h); }};
}

// What batches have brought so far leaves before anything else is handled.
caf::invoke_message_result registry::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  if (!carried<publish_batch>(m)) outbox_.flush();
  return pinned::consume(m);
}

void registry::open(open_session& o) {
  if (!find(o.request->client_id))
    if (auto no = node_.guard.admit_new_session())
      return refuse_connect(std::move(o.connection), node_, std::move(o.request), std::move(*no));
  if (!relocations_ || !relocations_->seek(o)) open_here(o);
}

const registry_entry& registry::make(std::string_view client_id, net::reactor& where) {
  return sessions_.make(client_id, [&](const auto& construct) {
    construct(registry_entry{spawn_pinned<session>(system(), where, node_, client_id)});
    home().count().sessions.add();
    if (peers_) peers_->own().add(client_key(client_id));
  });
}

void registry::open_here(open_session& o) {
  const std::string& client_id = o.request->client_id;
  const bool existed = find(client_id) != nullptr;
  const registry_entry& e = make(client_id, o.connection->reactor());
  e.epoch = std::max(e.epoch + 1, epoch_now());
  if (e.will_keeper == registry_entry::no_client) e.will_keeper = registry_entry::no_will;
  attach_connection a{std::move(o.connection), std::move(o.request), existed, e.epoch};
  if (lost_) lost_->came({client_id, e.epoch}, bool(a.request->last_will));
  if (!peers_) return send(e.who, std::move(a));
  if (relocations_->has_just_stood_still()) lost_->recheck_soon();
  if (a.request->clean_start) relocations_->begun_anew(client_id, e.epoch);
  // Another node that has the client does not answer. It hears of this CONNECT when it does.
  peers_->find_receivers(client_key(client_id), [&](const peer_target& p) {
    if (!existed || p.is_away()) a.has_another = !a.request->clean_start;
    if (!existed) relocations_->claim(client_id, p.number());
  });
  if (existed) return send(e.who, std::move(a));
  if (a.has_another) begin_at_once(e, *a.request);
  // CONNACK means that messages for the client find it from every node.
  peers_->when_told(
      [who = e.who, a = std::move(a)]() mutable { caf::anon_send(who, std::move(a)); });
}

bool registry::gives_way(const std::string& client_id) const {
  return relocations_->leaves(client_id);
}

std::vector<std::string> registry::some_sessions(size_t most, size_t large_max) const {
  std::vector<std::string> ids;
  size_t large = 0;
  for (uint32_t slot = 0; slot < slot_count && ids.size() < most; ++slot)
    sessions_.for_each_in(slot, [&](const registry_entry& e) {
      if (!e.status()->large_queue || ++large <= large_max) ids.emplace_back(e.client_id());
    });
  return ids;
}

void registry::end_if_unused(const forget_session& f) {
  const registry_entry* e = find(f.client_id);
  if (!e || e->epoch != f.epoch) return;  // its client has connected again
  end(*e, end_reason::expired);
  if (relocations_) relocations_->ended(f.client_id);
}

void registry::end_for_operator(const std::string& client_id) {
  const registry_entry* e = find(client_id);
  if (!e) return;
  send(e->who, disconnect_client{client_id, mqtt::reason::administrative_action,
                                 "an operator has ended its session"});
  end(*e, end_reason::elsewhere);  // as when it begins anew: its will is published
  if (relocations_) relocations_->ended(client_id);
  handled();
}

void registry::end(const registry_entry& e, end_reason why) {
  send(e.who, end_session{why});
  remove(e);
  home().count().sessions.sub();
}

void registry::lose(const registry_entry& e) {
  if (e.status()->is_stored()) return end(e, end_reason::stays_on_disk);
  node_.sessions_lost.fetch_add(1);
  end(e, end_reason::expired);
}

void registry::give_away(const registry_entry& e, uint32_t peer) {
  lost_->went(e.client_id(), peer);
  node_.session_left_ms = home().now_ms();
  if (e.has_will() && node_.disk && !node_.draining)
    node_.disk->write({.changes = {store::remove_will(e.client_id())}});
  remove(e);
}

void registry::remove(const registry_entry& e) {
  if (session_target* t = outbox_.find(e.status())) outbox_.forget_if_unused(*t);
  if (peers_) {
    peers_->own().remove(client_key(e.client_id()));
    // While this node shuts down, a will outlives its session here.
    if (const auto keeper = peers_->who(e.will_keeper); keeper && !node_.draining)
      send(keeper, keep_will{std::string(e.client_id()), nullptr});
  }
  sessions_.erase(e);
}

// -- the node shuts down ------------------------------------------------------

void registry::begin_goodbyes() {
  sessions_.for_each([this](const registry_entry& e) {
    if (e.status()->online) no_goodbye_yet_.push_back(e.who);
  });
  const size_t clients = no_goodbye_yet_.size();
  const uint64_t slowly_ms = clients * node_.registries.size() * 1000 / goodbyes_per_s;
  const bool alone = !peers_ || peers_->none();
  goodbyes_ = {home().now_ms(), alone ? 0 : std::min<uint64_t>(slowly_ms, goodbyes_max.count()),
               clients};
  say_goodbyes();
}

void registry::say_goodbyes() {
  const auto& [begin_ms, over_ms, clients] = goodbyes_;
  const uint64_t passed = home().now_ms() - begin_ms;
  const size_t due = passed < over_ms ? clients * passed / over_ms : clients;
  const net::reactor::bulk_scope in_bulk(home());
  for (; no_goodbye_yet_.size() > clients - due; no_goodbye_yet_.pop_back())
    send(no_goodbye_yet_.back(), end_session{end_reason::shutdown});
  if (!no_goodbye_yet_.empty()) home().timers().set(goodbye_timer_, home().now_ms() + 1);
}

// -- wills that outlive this node ---------------------------------------------

void registry::keep(const keep_will& w) {
  if (node_.disk)
    node_.disk->write(
        {.changes = {w.what ? store::put_will(w.client_id, *w.what, node_.disk->clock_ms())
                            : store::remove_will(w.client_id)}});
  if (!peers_) return;
  const registry_entry* e = find(w.client_id);
  if (!e) return;
  if (w.orphaned && w.what) return lost_->on(w);
  if (w.orphaned) {
    const bool is_earlier = w.published_epoch != 0 && w.published_epoch < e->epoch;
    const bool is_last_word = relocations_->has_just_stood_still() && !is_earlier;
    return send(e->who, subscribed{is_last_word ? moving::published_will : moving::outdated_will});
  }
  if (!w.what) {
    if (const auto keeper = peers_->who(e->will_keeper)) send(keeper, w);
    e->will_keeper = registry_entry::no_will;
    return;
  }
  const auto former = peers_->who(e->will_keeper);
  if (!former || peers_->is_leaving(e->will_keeper)) {
    const uint32_t next = peers_->one_for(client_key(w.client_id));
    if (!former || peers_->who(next)) e->will_keeper = next;
    if (former && peers_->who(next)) send(former, keep_will{w.client_id, nullptr});
  }
  if (const auto keeper = peers_->who(e->will_keeper))
    send(keeper, w);
  else
    e->will_keeper = registry_entry::nobody;
}

// The clients whose wills this peer keeps tell them again, for another one. `nobody`: those whose
// wills no peer keeps.
void registry::find_keepers(uint32_t peer) {
  const net::reactor::bulk_scope in_bulk(home());
  sessions_.for_each([&](const registry_entry& e) {
    if (e.will_keeper != peer) return;
    if (!peers_->who(peer)) e.will_keeper = registry_entry::nobody;
    send(e.who, tell_will{});
  });
}

void registry::publish(const publish_orphan& o) {
  if (o.heir) home().count().orphaned_wills.sub();
  if (lost_ && lost_->has_connected_since(o.client_id, o.what->epoch)) return;
  const registry_entry* here = find(o.client_id);
  const bool has_connected = here && here->will_keeper != registry_entry::no_client;
  if (has_connected && here->epoch >= o.what->epoch) return;
  // The client has come and gone at a node that has handed the session on since.
  if (here && o.what->epoch != 0 && here->epoch > o.what->epoch) return;
  peer_actor restarted, other;
  if (peers_)
    peers_->find(client_key(o.client_id), [&](const peer_target& p) {
      (p.number() == o.dead_peer ? restarted : other) = p.who();
    });
  const auto since = lost_ && !here ? lost_->came_back(o.client_id) : std::nullopt;
  // Its session there may have expired by now.
  if (since == o.dead_peer) restarted = peers_->who(o.dead_peer);
  if (since && since != o.dead_peer && !other && !restarted) return;
  if (o.heir) return send(o.heir, keep_will{o.client_id, o.what, true});
  if (here && other) return;
  if (other || restarted) {
    // The session may be from a disk, or from a node that was stopped. Only the node that has it
    // knows whether the client has come back.
    auto due = std::make_shared<core::will>(*o.what);
    due->delay_s = 0;
    return send(other ? other : restarted, keep_will{o.client_id, std::move(due), true});
  }
  // The client has left its connection here for the dead node, unless the clocks differ.
  if (has_connected) send(here->who, subscribed{moving::published_will});
  log::info("will_of_dead_node", {{"client_id", o.client_id}, {"topic", o.what->msg->topic()}});
  // It may be this node that is cut off, and the client may have said since that it is online.
  if (peers_ && o.what->msg->retain())
    o.what->msg->set_stamp(stamps::at(peers_->none() ? o.silent_since_ms : wall_clock_ms()));
  router& r = router::of_this_thread();
  r.add(node_, {o.what->message(home().now_ms()), core::incoming::no_slot, {}});
  r.send_unanswered(
      node_, {.what = core::publisher::kind::client, .client_id = core::shared_text(o.client_id)});
}

void registry::check(const check_bans& c) {
  if (c.client_id.empty()) {
    const net::reactor::bulk_scope in_bulk(home());
    sessions_.for_each([&](const registry_entry& e) { send(e.who, check_ban{c.rights}); });
  } else if (const auto* e = find(c.client_id)) {
    send(e->who, check_ban{c.rights});
  }
}

// While a session moves, both nodes have it: then it gets the message from both, and drops one.
bool registry::publish_elsewhere(const publish_item& item, const core::publisher& from) {
  const bool from_peer = from.what == core::publisher::kind::peer;
  if (!peers_ || (from_peer && !item.may_be_passed_on())) return false;
  std::vector<peer_target*> there;
  const uint64_t key = client_key(node_context::p2p_target(item.routed_to()));
  const auto add = [&there](peer_target& p) { there.push_back(&p); };
  peers_->find(key, add);
  const bool has_left = there.empty();  // or its node is away
  if (has_left) peers_->find_receivers(key, add);
  // One of the nodes that have had the client passes the message on.
  const auto sole = there.size() == 1 || has_left
                        ? std::ranges::min_element(there, {}, &peer_target::is_away)
                        : there.end();
  for (auto p = there.begin(); p != there.end(); ++p) {
    if (from_peer)
      (*p)->add(item.passed_on(), false);
    else
      (*p)->add(item, p == sole);
  }
  return !there.empty();
}

void registry::publish(publish_batch& b, const caf::strong_actor_ptr& from) {
  constexpr size_t expected_max = 64;
  std::vector<core::refusal> refusals;
  size_t left = b.items.size();
  for (const publish_item& item : b.items) {
    const size_t expected = std::min(left--, expected_max);
    if (peers_ && item.msg->stamp() == 0) peers_->stamps().put_on(*item.msg);
    const registry_entry* to = find(node_context::p2p_target(item.routed_to()));
    if (to) {
      outbox_.add(outbox_.target_of(to->who, to->status()), item.msg, item.msg->qos(), false, 0,
                  expected);
      continue;
    }
    if (publish_elsewhere(item, b.from)) continue;
    home().count().published.add();
    home().count().dropped[metrics::drop_reason::no_subscriber].add();
    if (b.from.traced) [[unlikely]]
      trace_no_subscriber(node_, b.from, item, home().now_ms());
    if (item.slot != core::incoming::no_slot)
      refusals.push_back({item.slot, mqtt::reason::no_matching_subscribers});
  }
  outbox_.end_batch(from, b.read, std::move(refusals), b.items, b.read_ns);
}

}  // namespace dunlin
