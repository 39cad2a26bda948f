#include "broker/modes/takeover/partition_routes.hpp"

#include <algorithm>
#include <utility>

namespace dunlin {

void partition_routes::sent_retained(const std::vector<peer_target*>& wanting,
                                     const publish_item& item) {
  const bool to_all = item.msg->qos() > 0 && std::ranges::any_of(wanting, &peer_target::is_unheard);
  for_each_silent([&](peer_target& p) {
    if (p.is_away() && (to_all || std::ranges::count(wanting, &p) > 0)) p.add(item, false);
  });
}

void partition_routes::sent_to_several(const std::vector<peer_target*>& wanting,
                                       const publish_item& item) {
  if (wanting.size() == count()) return;
  if (std::ranges::none_of(wanting, &peer_target::stores)) return;

  sent m{item, reactor_.now_ms(), wanting.front()->last_batch()};
  for (const peer_target* p : wanting) m.to.push_back(p->number());
  if (was_missed()) {
    repeat_for_all();
    return add_all(m);
  }
  m.is_unheard = std::ranges::any_of(wanting, &peer_target::is_unheard);
  if (m.is_unheard) add_unheard(m);
  if (m.is_unheard && m.at_ms > silence_ms_ + hearing_ms) return;
  m.item.slot = core::incoming::no_slot;  // no publisher waits for later copies
  sent_bytes_ += item.msg->footprint();
  sent_.push_back(std::move(m));
  while (sent_bytes_ > sent_bytes_max) forget_oldest();
}

void partition_routes::stamp_retained(const mqtt::message& m, uint64_t kept,
                                      const core::publisher& from) {
  constexpr int64_t own_ms = 50;  // for the length of a turn, and for clocks that differ
  const uint64_t now_ms = reactor_.now_ms(), ended_ms = pauses_.ended_ms();
  if (from.may_have_left && !m.stamp() && ended_ms != 0 &&
      now_ms < ended_ms + pause_detector::noticed_elsewhere_ms) {
    const int64_t sent_ms = pauses_.began_wall_ms();
    m.set_stamp(dunlin::stamps::at(sent_ms));
    if (kept > dunlin::stamps::at(sent_ms + own_ms)) return;
  }
  stamps().put_on_retained(m, kept);
}

size_t partition_routes::count() const {
  size_t n = 0;
  for_each([&n](const peer_target&) { ++n; });
  for_each_silent([&n](const peer_target& p) { n += p.is_away(); });
  return n;
}

void partition_routes::send_added() {
  out_.end_batch(nullptr, 0, {});
  out_.flush();
}

void partition_routes::add(sent& m, peer_target& p) {
  if (!p.stores() || std::ranges::count(m.to, p.number()) > 0) return;
  m.to.push_back(p.number());
  p.add(m.item, false);
}

void partition_routes::add_unheard(sent& m) {
  const auto add_if_unheard = [&](peer_target& p) {
    if (p.is_unheard()) add(m, p);
  };
  for_each(add_if_unheard);
  for_each_silent(add_if_unheard);
}

void partition_routes::add_all(sent& m) {
  for_each([&](peer_target& p) { add(m, p); });
  add_unheard(m);
}

// A peer answers in its node's place once that is unresponsive.
bool partition_routes::has_arrived(const sent& m, uint32_t peer) const {
  bool is_due = false;
  for_each([&](const peer_target& p) {
    if (p.number() == peer) is_due = p.last_answered() <= m.after_batch;
  });
  return !is_due;
}

bool partition_routes::has_arrived(const sent& m) const {
  return !m.is_unheard && std::ranges::all_of(m.to, [&](uint32_t p) { return has_arrived(m, p); });
}

bool partition_routes::was_missed() const {
  return pauses_.has_just_ended() || reactor_.now_ms() < missed_until_ms_;
}

void partition_routes::repeat_for_all() {
  for (; !sent_.empty(); forget_oldest())
    if (!has_arrived(sent_.front())) add_all(sent_.front());
}

void partition_routes::forget_oldest() {
  sent_bytes_ -= sent_.front().item.msg->footprint();
  sent_.pop_front();
}

void partition_routes::check() {
  if (sent_.empty()) return;
  if (was_missed()) {
    repeat_for_all();
    return send_added();
  }
  const uint64_t now_ms = reactor_.now_ms();
  while (!sent_.empty() &&
         (has_arrived(sent_.front()) || now_ms > sent_.front().at_ms + hearing_ms))
    forget_oldest();
  if (!sent_.empty() && !timer_.armed()) reactor_.timers().set(timer_, now_ms + hearing_ms);
}

void partition_routes::on(const peer_joined& p) {
  peer_interests::on(p);
  pauses_.start();
}

void partition_routes::on(const peer_silent& s) {
  peer_interests::on(s);
  if (!s.silent) return;
  silence_ms_ = reactor_.now_ms();
  check();
  for (sent& m : sent_) {
    if (std::ranges::count(m.to, s.peer) > 0 && !has_arrived(m, s.peer)) m.is_unheard = true;
    if (m.is_unheard) add_unheard(m);
  }
  send_added();
}

learned partition_routes::on(const learn& l) {
  if (l.missed) missed_until_ms_ = reactor_.now_ms() + hearing_ms;
  check();
  return peer_interests::on(l);
}

void partition_routes::on(const forwarded& f) {
  peer_interests::on(f);
  check();
}

}  // namespace dunlin
