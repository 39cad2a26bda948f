#include "broker/modes/postgresql/spool/write_queue.hpp"

#include <utility>

namespace dunlin::spool {

void write_queue::add(item i, bool may_hold) {
  source_state& s = sources_[i.source];
  // Answers keep their order.
  if (may_hold && s.unanswered == 0 && answered_bytes_ + i.bytes() <= answered_bytes_max) {
    std::exchange(i.answer, nullptr)(absl::OkStatus());
    ++s.answered;
    answered_bytes_ += i.bytes();
    return s.held.push_back(std::move(i));
  }
  queue_held(s, UINT64_MAX);
  ++s.unanswered;
  queue(s, std::move(i));
}

void write_queue::queue(source_state& s, item i) {
  if (i.entry.records) s.queued_end = i.entry.sequence + 1;
  queued_.push_back(std::move(i));
}

void write_queue::queue_held(source_state& s, uint64_t since_ms) {
  for (; !s.held.empty() && s.held.front().since_ms <= since_ms; s.held.pop_front())
    queue(s, std::move(s.held.front()));
}

void write_queue::queue_held(uint64_t since_ms) {
  for (auto& [source, s] : sources_) queue_held(s, since_ms);
}

void write_queue::forget(const item& i) {
  source_state& s = sources_.at(i.source);
  --(i.answer ? s.unanswered : s.answered);
  if (!i.answer) answered_bytes_ -= i.bytes();
}

void write_queue::remove(int64_t source, uint64_t before) {
  if (const auto own = sources_.find(source); own != sources_.end()) {
    source_state& s = own->second;
    for (; !s.held.empty() && s.held.front().entry.sequence < before; s.held.pop_front())
      forget(s.held.front());
    if (s.queued_end == 0) return;
    if (before >= s.queued_end) s.queued_end = 0;
    // The removal goes with the next call, so it would miss the entries of later ones.
    std::erase_if(queued_, [&](const item& i) {
      const bool is_sent = i.source == source && !i.answer && i.entry.sequence < before;
      if (is_sent) forget(i);
      return is_sent;
    });
  }
  removals_[source] = before;
}

bool write_queue::has_unwritten(int64_t source) const {
  const auto own = sources_.find(source);
  return own != sources_.end() && own->second.answered > 0;
}

bool write_queue::has_written(int64_t source) const {
  const auto own = sources_.find(source);
  return (own != sources_.end() && own->second.queued_end != 0) || removals_.contains(source) ||
         taken_removals_.contains(source);
}

write_queue::batch write_queue::take(size_t bytes_max) {
  taken_removals_ = std::exchange(removals_, {});
  batch b{{}, taken_removals_};
  for (size_t bytes = 0; !queued_.empty() && bytes < bytes_max; queued_.pop_front())
    bytes += b.items.emplace_back(std::move(queued_.front())).bytes();
  return b;
}

void write_queue::finish(const std::vector<item>& items) {
  for (const item& i : items) forget(i);
  taken_removals_.clear();
}

}  // namespace dunlin::spool
