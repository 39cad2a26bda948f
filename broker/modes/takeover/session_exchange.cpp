#include "broker/modes/takeover/session_exchange.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/core/forwarded.hpp"
#include "broker/modes/takeover/peer_registry.hpp"
#include "broker/peers/shared_bans.hpp"
#include "broker/routing/cluster/peer_interests.hpp"
#include "broker/routing/router.hpp"

namespace dunlin {

namespace {

// From the subscriptions of a session to its RELEASE: the other nodes, then the disk.
constexpr uint64_t release_max_ms = peer_interests::patient_wait_max_ms + 1000;

// Such a step must not overtake the client's will, which may wait in the backlog.
bool follows_messages(const proto::Transfer& t) {
  return (t.step() == proto::Transfer::STATE && !t.more()) || t.step() == proto::Transfer::END ||
         (t.step() == proto::Transfer::GONE && t.clean_start());
}

}  // namespace

bool session_exchange::take(node_link::half& h, const proto::Frame& f, std::string_view body) {
  if (f.has_will()) {
    const auto decoded = decode_will_frame(f.will(), body, now_ms());
    if (decoded) std::visit([this](const auto& w) { receive(w); }, *decoded);
    return decoded.has_value();
  }
  if (f.has_delayed()) return receive(f.delayed(), body);
  receive(h, f.transfer(), body, f.serial());
  return true;
}

// -- sessions -----------------------------------------------------------------

void session_exchange::receive(node_link::half& h, const proto::Transfer& t,
                               std::string_view messages, uint64_t serial) {
  const auto step = std::make_shared<const proto::Transfer>(t);
  if (serial) confirmations_.confirm_after(step, serial);
  parts_.self.send(
      parts_.node.registry_for(t.client_id()),
      transfer{caf::actor_cast<peer_actor>(&parts_.self), step, std::string(messages)});
  // The other node keeps the messages until it learns that they are here.
  proto::Frame confirmation;
  if (!messages.empty()) h.say(confirmation);
}

void session_exchange::on(transfer& t) {
  // Nobody waits for the response of an unresponsive node (node_link::set_silent).
  if (link_.is_silent() && t.what->step() == proto::Transfer::TAKE) return;
  proto::Frame frame;
  *frame.mutable_transfer() = *t.what;
  // Late messages may have come before the session. It gets them at the other node, if that waits.
  if (const uint64_t late_ms = protocol_.late_ms; t.what->step() == proto::Transfer::RELEASE &&
                                                  late_ms != 0 &&
                                                  now_ms() < late_ms + release_max_ms)
    frame.mutable_transfer()->set_after_split(true);
  if (t.what->step() == proto::Transfer::RELEASE && protocol_.nodes_unresponsive > 0)
    frame.mutable_transfer()->set_misses_node(true);
  disk_backlog* const kept = backlog();
  if (t.what->step() == proto::Transfer::CLAIM && t.what->clean_start()) {
    if (kept) kept->add(std::move(frame), {});
  } else if (kept && follows_messages(*t.what)) {
    // The step may be one of a third node, which keeps it as long as somebody holds it here.
    kept->add(std::move(frame), std::move(t.messages), [held = t.what, safe = std::move(t.safe)] {
      if (safe) safe();
    });
  } else {
    link_.ours.send(frame, std::move(t.messages));
    if (t.safe) t.safe();
  }
}

// -- the other node comes and goes --------------------------------------------

void session_exchange::joined(bool again) {
  if (is_leaving()) report_leaving();
  // A node that has left gracefully responds for a moment longer, but has no clients any more.
  if (!again || !is_leaving()) return_wills(again);
  // Without a database, the other node has no other source for the bans that it has missed.
  proto::Frame f;
  f.set_bans(to_text(parts_.node.guard.ban_list.made_at_run_time(), wall_clock_ms()));
  link_.ours.send(f);
}

// The other node takes care of its clients from now on.
void session_exchange::return_wills(bool again) {
  for (auto& [client_id, epoch] : wills_.owner_met(again))
    send(will_published{std::move(client_id), epoch});
  orphans_changed();
}

void session_exchange::silence_changed() {
  outage_.silence_changed();
  silent_since_ms_ = link_.is_silent() ? wall_clock_ms() : 0;
  set_unresponsive(link_.is_silent() && link_.is_known() && backlog() && !is_leaving());
}

void session_exchange::set_unresponsive(bool missed) {
  if (std::exchange(is_unresponsive_, missed) == missed) return;
  missed ? ++protocol_.nodes_unresponsive : --protocol_.nodes_unresponsive;
}

void session_exchange::evicted() {
  wills_.owner_died(now_ms(), parts_.node.limits().will_grace_s() * uint64_t{1000});
  publish_orphans();
}

void session_exchange::update_leaving(const peer_standing& s) {
  const bool was_leaving = is_leaving();
  leaving_ = s.process.leaving() || s.gone ? s.process.incarnation() : 0;
  if (is_leaving()) {
    set_unresponsive(false);
    return report_leaving();
  }
  // A refused call has made it count as ended, and it has connected to this node since.
  if (!was_leaving || !link_.is_known() || s.process.incarnation() != link_.their_process()) return;
  report_leaving();
  return_wills(true);
}

void session_exchange::report_leaving() {
  for (const auto& r : parts_.node.registries)
    parts_.self.send(r, peer_leaving{parts_.peer, is_leaving()});
}

// -- wills that outlive a node ------------------------------------------------

void send_will_frame(const peer_actor& to, will_frame f) {
  auto send = [f = std::move(f)](peer_hook& h) { static_cast<session_exchange&>(h).send(f); };
  caf::anon_send(to, peer_task{std::move(send)});
}

void session_exchange::send(const will_frame& w) {
  proto::Frame f;
  std::string body = encode_will_frame(w, now_ms(), *f.mutable_will());
  link_.ours.send(f, std::move(body));
}

void session_exchange::receive(const adopt_will& w) {
  wills_.adopt(w.client_id, w.will, now_ms());
  orphans_changed();
}

void session_exchange::receive(const will_published& w) {
  parts_.self.send(parts_.node.registry_for(w.client_id),
                   peer_registry::task([w](peer_registry& r) { r.wills().on(w); }));
}

void session_exchange::receive(const client_connected& c) {
  parts_.self.send(parts_.node.registry_for(c.client_id),
                   peer_registry::task([c](peer_registry& r) { r.lost().on(c); }));
}

void session_exchange::publish_orphans() {
  for (auto& o : wills_.take_due(now_ms())) {
    publish_orphan p{o.client_id, o.what};
    if (!o.adopted) p.dead_peer = parts_.peer, p.silent_since_ms = silent_since_ms_;
    caf::anon_send(parts_.node.registry_for(o.client_id), std::move(p));
  }
  orphans_changed();
}

void session_exchange::on(const hand_over_wills& h) {
  const uint64_t now = now_ms();
  // Nobody else knows them when both nodes are gone.
  if (is_leaving()) wills_.owner_died(now, parts_.node.limits().will_grace_s() * uint64_t{1000});
  for (auto& o : wills_.take_due(~0ull)) {
    auto what = std::make_shared<core::will>(*o.what);
    what->delay_s = static_cast<uint32_t>((o.due_ms - std::min(now, o.due_ms) + 999) / 1000);
    // The registry knows whether the client has come back, and the heir may not.
    parts_.self.home().count().orphaned_wills.add();
    const publish_orphan p{o.client_id, std::move(what), o.adopted ? ~0u : parts_.peer};
    parts_.self.send(parts_.node.registry_for(o.client_id),
                     peer_registry::task([p, h](peer_registry& r) { r.wills().recover(p, h.to); }));
  }
  orphans_changed();
}

void session_exchange::orphans_changed() {
  net::reactor& home = parts_.self.home();
  home.count().orphaned_wills.add(wills_.orphans() - counted_orphans_);
  counted_orphans_ = wills_.orphans();
  if (const uint64_t next = wills_.next_due_ms(); next != ~0ull)
    home.timers().set(orphans_timer_, next);
  else
    orphans_timer_.cancel();
}

// -- delayed messages of a node that shuts down -------------------------------

void session_exchange::on(const keep_delayed& d) {
  proto::Frame f;
  f.mutable_delayed()->set_wait_s(d.wait_s);
  f.mutable_delayed()->set_client_id(std::string(d.what.publisher.client_id.view()));
  std::string message;
  core::append_forwarded(*d.what.msg, {}, now_ms(), message);
  f.mutable_delayed()->set_author(std::string(d.what.publisher.author.view()));
  link_.ours.send(f, std::move(message));
}

bool session_exchange::receive(const proto::Delayed& d, std::string_view message) {
  core::forwarded f;
  if (!core::take_forwarded(message, now_ms(), f)) return false;
  router& r = router::of_this_thread();
  // An overdue message also needs a delay, because only delayed messages have their author checked.
  r.add(parts_.node, {.msg = std::move(f.msg),
                      .delay_s = std::max(d.wait_s(), 1u),
                      .attachment = core::shared_text(d.author())});
  r.send_unanswered(parts_.node, {.what = core::publisher::kind::client,
                                  .is_answered = true,
                                  .client_id = core::shared_text(d.client_id())});
  return true;
}

}  // namespace dunlin
