#include "rules/outbound/postponed_writes.hpp"

#include <algorithm>
#include <cmath>

#include "base/batch_pacer.hpp"

namespace dunlin::rules {

// The averages span as many intervals as the pacer has tokens.
void postponed_writes::note_store(uint32_t messages, bool overlaps, time_point now) {
  if (interval_ == duration::zero()) return;
  if (overlaps) overlapped_at_ = now;
  constexpr double intervals = batch_pacer::tokens_max;
  const double kept = std::exp((stored_at_ - now) / (interval_ * intervals));
  stored_at_ = now;
  stores_ = stores_ * kept + 1 / intervals;
  messages_ = messages_ * kept + messages / intervals;
}

// The estimate falls at once and rises slowly. While it is too low, writes go on and correct it.
void postponed_writes::note_commit(duration took) {
  commit_ = std::min(took, commit_ + (took - commit_) / 4);
}

void postponed_writes::note_confirmation(duration took) {
  confirmation_ = confirmation_ ? *confirmation_ + (took - *confirmation_) / 4 : took;
}

// On average. The pacer lets pass one store in each interval, stores that await each other, and
// every full batch.
postponed_writes::duration postponed_writes::paced_wait() const {
  if (stores_ <= 1 || stored_at_ - overlapped_at_ > std::chrono::seconds(1)) return {};
  const double until_full = std::min(1.0, batch_pacer::full_messages / messages_);
  return std::chrono::duration_cast<duration>(interval_ * until_full / 2);
}

std::optional<postponed_writes::time_point> postponed_writes::try_postpone(const forecast& f,
                                                                           time_point now) {
  // A response that is a little late is still cheaper than a commit.
  constexpr duration hold_min = std::chrono::milliseconds(20);
  if (!confirmation_) return std::nullopt;
  const duration until_committed = commit_ + (f.is_quiet ? duration::zero() : paced_wait());
  const duration until_confirmed = f.until_sent + *confirmation_ * (f.follows_request ? 2 : 1);
  const duration hold = std::max(until_committed, hold_min);
  if (until_confirmed >= until_committed || f.oldest >= hold) return std::nullopt;
  // A postponed write measures nothing, so an estimate that is too high has to fall by itself.
  commit_ -= commit_ / 256;
  return now + hold;
}

void postponed_writes::begin_writing() {
  if (!held_.empty()) writing_end_ = held_.back().sequence + 1;
  held_.clear();
}

void postponed_writes::end_before(uint64_t sequence) {
  while (!held_.empty() && held_.front().sequence < sequence) held_.pop_front();
  if (sequence >= writing_end_) writing_end_ = 0;
}

}  // namespace dunlin::rules
