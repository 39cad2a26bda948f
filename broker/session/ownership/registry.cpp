#include "broker/session/ownership/registry.hpp"

#include <algorithm>
#include <utility>

#include "broker/routing/cluster/stamps.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/ownership/epoch.hpp"
#include "runtime/carried.hpp"

namespace dunlin {

registry::registry(caf::actor_config& c, node_context& n)
    : pinned(c), node_(n), outbox_(home(), n, address()) {
  const auto count = static_cast<uint32_t>(n.reactors.size());
  if (n.clustered)
    peers_ = std::make_unique<peer_interests>(
        home(), outbox_, peer_interests::place{count + home().index(), home().index(), count},
        peer_interests::owner{[](const std::string&, peer_target&, bool) {},
                              [](const dispatch_again&) {},
                              [this](publish_batch& b, const caf::strong_actor_ptr& from) {
                                publish(b, from);
                                outbox_.flush();
                              }});
  ownership_ = n.ownership->for_registry(*this);
}

registry::~registry() = default;

registry::behavior_type registry::make_behavior() {
  return {[this](publish_batch& b) {
            if (!peers_ || !peers_->hold(b, current_sender())) publish(b, current_sender());
          },
          [this](open_session& o) { open(o); },
          [this](const forget_session& f) { ownership_->release(f); },
          [this](const drained& d) { outbox_.on(d); },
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
            ownership_->on(l);
          },
          [this](const peer_joined& p) {
            peers_->on(p);
            ownership_->on(p);
          },
          [this](const peer_silent& p) {
            if (p.silent) ownership_->peer_unreachable(p.peer);
            peers_->on(p);
            ownership_->on(p);
          },
          [this](const peer_leaving& p) {
            peers_->on(p);
            ownership_->on(p);
          },
          [this](const peer_left& p) {
            ownership_->peer_unreachable(p.peer);
            peers_->on(p);
            ownership_->on(p);
          },
          [this](transfer& t) { ownership_->on(std::move(t)); },
          [this](const registry_task& t) { t.run(*this); },
          [this](const publish_orphan& o) { ownership_->recover_will(o); },
          [this](const hand_over_sessions& h) { ownership_->drain(h); }};
}

// What batches have brought so far leaves before anything else is handled.
caf::invoke_message_result registry::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  if (!carried<publish_batch>(m)) outbox_.flush();
  return pinned::consume(m);
}

static size_t hash_of_user(const connect_request& r) {
  return absl::Hash<std::string>()(r.user_name);
}

void registry::open(open_session& o) {
  // It may have waited in the kernel, and its client may have connected again since.
  if (o.connection->is_abandoned() && find(o.request->client_id)) {
    metrics::count_abandoned(metrics::wait_cause::session);
    return drop_connect(std::move(o.connection));
  }
  if (!find(o.request->client_id))
    if (auto no = node_.guard.admit_new_session())
      return refuse_connect(std::move(o.connection), node_, std::move(o.request), std::move(*no));
  if (const registry_entry* e = o.request->may_be_foreign ? find(o.request->client_id) : nullptr;
      e && e->user_hash != hash_of_user(*o.request))
    return send(e->who, session_task{[o = std::move(o)](session& s) mutable {
                  screen_connect(s, std::move(o));
                }});
  ownership_->acquire(o);
}

const registry_entry& registry::make(std::string_view client_id, net::reactor& where) {
  return sessions_.make(client_id, [&](const auto& construct) {
    construct(registry_entry{spawn_pinned<session>(system(), where, node_, client_id)});
    home().count().sessions.add();
    if (peers_) peers_->own().add(client_key(client_id));
  });
}

registry::prepared_attach registry::prepare(open_session& o) {
  const std::string& client_id = o.request->client_id;
  node_.storage->client_connects(*this, client_id, o.request->clean_start);
  const bool existed = find(client_id) != nullptr;
  const registry_entry& e = make(client_id, o.connection->reactor());
  e.epoch = std::max(e.epoch + 1, epoch_now());
  e.user_hash = hash_of_user(*o.request);
  if (e.will_keeper == registry_entry::no_client) e.will_keeper = registry_entry::no_will;
  return {e, {std::move(o.connection), std::move(o.request), existed, e.epoch}};
}

void registry::attach_when_announced(const registry_entry& e, attach_connection a) {
  if (!peers_) return send(e.who, std::move(a));
  peers_->when_told(
      [who = e.who, a = std::move(a)]() mutable { caf::anon_send(who, std::move(a)); });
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

bool registry::end_if_unused(const forget_session& f) {
  const registry_entry* e = find(f.client_id);
  if (!e || e->epoch != f.epoch) return false;
  end(*e, end_reason::expired);
  return true;
}

void registry::end_for_operator(const std::string& client_id, const std::function<void()>& ended) {
  node_.storage->session_evicted(*this, client_id);
  ownership_->evict(client_id, ended);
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

void registry::remove(const registry_entry& e) {
  if (session_target* t = outbox_.find(e.status())) outbox_.forget_if_unused(*t);
  if (peers_) peers_->own().remove(client_key(e.client_id()));
  ownership_->removing(e);
  sessions_.erase(e);
}

// -- the node shuts down ------------------------------------------------------

// The clients leave at a limited rate, because the other nodes have to let them in.
void registry::begin_goodbyes() {
  sessions_.for_each([this](const registry_entry& e) {
    if (e.status()->online) no_goodbye_yet_.push_back(e.who);
  });
  const size_t clients = no_goodbye_yet_.size();
  const uint64_t slowly_ms = clients * node_.registries.size() * 1000 / node_.drain_clients_per_s;
  const bool alone = !peers_ || peers_->none();
  goodbyes_ = {home().now_ms(), alone ? 0 : std::min<uint64_t>(slowly_ms, node_.drain_spread_ms),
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

// All sessions get it a slice at a time, one in each turn of the reactor.
void registry::check(const check_bans& c) {
  constexpr size_t sessions_per_turn = 512;
  if (!c.client_id.empty()) {
    if (const auto* e = find(c.client_id)) send(e->who, c.what);
    return;
  }
  const net::reactor::bulk_scope in_bulk(home());
  uint32_t slot = c.from_slot;
  for (size_t sent = 0; slot < slot_count && sent < sessions_per_turn; ++slot)
    sessions_.for_each_in(slot, [&](const registry_entry& e) {
      send(e.who, c.what);
      ++sent;
    });
  if (slot == slot_count) return;
  home().post([self = caf::actor_cast<registry_actor>(this), rest = check_bans{{}, c.what, slot}] {
    caf::anon_send(self, rest);
  });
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
      session_target& t = outbox_.target_of(to->who, to->status());
      t.has_inbox = node_.inboxes && t.status->is_stored();
      outbox_.add(t, item.msg, item.msg->qos(), false, 0, expected);
      continue;
    }
    if (publish_elsewhere(item, b.from)) continue;
    if (!item.for_inboxes || item.msg->is_unmatched_after(mqtt::message::searched::memory)) {
      home().count().published.add();
      home().count().dropped[metrics::drop_reason::no_subscriber].add();
      if (node_.observer) observe_no_subscriber(node_, item);
      if (b.from.traced) [[unlikely]]
        trace_no_subscriber(node_, b.from, item, home().now_ms());
    }
    if (item.slot != core::incoming::no_slot)
      refusals.push_back({item.slot, mqtt::reason::no_matching_subscribers});
  }
  outbox_.set_publisher(b.from);
  outbox_.end_batch(from, b.read, std::move(refusals), b.items, b.read_ns);
}

}  // namespace dunlin
