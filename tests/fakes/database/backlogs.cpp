// 99_d_backlogs.sql. The count of messages is exact here, and there are no spools and no old nodes.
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
  core::store_space space{
      .limit = {core::unlimited.messages, l.space_max},
      .is_for_declared_group = subscriptions_.contains({s.id, inbox::declaring_member.id})};
  for (const auto& [id, other] : sessions_) space.used.bytes += space_of(other.length());
  if (space.takes({0, space_of(s.length())})) s.base = s.length();
}

}  // namespace dunlin::fakes
