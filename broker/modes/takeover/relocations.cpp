#include "broker/modes/takeover/relocations.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/modes/takeover/move.hpp"
#include "broker/modes/takeover/peer_registry.hpp"
#include "broker/modes/takeover/session_exchange.hpp"
#include "broker/modes/takeover/session_side.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/ownership/wills.hpp"

namespace dunlin {

using moving::registry_side;

// The fences and the wait for the other nodes end before the former node takes its offer back.
static_assert(registry_side::later_patience_ms / 2 + peer_interests::patient_wait_max_ms <
              registry_side::later_patience_ms);

relocations::relocations(peer_registry& owner, peer_interests& p)
    : owner_(owner),
      registry_(owner.host()),
      peers_(p),
      side_(*this, registry_.node().name),
      pauses_(registry_.home(), pause_ms) {}

uint64_t relocations::now_ms() const { return registry_.home().now_ms(); }

// -- what happens -------------------------------------------------------------

bool relocations::seek(open_session& o) {
  const std::string client_id = o.request->client_id;
  const bool is_here = !side_.moves(client_id) && registry_.find(client_id);
  // The client has given up waiting, and may be at another node by now.
  if (o.connection->has_hung_up() &&
      (pauses_.has_just_ended() || (!is_here && !who_has(client_id, false).empty()))) {
    drop_connect(std::move(o.connection));
    return true;
  }
  if (is_here || !side_.seek(client_id, o.request->clean_start, now_ms())) return false;
  drop_connect(std::exchange(waiting_[client_id], std::move(o)).connection);
  watch();
  return true;
}

void relocations::on(transfer& t) {
  std::optional<moving::node> from;
  peers_.for_each([&](const peer_target& p) {
    if (p.who() != t.other) return;
    from = p.number();
    // Its steps may come before it counts as heard.
    if (p.is_silent() && !t.is_returned && heard_early_.insert(p.number()).second)
      found_ms_ = now_ms();
  });
  if (t.what->after_split()) found_ms_ = now_ms();
  if (t.what->misses_node() && !is_any_silent())
    expects_until_ms_ = std::max(expects_until_ms_, now_ms() + doubt_ms);
  if (from) side_.on(*from, {std::move(t.what), std::move(t.messages), t.is_returned}, now_ms());
  watch();
}
void relocations::arrived(const std::string& client_id) { side_.arrived(client_id, now_ms()); }
void relocations::lost(uint32_t peer) {
  lost_ms_ = now_ms();
  heard_early_.erase(peer);
  side_.lost(peer, now_ms());
}
void relocations::ended(const std::string& client_id) { side_.ended(client_id, now_ms()); }

// If several nodes were silent, those on this side find them too, and pass messages on. The
// gossip may tell of a node that is still away, because it has not greeted this one yet.
void relocations::found(uint32_t peer) {
  found_ms_ = now_ms();
  if (is_any_silent(peer)) expects_until_ms_ = found_ms_ + finding_ms;
}

void relocations::compare(const learn& l) {
  for (uint64_t key : l.what->added())
    if (const registry_entry* e = registry_.find(key))
      side_.compare(std::string(e->client_id()), l.peer);
}

void relocations::watch() {
  if (!side_.idle() && !timer_.armed())
    registry_.home().timers().set(timer_, now_ms() + registry_side::patience_ms / 4);
}

void relocations::tick() {
  side_.tick(now_ms());
  watch();
  peers_.tell();  // registry::handled() does not run after a timer
}

void relocations::on(const hand_over_sessions& h) {
  pushes_patiently_ = h.patiently;
  push_all();
}

void relocations::push_all() {
  const std::vector<moving::node> takers = side_.takers();
  for (const std::string& client_id : registry_.some_sessions(pushed_at_once, large_at_once)) {
    const registry_entry* e = registry_.find(client_id);
    if (!e || side_.leaves(client_id)) continue;
    if (takers.empty()) {
      // One that is still arriving takes its messages first.
      if (!pushes_patiently_ && !side_.moves(client_id)) registry_.lose(*e);
      continue;
    }
    // The node that keeps the client's will gets the session too: it knows whether the client comes
    // back.
    const auto keeper = std::find(takers.begin(), takers.end(), e->will_keeper);
    send(keeper != takers.end() ? *keeper : takers[client_key(client_id) % takers.size()],
         moving::make_step(client_id, proto::Transfer::PUSH));
  }
  // A session is offered again until it leaves, because the other node may refuse it, or end.
  registry_.home().timers().set(push_timer_, now_ms() + 1);
}

// -- what the registry knows --------------------------------------------------

std::optional<uint32_t> relocations::epoch(const std::string& client_id) const {
  const registry_entry* e = registry_.find(client_id);
  return e ? std::optional(e->epoch) : std::nullopt;
}

bool relocations::has_will(const std::string& client_id) const {
  return registry_.find(client_id)->has_will();
}

std::vector<moving::node> relocations::who_has(const std::string& client_id,
                                               bool with_silent) const {
  std::vector<moving::node> all;
  peers_.find_receivers(client_key(client_id), [&](const peer_target& p) {
    if (with_silent || !p.is_silent()) all.push_back(p.number());
  });
  return all;
}

std::vector<moving::node> relocations::reachable() const {
  std::vector<moving::node> all;
  peers_.for_each([&](const peer_target& p) {
    if (!p.is_silent()) all.push_back(p.number());
  });
  return all;
}

bool relocations::shuts_down() const { return registry_.node().draining; }

// steps.hpp has the table.
bool relocations::expects_nodes() const {
  const node_context& n = registry_.node();
  if (!n.disk || n.draining) return false;
  if (!n.joined || now_ms() < expects_until_ms_) return true;
  bool is_in_doubt = false;
  if (now_ms() < lost_ms_ + doubt_ms)
    peers_.for_each([&](const peer_target& p) {
      is_in_doubt |= p.is_silent() && p.stores() && !peers_.is_leaving(p.number());
    });
  if (is_in_doubt) return true;
  return is_any_silent() && now_ms() < found_ms_ + finding_ms;
}

bool relocations::is_any_silent(uint32_t except) const {
  bool any = false;
  peers_.for_each_silent([&](const peer_target& p) { any |= p.stores() && p.number() != except; });
  return any;
}

// -- what it does -------------------------------------------------------------

transfer relocations::carry(moving::node other, moving::step s) const {
  return {peers_.receiver(other), std::move(s.what), std::move(s.messages)};
}

void relocations::send(moving::node to, moving::step s) {
  if (const auto who = peers_.receiver(to)) registry_.send(who, carry(to, std::move(s)));
}

void relocations::ask_fence(moving::node of, const std::string& client_id, uint64_t number) {
  const auto passed = [this, client_id, number](registry&) {
    side_.answered(client_id, number, now_ms());
  };
  registry_.send(peers_.who(of), owner_.barrier({passed}));
}

void relocations::make_session(const std::string& client_id, moving::node from,
                               std::vector<moving::step> offer) {
  const auto w = waiting_.find(client_id);
  const registry_entry& e = registry_.make(
      client_id, w != waiting_.end() ? w->second.connection->reactor() : registry_.home());
  // Nodes that had the session before may have claimed it: the next CONNECT is later.
  e.epoch = offer.front().what->epoch();
  e.will_keeper = registry_entry::no_client;
  for (moving::step& s : offer)
    registry_.send(e.who, session_move::task(carry(from, std::move(s))));
  peers_.when_told(session_move::notifier(e.who, moving::joined_shards), true);
}

void relocations::give_session(const std::string& client_id, moving::node other, moving::step s) {
  registry_.send(registry_.find(client_id)->who, session_move::task(carry(other, std::move(s))));
}

void relocations::remove_session(const std::string& client_id, moving::node to, moving::step s) {
  const registry_entry* e = registry_.find(client_id);
  const session_actor who = e->who;
  if (s.what->step() == proto::Transfer::CLAIM)
    log::info("session_given_up",
              {{"client_id", client_id}, {"why", "a newer session exists on another node"}});
  owner_.give_away(*e, to);
  registry_.send(who, session_move::task(carry(to, std::move(s))));
}

open_session relocations::take_connect(const std::string& client_id) {
  const auto w = waiting_.extract(client_id);
  return w ? std::move(w.mapped()) : open_session{};
}

void relocations::admit(const std::string& client_id, registry_side::outcome how) {
  open_session o = take_connect(client_id);
  if (!o.connection) return;
  if (how == registry_side::outcome::no_answer)
    log::warn("session_not_moved", {{"client_id", client_id},
                                    {"why", "the node that owns the session does not respond"},
                                    {"hint", "the client requested a clean start"}});
  if (how == registry_side::outcome::ended) o.request->clean_start = true;
  if (!o.connection->has_hung_up()) return owner_.attach(o);
  drop_connect(std::move(o.connection));
  // A node that has not read the TAKE yet must not publish a will for it.
  if (how != registry_side::outcome::ready)
    for (const moving::node n : who_has(client_id, true))
      send(n, moving::make_step(client_id, proto::Transfer::GONE));
  // The session has come without its former will, which may not have been due yet.
  const auto& will = o.request->last_will;
  if (!will || will->delay_s == 0 || !registry_.find(client_id)) return;
  const auto keeper = peers_.who(peers_.one_for(client_key(client_id)));
  auto kept = resolve_will(registry_.node().in_force(), {client_id, o.request->user_name}, *will);
  if (keeper && kept) send_will_frame(keeper, adopt_will{client_id, std::move(kept)});
}

void relocations::connect_again(const std::string& client_id) {
  open_session o = take_connect(client_id);
  registry_.open(o);
}

}  // namespace dunlin
