#include "broker/peers/session_exchange.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/core/forwarded.hpp"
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

// -- sessions -----------------------------------------------------------------

void session_exchange::take(node_link::half& h, const proto::Transfer& t, std::string_view messages,
                            uint64_t serial) {
  const auto step = std::make_shared<const proto::Transfer>(t);
  if (serial) confirmations_.confirm_after(step, serial);
  parts_.self.send(
      parts_.node.registry_for(t.client_id()),
      transfer{caf::actor_cast<peer_actor>(&parts_.self), step, std::string(messages)});
  // The other node keeps the messages until it hears that they are here.
  proto::Frame confirmation;
  if (!messages.empty()) h.say(confirmation);
}

void session_exchange::on(transfer& t) {
  // Nobody waits for the answer of a silent node (node_link::set_silent).
  if (link_.is_silent() && t.what->step() == proto::Transfer::TAKE) return;
  proto::Frame frame;
  *frame.mutable_transfer() = *t.what;
  // Late messages may have come before the session. It gets them at the other node, if that waits.
  if (const uint64_t late_ms = parts_.node.late_ms; t.what->step() == proto::Transfer::RELEASE &&
                                                    late_ms != 0 &&
                                                    now_ms() < late_ms + release_max_ms)
    frame.mutable_transfer()->set_after_split(true);
  if (t.what->step() == proto::Transfer::RELEASE && parts_.node.nodes_missed > 0)
    frame.mutable_transfer()->set_misses_node(true);
  disk_backlog* const kept = absence_.kept();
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

void session_exchange::on(want_fence& w) {
  if (link_.is_silent() || !link_.is_known()) return end_fences({std::move(w)});
  fences_.add(std::move(w));
  ask_fence();
}

void session_exchange::passed(const proto::Fence& f) {
  end_fences(fences_.passed(f.number()));
  ask_fence();
}

void session_exchange::ask_fence() {
  const uint64_t number = fences_.next();
  if (number == 0) return;
  proto::Frame f;
  f.mutable_fence()->set_passed(false);
  f.mutable_fence()->set_number(number);
  link_.ours.send(f);
}

void session_exchange::end_fences(const std::vector<want_fence>& who) {
  for (const want_fence& w : who)
    parts_.self.send(caf::actor_cast<fence_actor>(w.who), fence_passed{w.client_id, w.number});
}

// -- the other node comes and goes --------------------------------------------

void session_exchange::met(bool again) {
  if (is_leaving()) tell_leaving();
  // A node that has said goodbye answers for a moment longer, but has no clients any more.
  if (!again || !is_leaving()) return_wills(again);
}

// The other node takes care of its clients from now on.
void session_exchange::return_wills(bool again) {
  for (auto& [client_id, epoch] : wills_.owner_met(again))
    on(keep_will{std::move(client_id), nullptr, true, epoch});
  orphans_changed();
}

void session_exchange::silence_changed() {
  silent_since_ms_ = link_.is_silent() ? wall_clock_ms() : 0;
  if (link_.is_silent()) end_fences(fences_.take_all());
  count_as_missed(link_.is_silent() && link_.is_known() && absence_.kept() && !is_leaving());
}

void session_exchange::count_as_missed(bool missed) {
  if (std::exchange(is_missed_, missed) == missed) return;
  missed ? ++parts_.node.nodes_missed : --parts_.node.nodes_missed;
}

void session_exchange::forgotten() {
  count_as_missed(false);
  end_fences(fences_.take_all());
  wills_.owner_died(now_ms());
  publish_orphans();
}

void session_exchange::stand(const peer_standing& s) {
  const bool was_leaving = is_leaving();
  leaving_ = s.process.leaving() || s.gone ? s.process.incarnation() : 0;
  if (is_leaving()) {
    count_as_missed(false);
    return tell_leaving();
  }
  // A refused call has made it count as ended, and it has greeted this node since.
  if (!was_leaving || !link_.is_known() || s.process.incarnation() != link_.their_process()) return;
  tell_leaving();
  return_wills(true);
}

void session_exchange::tell_leaving() {
  for (const auto& r : parts_.node.registries)
    parts_.self.send(r, peer_leaving{parts_.peer, is_leaving()});
}

// -- wills that outlive a node ------------------------------------------------

void session_exchange::on(const keep_will& w) {
  proto::Frame f;
  f.mutable_will()->set_client_id(w.client_id);
  if (w.orphaned) f.mutable_will()->set_orphaned(true);
  if (w.published_epoch) f.mutable_will()->set_epoch(w.published_epoch);
  std::string message;
  if (w.what) {
    f.mutable_will()->set_delay_s(w.what->delay_s);
    f.mutable_will()->set_epoch(w.what->epoch);
    if (w.what->expiry_s) f.mutable_will()->set_expiry_s(*w.what->expiry_s);
    core::append_forwarded(*w.what->msg, {}, now_ms(), message);
  }
  link_.ours.send(f, std::move(message));
}

void session_exchange::on(const client_came& c) {
  proto::Frame f;
  f.mutable_will()->set_client_id(c.client_id);
  f.mutable_will()->set_epoch(c.epoch);
  link_.ours.send(f);
}

bool session_exchange::take(const proto::Will& w, std::string_view message) {
  if (message.empty()) {
    const registry_actor& registry = parts_.node.registry_for(w.client_id());
    if (w.orphaned())  // this node stood still, and the other one has published it
      parts_.self.send(registry, keep_will{w.client_id(), nullptr, true, w.epoch()});
    else if (w.has_epoch())
      parts_.self.send(registry, client_came{w.client_id(), w.epoch()});
    else
      wills_.forget(w.client_id());
    return true;
  }
  core::forwarded f;
  if (!core::take_forwarded(message, now_ms(), f)) return false;
  auto kept = std::make_shared<core::will>(core::will{std::move(f.msg), w.delay_s()});
  kept->epoch = w.epoch();
  if (w.has_expiry_s()) kept->expiry_s = w.expiry_s();
  if (w.orphaned()) {
    wills_.adopt(w.client_id(), std::move(kept), now_ms());
    orphans_changed();
  } else {
    wills_.keep(w.client_id(), std::move(kept));
  }
  return true;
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
  if (is_leaving()) wills_.owner_died(now);  // nobody else knows them when both nodes are gone
  for (auto& o : wills_.take_due(~0ull)) {
    auto what = std::make_shared<core::will>(*o.what);
    what->delay_s = static_cast<uint32_t>((o.due_ms - std::min(now, o.due_ms) + 999) / 1000);
    // The registry knows whether the client has come back, and the heir may not.
    parts_.self.home().count().orphaned_wills.add();
    parts_.self.send(
        parts_.node.registry_for(o.client_id),
        publish_orphan{o.client_id, std::move(what), o.adopted ? ~0u : parts_.peer, 0, h.to});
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
  link_.ours.send(f, std::move(message));
}

bool session_exchange::take(const proto::Delayed& d, std::string_view message) {
  core::forwarded f;
  if (!core::take_forwarded(message, now_ms(), f)) return false;
  router& r = router::of_this_thread();
  r.add(parts_.node, {std::move(f.msg), core::incoming::no_slot, {}, d.wait_s()});
  r.send_unanswered(parts_.node, {.what = core::publisher::kind::client,
                                  .is_answered = true,
                                  .client_id = core::shared_text(d.client_id())});
  return true;
}

}  // namespace dunlin
