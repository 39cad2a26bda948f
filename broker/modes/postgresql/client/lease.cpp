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
    const bool is_known = before != others_.end();
    observation seen{.beat = n.beat, .times = n.times, .has_beaten = is_known};
    if (is_known && before->second.beat == n.beat) {
      seen.silent_ms = before->second.silent_ms + watched_ms;
      seen.has_beaten = before->second.has_beaten;
      seen.has_ended = before->second.has_ended && !n.fenced;
    }
    present[n.id] = seen;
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

void lease::note_ended(int32_t id) {
  const auto found = others_.find(id);
  if (found != others_.end() && found->second.has_beaten) found->second.has_ended = true;
}

std::vector<int32_t> lease::to_fence() const {
  std::vector<int32_t> ended;
  for (const auto& [id, seen] : others_)
    if (seen.has_ended) ended.push_back(id);
  return ended;
}

}  // namespace dunlin::postgresql
