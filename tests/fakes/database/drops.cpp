// drops.sql, and the room of queues in inboxes.sql
#include <algorithm>
#include <utility>

#include "tests/fakes/database/tables.hpp"

namespace dunlin::fakes {

tables::queue_room tables::room_of_queues(const inbox::queue_limits& l) const {
  if (l.total_bytes_max == 0) return {};
  uint64_t used = 0;
  for (const auto& [id, s] : sessions_) used += s.bytes;
  for (const auto& [id, m] : delayed_) used += m.message.size();
  const auto share_of = [&](uint64_t most) {
    return (most - std::min(most, used + l.incoming_bytes)) / 4;
  };
  return {.connected = share_of(l.total_bytes_max),
          .offline = share_of(l.total_bytes_max - l.total_bytes_max / 16),
          .is_tight = used >= l.total_bytes_max / 2};
}

bool tables::is_read(const session& s) const {
  if (!s.is_group) return s.node != 0;
  return std::ranges::any_of(subscriptions_, [&](const auto& i) {
    const auto member = sessions_.find(i.first.second);
    return i.first.first == s.id && member != sessions_.end() && member->second.node != 0;
  });
}

void tables::note_session_end(const session& s) {
  uint64_t lost = 0;
  for (const auto& [last, c] : chunks_of(s.queue))
    lost += std::min<uint64_t>(c.count, last - s.at.acked);
  if (lost == 0 && (!s.stored || s.is_group)) return;
  std::string name = s.client_id;
  if (s.is_group)
    for (const auto& [place, b] : subscriptions_)
      if (b.queue == s.queue) name = b.filter;
  const char* reason = s.is_group                                       ? "no_members"
                       : s.expires.value_or(inbox::never_ms) <= now_ms_ ? "expired"
                       : s.deleted_queue == s.queue                     ? "deleted"
                                                                        : "clean_start";
  ended_.try_emplace(s.queue,
                     inbox::ended_session{name, reason, lost, now_ms_, s.overflowed, s.expired});
}

void tables::note_deletion(const key& id) {
  if (const auto s = sessions_.find(id); s != sessions_.end() && s->second.stored)
    s->second.deleted_queue = s->second.queue;
}

inbox::settled_drops tables::sweep_drops() {
  inbox::settled_drops result;
  for (auto& [id, s] : sessions_) {
    if (s.node != 0 || !s.stored) continue;
    std::vector<uint64_t> expired;
    for (const auto& [last, c] : chunks_of(s.queue))
      if (c.expires_ms <= now_ms_ && last - c.count >= std::max(s.at.sent, s.at.acked))
        expired.push_back(last);
    for (const uint64_t last : expired) {
      const uint32_t count = remove(s, last).count;
      s.expired.count += count;
      result.expired += count;
    }
    if (expired.empty() || s.at.sent > s.at.acked) continue;
    const chunks& left = chunks_of(s.queue);
    const uint64_t first =
        left.empty() ? s.at.next : left.begin()->first - left.begin()->second.count;
    s.at.acked = s.at.sent = std::max(s.at.acked, first);
  }
  for (auto& [queue, s] : std::exchange(ended_, {})) result.ended.push_back(std::move(s));
  return result;
}

}  // namespace dunlin::fakes
