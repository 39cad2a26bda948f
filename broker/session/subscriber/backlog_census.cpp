#include "broker/session/subscriber/backlog_census.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "broker/session/ownership/registry.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {

void backlog_census::note(session_base& s) {
  if (s.status().is_stored() ? !has_local_queue(s) : s.state().expiry_s() == 0) return forget(s);
  auto& own = static_cast<session&>(s);
  const core::amount length = queue_length(s);
  const bool has_left_some = !s.connection() && s.state().to_client.in_flight() > 0;
  if ((length.messages == 0 && !has_left_some) || own.present_phase() == session::phase::forgotten)
    return forget(s);
  const auto bits = static_cast<uint8_t>(std::bit_width(length.bytes | 1));
  const uint8_t former = s.status().length_bits.load(std::memory_order_relaxed);
  if (bits != former) s.status().length_bits.store(bits, std::memory_order_relaxed);
  if (former == 0)
    registry_on(s.node(), s.home().index())
        .census()
        .sessions_.emplace(&own, caf::actor_cast<session_actor>(&s));
}

void backlog_census::forget(session_base& s) {
  if (s.status().length_bits.load(std::memory_order_relaxed) == 0) return;
  s.status().length_bits.store(0, std::memory_order_relaxed);
  registry_on(s.node(), s.home().index()).census().sessions_.erase(&static_cast<session&>(s));
}

operate::receiver_backlog backlog_census::measure(session& s) {
  operate::receiver_backlog b{
      .is_connected = s.connection() != nullptr,
      .drops_oldest = s.node().limits().queue_full() == proto::Limits::DROP_OLDEST,
      .is_member = s.state().shares(),
      .length = queue_length(s),
      .lifetime_s = s.state().expiry_s()};
  if (b.length.messages > 0)
    b.room =
        core::room_left_of(b.length, s.deliveries().base(), queue_capacity(s),
                           s.status().is_stored() ? s.storage().space(s) : core::store_space{});
  else
    b.length.messages = s.state().to_client.in_flight();
  if (!b.is_connected && b.lifetime_s != core::session_state::never_s)
    b.expires_in_s =
        b.lifetime_s - std::min(b.lifetime_s, s.state().offline_ms(s.home().now_ms()) / 1000);
  return b;
}

bool backlog_census::step() {
  using operate::receiver_backlog;
  constexpr size_t sessions_max = 1024;
  using ranking = std::vector<std::pair<uint64_t, session*>>;
  ranking longest, at_risk;
  const auto examine = [&](session* s) {
    const receiver_backlog b = measure(*s);
    if (b.length.exceeds(receiver_backlog::length_min)) longest.emplace_back(b.weight(), s);
    if (!b.is_at_risk()) return operate::queues_at_risk{};
    at_risk.emplace_back(b.length.messages, s);
    return operate::queues_at_risk{1, b.length.messages};
  };
  auto next = sessions_.upper_bound(last_);
  for (size_t n = 0; n < sessions_max && next != sessions_.end(); ++n, ++next) {
    last_ = next->first;
    this_round_.add(examine(last_));
    std::erase(leaders_, last_);
  }
  for (session* s : std::exchange(leaders_, {}))
    if (sessions_.contains(s)) examine(s);
  const bool is_complete = next == sessions_.end();
  if (is_complete) {
    last_round_ = std::exchange(this_round_, {});
    last_ = nullptr;
  }

  for (ranking* r : {&longest, &at_risk}) {
    std::ranges::sort(*r, std::greater());
    r->resize(std::min(r->size(), receiver_backlog::listed_max));
    for (const auto& [rank, s] : *r)
      if (std::ranges::count(leaders_, s) == 0) leaders_.push_back(s);
  }
  others_ = last_round_;
  for (session* s : leaders_)
    if (const receiver_backlog b = measure(*s); b.is_at_risk() && others_.queues > 0)
      others_ = {others_.queues - 1,
                 others_.messages - std::min(others_.messages, b.length.messages)};
  return is_complete;
}

}  // namespace dunlin
