#include "rules/outbound/backlog.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::rules {

backlog::backlog(limits l, const spool_state& state)
    : limits_(l),
      read_next_{state.first_sequence, state.next_message - state.messages},
      written_next_{state.next_sequence, state.next_message},
      oldest_on_disk_ms_(state.oldest_ms),
      messages_(state.messages),
      bytes_(state.bytes) {}

backlog::entry& backlog::add(spool_entry e, tickets waiting) {
  read_next_ = {e.sequence + 1, e.first_message + e.count};
  const auto bytes = e.records->size();
  window_bytes_ += bytes;
  return window_.emplace_back(
      entry{first_slot_ + window_.size(), std::move(e), std::move(waiting), bytes});
}

backlog::entry* backlog::add_written(spool_entry e, tickets waiting) {
  const bool direct = !on_disk_only() && !reading_ && window_bytes_ < limits_.bytes_max &&
                      window_.size() < limits_.entries_max;
  if (!on_disk_only()) {
    read_next_ = {e.sequence, e.first_message};
    oldest_on_disk_ms_ = e.stored_ms;
  }
  written_next_ = {e.sequence + 1, e.first_message + e.count};
  messages_ += e.count;
  bytes_ += e.records->size();
  if (direct) return &add(std::move(e), std::move(waiting));
  if (!waiting.empty()) waiting_on_disk_.emplace(e.sequence, std::move(waiting));
  return nullptr;
}

std::optional<backlog::range> backlog::start_read(time_point now) {
  if (reading_ || !on_disk_only() || !has_room() || (read_failed_ && now < read_retry_)) {
    return std::nullopt;
  }
  reading_ = true;
  reading_to_message_ = written_next_.message;
  return range{read_next_.entry, written_next_.entry, limits_.bytes_max - window_bytes_};
}

void backlog::pass_missing(position to) {
  for (; read_next_.entry < to.entry; ++read_next_.entry) {
    if (auto node = waiting_on_disk_.extract(read_next_.entry))
      damage_.waiting.insert(damage_.waiting.end(), node.mapped().begin(), node.mapped().end());
  }
  if (to.message <= read_next_.message) return;
  const uint64_t missing = to.message - read_next_.message;
  damage_.messages += missing;
  messages_ -= std::min(messages_, missing);
  read_next_.message = to.message;
}

backlog::entry& backlog::add_read(spool_entry e) {
  pass_missing({e.sequence, e.first_message});
  tickets waiting;
  if (auto node = waiting_on_disk_.extract(e.sequence)) waiting = std::move(node.mapped());
  oldest_on_disk_ms_ = e.stored_ms;
  return add(std::move(e), std::move(waiting));
}

void backlog::end_read(uint64_t to, bool found_nothing) {
  reading_ = read_failed_ = false;
  if (found_nothing) pass_missing({to, reading_to_message_});
}

void backlog::fail_read(time_point retry_at) {
  reading_ = false;
  read_failed_ = true;
  read_retry_ = retry_at;
}

backlog::tickets backlog::finish(const message_ref& m) {
  auto& e = at(m);
  if (messages_ > 0) --messages_;
  if (--e.unfinished > 0) return {};
  window_bytes_ -= e.bytes;
  e.stored.records.reset();
  return std::exchange(e.waiting, {});
}

backlog::tickets backlog::take_waiting(uint64_t sequence) {
  if (auto node = waiting_on_disk_.extract(sequence)) return std::move(node.mapped());
  const auto e = std::ranges::lower_bound(window_, sequence, {},
                                          [](const entry& i) { return i.stored.sequence; });
  if (e == window_.end() || e->stored.sequence != sequence) return {};
  return std::exchange(e->waiting, {});
}

std::optional<backlog::removal> backlog::remove_finished() {
  std::optional<removal> removed;
  while (!window_.empty() && window_.front().unfinished == 0) {
    const auto& e = window_.front();
    removed = {e.stored.sequence + 1, e.stored.first_message + e.stored.count};
    bytes_ -= std::min<uint64_t>(bytes_, e.bytes);
    window_.pop_front();
    ++first_slot_;
  }
  // The size of a backlog is an estimate when appends in it have failed; that of an empty one is
  // not.
  if (window_.empty() && !on_disk_only() && !reading_) messages_ = bytes_ = 0;
  return removed;
}

std::string_view backlog::records_from(const message_ref& m) const {
  return std::string_view(*at(m).stored.records).substr(m.offset);
}

size_t backlog::read_message(const message_ref& m, device_message& out) const {
  auto left = records_from(m);
  const auto before = left.size();
  return next_record(left, out) == record_walk::record ? before - left.size() : 0;
}

uint64_t backlog::number_of(const message_ref& m) const {
  return at(m).stored.first_message + m.index;
}

int64_t backlog::oldest_ms() const {
  if (!window_.empty()) return window_.front().stored.stored_ms;
  return on_disk_only() ? oldest_on_disk_ms_ : 0;
}

backlog::time_point backlog::due() const {
  return read_failed_ && on_disk_only() ? read_retry_ : time_point::max();
}

}  // namespace dunlin::rules
