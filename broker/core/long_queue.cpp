#include "broker/core/long_queue.hpp"

namespace dunlin::core {
namespace {

bool has_expired(const long_queue::stored& s, int64_t time_of_day_ms) {
  return s.expires_s != 0 && s.expires_s * 1000ll <= time_of_day_ms;
}

}  // namespace

uint32_t expiry_s(const mqtt::message& m, int64_t clock_ms) {
  if (m.expires_ms() == mqtt::message::never) return 0;
  return static_cast<uint32_t>((static_cast<int64_t>(m.expires_ms()) + clock_ms) / 1000) + 1;
}

std::vector<mqtt::message_ptr> long_queue::to_let_go(size_t least) {
  std::vector<mqtt::message_ptr> all;
  if (numbers_due_ || recent_.size() < least) return all;
  numbers_due_ = true;
  taken_ = 0;
  all.reserve(recent_.size());
  for (size_t i = 0; i < recent_.size(); ++i) all.push_back(recent_[i].msg);
  return all;
}

size_t long_queue::let_go(const std::vector<uint64_t>& numbers, int64_t clock_ms) {
  numbers_due_ = false;
  size_t refused = 0;
  for (size_t i = taken_; i < numbers.size(); ++i) {
    delivery d = std::move(recent_.front());
    recent_.pop_front();
    const auto bytes = static_cast<uint32_t>(d.msg->footprint());
    recent_bytes_ -= bytes;
    if (numbers[i])
      add(stored{.number = numbers[i],
                 .subscription_ids = std::move(d.subscription_ids),
                 .expires_s = expiry_s(*d.msg, clock_ms),
                 .bytes = bytes,
                 .qos = d.qos,
                 .retain = d.retain});
    else
      ++refused;
  }
  return refused;
}

std::vector<uint64_t> long_queue::drop_expired(int64_t time_of_day_ms) {
  std::vector<uint64_t> numbers;
  while (!stored_.empty() && has_expired(stored_.front(), time_of_day_ms))
    numbers.push_back(drop_oldest());
  return numbers;
}

uint64_t long_queue::drop_oldest() {
  if (stored_.empty()) return 0;
  const uint64_t number = stored_.front().number;
  stored_bytes_ -= stored_.front().bytes;
  stored_.pop_front();
  if (messages_due_) ++dropped_;
  return number;
}

long_queue::amount long_queue::expired(uint64_t now_ms, int64_t clock_ms) const {
  amount a;
  for (size_t i = 0; i < stored_.size(); ++i, ++a.messages) {
    if (!has_expired(stored_[i], static_cast<int64_t>(now_ms) + clock_ms)) return a;
    a.bytes += stored_[i].bytes;
  }
  for (size_t i = 0; i < recent_.size() && recent_[i].msg->expired(now_ms); ++i, ++a.messages)
    a.bytes += recent_[i].msg->footprint();
  return a;
}

std::vector<uint64_t> long_queue::to_read(size_t most) {
  std::vector<uint64_t> numbers;
  if (messages_due_) return numbers;
  uint64_t bytes = 0;
  for (size_t i = 0; i < std::min(most, stored_.size()) && bytes < read_bytes; ++i) {
    numbers.push_back(stored_[i].number);
    bytes += stored_[i].bytes;
  }
  messages_due_ = !numbers.empty();
  return numbers;
}

std::vector<delivery> long_queue::take_read(std::vector<mqtt::message_ptr> found,
                                            std::vector<uint64_t>& lost) {
  messages_due_ = false;
  std::vector<delivery> all;
  all.reserve(found.size());
  for (size_t i = std::exchange(dropped_, 0); i < found.size(); ++i) {
    mqtt::message_ptr& m = found[i];
    stored& s = stored_.front();
    stored_bytes_ -= s.bytes;
    if (m)
      all.push_back({.msg = std::move(m),
                     .subscription_ids = std::move(s.subscription_ids),
                     .qos = static_cast<uint8_t>(s.qos),
                     .retain = s.retain != 0,
                     .stored = true});
    else
      lost.push_back(s.number);
    stored_.pop_front();
  }
  return all;
}

std::vector<delivery> long_queue::take_recent(size_t most) {
  std::vector<delivery> all;
  if (!stored_.empty()) return all;
  for (; all.size() < most && !recent_.empty(); recent_.pop_front()) {
    recent_bytes_ -= recent_.front().msg->footprint();
    all.push_back(std::move(recent_.front()));
    ++taken_;
  }
  return all;
}

std::vector<delivery> long_queue::peek(size_t most, uint64_t bytes_max,
                                       std::vector<uint64_t>& numbers) const {
  std::vector<delivery> first;
  uint64_t to_read = 0;
  for (size_t i = 0; i < std::min(most, size()) && to_read < bytes_max; ++i) {
    if (i >= stored_.size()) {
      first.push_back(recent_[i - stored_.size()]);
      continue;
    }
    first.push_back({.qos = static_cast<uint8_t>(stored_[i].qos)});
    numbers.push_back(stored_[i].number);
    to_read += stored_[i].bytes;
  }
  return first;
}

}  // namespace dunlin::core
