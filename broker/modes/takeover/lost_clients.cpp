#include "broker/modes/takeover/lost_clients.hpp"

#include <iterator>
#include <utility>

#include "broker/modes/takeover/peer_registry.hpp"
#include "broker/modes/takeover/session_exchange.hpp"

namespace dunlin {

lost_clients::lost_clients(peer_registry& owner, peer_interests& p)
    : owner_(owner), registry_(owner.host()), peers_(p) {}

void lost_clients::on(const forget_session& f) {
  const registry_entry* e = registry_.find(f.client_id);
  if (!e || e->will_keeper == registry_entry::no_will || registry_.node().draining)
    return owner_.end_if_unused(f);
  next_.push_back({f});
  ask();
}

void lost_clients::will_is_due(const std::string& client_id) {
  next_.push_back({{client_id, registry_.find(client_id)->epoch}, true});
  ask();
}

void lost_clients::ask() {
  if (fences_due_ > 0 || next_.empty()) return;
  if (joining_.armed() || rest_.armed() || peers_.joining().any()) return;
  asked_ = std::exchange(next_, {});
  again_ = false;
  ++fence_;
  asked_ms_ = registry_.home().now_ms();
  peers_.for_each([&](peer_target& p) {
    if (p.is_silent()) return;
    ++fences_due_;
    registry_.send(
        p.who(), owner_.barrier({[this, number = fence_](registry&) { barrier_passed(number); }}));
  });
  if (fences_due_ > 0) return;
  auto asked = std::exchange(asked_, {});
  if (!peers_.none())  // this node is cut off
    next_ = std::move(asked);
  else
    for (const question& q : asked) is_lost(q);
}

void lost_clients::barrier_passed(uint64_t number) {
  if (number != fence_ || --fences_due_ > 0) return;
  auto asked = std::exchange(asked_, {});
  if (again_)
    next_.insert(next_.begin(), std::make_move_iterator(asked.begin()),
                 std::make_move_iterator(asked.end()));
  else
    for (question& q : asked) answer(q);
  ask();
}

void lost_clients::answer(question& q) {
  // Another node asks for the session, or has a later one.
  if (owner_.takeovers().leaves(q.who.client_id)) return next_.push_back(std::move(q));
  bool elsewhere = false;
  peers_.find(client_key(q.who.client_id), [&](const peer_target&) { elsewhere = true; });
  // Both nodes have claimed the client when they heard of each other's session. One more fence, and
  // this node knows whether its own session was the last one.
  // The answers may also have waited in the sockets while this node stood still.
  const bool old = registry_.home().now_ms() > asked_ms_ + answer_max_ms;
  if ((elsewhere || old) && !std::exchange(q.compared, true)) return next_.push_back(std::move(q));
  is_lost(q);
}

void lost_clients::is_lost(const question& q) {
  if (!q.stays) return owner_.end_if_unused(q.who);
  const registry_entry* e = registry_.find(q.who.client_id);
  if (e && e->epoch == q.who.epoch) report_will(registry_, *e, will_finding::client_lost);
}

void lost_clients::on(const learn& l) {
  const net::reactor& home = registry_.home();
  if (!l.what->clients()) return ask();
  for (uint64_t key : l.what->added())
    if (part_of(slot_of(key), registry_.node().registries.size()) == home.index())
      connects_.add(key, l.peer, home.now_ms());
  // A node that comes back also tells of sessions whose clients are elsewhere, and then ends them.
  for (uint64_t key : l.what->removed()) {
    if (connects_.find(key) != l.peer) continue;
    if (!peers_.is_leaving(l.peer)) connects_.visit_is_over(key, l.peer, home.now_ms());
    peers_.find(key, [&](const peer_target& p) { connects_.add(key, p.number(), home.now_ms()); });
  }
  ask();
}

void lost_clients::on(const peer_joined&) {
  nodes_change();
  recheck_soon();
  ask();
}

void lost_clients::on(const peer_silent& p) {
  if (!p.silent) recheck_soon();
  again_ = again_ || p.silent;
  bool any_silent = false;
  peers_.for_each([&](const peer_target& t) { any_silent = any_silent || t.is_silent(); });
  if (!any_silent)
    rest_.cancel();
  else if (!p.silent)
    registry_.home().timers().set(rest_, registry_.home().now_ms() + rest_max_ms);
  ask();
}

void lost_clients::on(const peer_leaving&) { nodes_change(); }

void lost_clients::on(const peer_left& p) {
  nodes_change();
  again_ = true;
  connects_.node_left(p.peer);
  registry_.home().timers().set(joining_, registry_.home().now_ms() + join_max_ms);
}

void lost_clients::recheck_soon() {
  registry_.home().timers().set(calm_, registry_.home().now_ms() + calm_ms);
}

void lost_clients::recheck_wills() {
  const net::reactor::bulk_scope in_bulk(registry_.home());
  registry_.sessions().for_each([&](const registry_entry& e) {
    if (e.has_will()) report_will(registry_, e, will_finding::recheck);
  });
}

void lost_clients::nodes_change() {
  tells_until_ms_ = registry_.home().now_ms() + recent_connects::kept_ms;
}

void lost_clients::came(const client_connected& c, bool with_will) {
  const uint64_t now = registry_.home().now_ms();
  connects_.add(client_key(c.client_id), here, now);
  if (!with_will || now >= tells_until_ms_) return;
  on(c);
  peers_.for_each([&](const peer_target& p) { send_will_frame(p.who(), c); });
}

void lost_clients::on(const client_connected& c) {
  if (!has_connected_since(c.client_id, c.epoch))
    epochs_.add(client_key(c.client_id), c.epoch, registry_.home().now_ms());
}

bool lost_clients::has_connected_since(const std::string& client_id, uint32_t epoch) const {
  return epoch != 0 && epochs_.number_of(client_key(client_id)) > epoch;
}

void lost_clients::sent_away(const std::string& client_id) {
  connects_.forget(client_key(client_id));
}

void lost_clients::went(std::string_view client_id, uint32_t peer) {
  connects_.add(client_key(client_id), peer, registry_.home().now_ms());
}

std::optional<uint32_t> lost_clients::came_back(const std::string& client_id) const {
  return connects_.find(client_key(client_id));
}

}  // namespace dunlin
