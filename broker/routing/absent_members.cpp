#include "broker/routing/absent_members.hpp"

#include <algorithm>

namespace dunlin {

void absent_members::add(member_absent m) {
  if (!node_.disk || node_.clustered) return;
  const std::pair key(core::share_of(m.group.view(), m.filter.view()), m.status->queue.load());
  if (key.second == 0) return;  // the session has ended
  absence a{std::move(m)};
  if (has_taker(a.of)) a.since_ms = home_.now_ms();
  all_.insert_or_assign(key, std::move(a));
  look_later();
}

bool absent_members::has_taker(const member_absent& m) const {
  group* g = groups_.find(m.group, m.filter);
  if (g && g->queue && node_.in_force().topics.declares(m.group.view(), m.filter.view()))
    return std::ranges::any_of(g->of.members(), [](const group::member& i) {
      return i.readiness() != core::readiness::offline;
    });
  return g && std::ranges::any_of(g->of.members(), &group::member::stores_and_is_connected);
}

void absent_members::look() {
  const uint64_t now_ms = home_.now_ms(), delay_ms = node_.in_force().topics.shared_return_after_ms;
  uint32_t last_share = 0;
  bool can_return = false;
  for (auto i = all_.begin(); i != all_.end();) {
    const auto [share, queue] = i->first;
    auto& [m, since_ms] = i->second;
    if (std::exchange(last_share, share) != share) can_return = delay_ms > 0 && has_taker(m);
    since_ms = can_return ? std::optional(since_ms.value_or(now_ms)) : std::nullopt;
    const bool is_absent = !m.status->online.load() && m.status->queue.load() == queue;
    const bool is_due = is_absent && since_ms && now_ms >= *since_ms + delay_ms;
    if (is_due) caf::anon_send(m.who, return_unsent{m.filter, m.group, true});
    i = is_absent && !is_due ? std::next(i) : all_.erase(i);
  }
  look_later();
}

void absent_members::look_later() {
  if (all_.empty() || timer_.armed()) return;
  home_.timers().set(timer_, home_.now_ms() + node_.in_force().topics.shared_return_step_ms());
}

}  // namespace dunlin
