#include "broker/modes/postgresql/client/lease.hpp"

#include <algorithm>

namespace dunlin::postgresql {

void lease::confirmed(int32_t self, uint64_t sent_ms, uint64_t now_ms,
                      const std::vector<node_row>& nodes) {
  deadline_ms_ = sent_ms + times_.lease_ms;
  // A database that has stalled this beat has stalled the others' too: that is not their silence.
  const uint64_t watched_ms = std::min(now_ms - observed_ms_, 2 * times_.beat_ms());
  observed_ms_ = now_ms;
  std::map<int32_t, observation> present;
  for (const node_row& n : nodes) {
    if (n.id == self || n.expelled) continue;
    const auto before = others_.find(n.id);
    const bool silent = before != others_.end() && before->second.beat == n.beat;
    present[n.id] = {n.beat, silent ? before->second.silent_ms + watched_ms : 0, n.times};
  }
  others_ = std::move(present);
}

std::vector<lease::silent_node> lease::to_expel(const std::set<int32_t>& reachable) const {
  std::vector<silent_node> silent;
  for (const auto& [id, seen] : others_)
    if (seen.silent_ms >= (reachable.contains(id) ? seen.times.expel_reachable_after_ms()
                                                  : seen.times.expel_after_ms()))
      silent.push_back({id, seen.beat});
  return silent;
}

uint64_t lease::next_expulsion_ms() const {
  uint64_t next_ms = UINT64_MAX;
  for (const auto& [id, seen] : others_)
    if (seen.silent_ms < seen.times.expel_after_ms())
      next_ms = std::min(next_ms, observed_ms_ + seen.times.expel_after_ms() - seen.silent_ms);
  return next_ms;
}

}  // namespace dunlin::postgresql
