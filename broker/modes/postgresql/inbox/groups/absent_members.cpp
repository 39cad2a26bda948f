#include "broker/modes/postgresql/inbox/groups/absent_members.hpp"

#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/groups/groups.hpp"

namespace dunlin::inbox {

void absent_members::tick() {
  const uint64_t now_ms = co_.home().now_ms();
  if (is_calling_ || now_ms < next_ms_) return;
  const topic_settings& topics = co_.node().in_force().topics;
  next_ms_ = now_ms + topics.shared_return_step_ms();
  std::vector<key> served;
  if (topics.shared_return_after_ms > 0 && co_.store().has_lease() && !co_.node().draining)
    served = co_.groups().lasting();
  if (served.empty()) return all_.clear();
  is_calling_ = true;
  co_.store().find_absent_members(
      std::move(served), co_.reply<std::vector<absent_member>>(
                             [this](const std::vector<absent_member>& found) { listed(found); }));
}

void absent_members::listed(const std::vector<absent_member>& found) {
  // No client can come back while the database is down, so a long gap counts only in part.
  constexpr uint64_t gap_max_ms = 2000;
  const uint64_t now_ms = co_.home().now_ms();
  const uint64_t passed_ms = std::min(now_ms - std::exchange(listed_ms_, now_ms), gap_max_ms);
  const uint64_t delay_ms = co_.node().in_force().topics.shared_return_after_ms;
  const auto former = std::exchange(all_, {});
  for (const absent_member& m : found) {
    const auto known = former.find(m);
    absence& a = all_[m];
    if (known == former.end()) continue;
    a = {known->second.waited_ms + passed_ms, known->second.delays};
    if (delay_ms == 0 || a.waited_ms < a.delays * delay_ms) continue;
    a.delays *= 2;
    due_.push_back(m);
  }
  return_next();
}

// One member in each call, which keeps the transaction short.
void absent_members::return_next() {
  is_calling_ = !due_.empty();
  if (due_.empty()) return;
  const absent_member m = due_.back();
  due_.pop_back();
  co_.store().return_held(m, co_.reply<int64_t>([this](int64_t returned) {
    if (returned > 0) co_.groups().wake_all_nodes();
    return_next();
  }));
}

}  // namespace dunlin::inbox
