// backlogs.sql and find_room_of_groups(). The count of messages is exact here, and there are
// no spools and no old nodes.
#include <algorithm>

#include "broker/core/queue_room.hpp"
#include "tests/fakes/database/tables.hpp"

namespace dunlin::fakes {
namespace {

uint64_t space_of(const core::amount& length) { return length.bytes + 128 * length.messages; }

}  // namespace

bool tables::has_receiver_that_keeps_up(const session& s) const {
  if (!s.is_group) return s.node != 0 && s.pace == s.claim;
  return std::ranges::any_of(subscriptions_, [&](const auto& i) {
    const auto member = sessions_.find(i.first.second);
    return i.first.first == s.id && member != sessions_.end() && member->second.node != 0 &&
           member->second.pace == member->second.claim;
  });
}

void tables::lower_base(session& s, const inbox::queue_limits& l) const {
  s.base = l.space_max == 0 ? core::amount{} : s.length() - s.growth();
}

void tables::raise_base(session& s, bool fits, const inbox::queue_limits& l) const {
  const core::amount step{l.messages_max / 16, std::min(l.bytes_max, room_.offline) / 16};
  if (l.space_max == 0 || (fits && (!s.growth().exceeds(step) || has_receiver_that_keeps_up(s))))
    return;
  if (space_for(s, l).takes({0, space_of(s.length())})) s.base = s.length();
}

core::store_space tables::space_for(const session& s, const inbox::queue_limits& l) const {
  core::store_space space{
      .limit = {core::unlimited.messages, l.space_max},
      .is_for_declared_group = subscriptions_.contains({s.id, inbox::declaring_member.id})};
  for (const auto& [id, other] : sessions_) space.used.bytes += space_of(other.length());
  return space;
}

std::vector<inbox::group_room> tables::find_room_of_groups(const std::vector<key>& ids,
                                                           const inbox::queue_limits& all) const {
  const queue_room rooms = room_of_queues(all);
  std::vector<inbox::group_room> found;
  for (size_t i = 0; i < ids.size(); ++i) {
    const auto at = sessions_.find(ids[i]);
    if (at == sessions_.end()) continue;
    const session& s = at->second;
    const inbox::queue_limits l = limits_of(s, all);
    const uint64_t share = has_receiver_that_keeps_up(s) ? rooms.connected : rooms.offline;
    core::amount room = core::amount{l.messages_max, std::min(l.bytes_max, share)} -
                        (l.space_max == 0 ? s.length() : s.growth());
    if (const uint64_t spare = space_for(s, l).room({}).bytes; spare > 0)
      room = {std::max(room.messages, spare / space_of({1, 0}) + 1), std::max(room.bytes, spare)};
    found.push_back({i, s.at.next - s.messages, s.length(), room});
  }
  return found;
}

}  // namespace dunlin::fakes
