#include "broker/core/long_queue.hpp"

#include <array>
#include <cstring>
#include <string>

#include "broker/core/sweep_step.hpp"

namespace dunlin::core {
namespace {

bool has_expired(const long_queue::stored& s, int64_t time_of_day_ms) {
  return s.expires_s != 0 && s.expires_s * 1000ll <= time_of_day_ms;
}

constexpr uint32_t whole_answer = 1u << 31;  // more messages than any answer of the store has

size_t messages_in(const long_queue::stored& s) { return messages_of(s.number); }
size_t messages_in(const delivery&) { return 1; }

// Returns the positions of the erased elements, counted from `first`.
template <class T, class F>
std::vector<long_queue::range> erase_from_ring(ring<T>& all, size_t first, const F& goes) {
  std::vector<long_queue::range> erased;
  for (size_t n = all.size(); n > 0; --n) {
    T one = std::move(all.front());
    all.pop_front();
    const long_queue::range place{first, messages_in(one)};
    first += place.messages;
    goes(one) ? erased.push_back(place) : all.push_back(std::move(one));
  }
  return erased;
}

}  // namespace

uint32_t expiry_s(const mqtt::message& m, int64_t clock_ms) {
  if (m.expires_ms() == mqtt::message::never) return 0;
  const int64_t s = (static_cast<int64_t>(m.expires_ms()) + clock_ms) / 1000 + 1;
  return static_cast<uint32_t>(std::min<int64_t>(s, UINT32_MAX));
}

// Entries with the same details mostly use the same text.
void long_queue::stored::set_share(uint32_t share) {
  if (share == 0) return;
  thread_local std::array<shared_text, 16> texts;
  shared_text& last = texts[share / 2 % texts.size()];
  std::string text(reinterpret_cast<const char*>(&share), sizeof share);
  text += details.view();
  if (last.view() != text) last = shared_text(text);
  details = last;
  is_shared = 1;
}

uint32_t long_queue::stored::share() const {
  uint32_t share = 0;
  if (is_shared) std::memcpy(&share, details.view().data(), sizeof share);
  return share;
}

std::string_view long_queue::stored::subscription_ids() const {
  return details.view().substr(is_shared ? sizeof(uint32_t) : 0);
}

delivery long_queue::stored::to_delivery(mqtt::message_ptr msg) const {
  return {.msg = std::move(msg),
          .subscription_ids = is_shared ? shared_text(subscription_ids()) : details,
          .qos = static_cast<uint8_t>(qos),
          .retain = retain != 0,
          .stored = true,
          .share = share()};
}

void long_queue::count(const stored& s) {
  stored_messages_ += messages_in(s);
  stored_bytes_ += s.bytes;
  if (s.is_shared) add_shared(s.share(), {messages_in(s), s.bytes});
}

void long_queue::add(stored&& s) {
  if (is_in_log(s.number)) {
    highest_ = std::max(highest_, s.number);
  } else {
    highest_in_front_ = std::max(highest_in_front_, highest_);
    has_had_pages_ = true;
  }
  count(s);
  stored_.push_back(std::move(s));
}

long_queue::name long_queue::forget(const stored& s) {
  if (is_page(s.number) && page_of(s.number) == shortened_page_) shortened_page_ = 0;
  stored_messages_ -= messages_in(s);
  stored_bytes_ -= s.bytes;
  if (s.is_shared) forget_shared(s.share(), {messages_in(s), s.bytes});
  return {s.number, s.share()};
}

void long_queue::forget(const delivery& d) {
  recent_bytes_ -= d.msg->footprint();
  if (d.share) forget_shared(d.share, {1, d.msg->footprint()});
}

static auto find_share(auto& all, uint32_t share) {
  return std::ranges::lower_bound(all, share, {}, &std::pair<uint32_t, amount>::first);
}

void long_queue::add_shared(uint32_t share, const amount& a) {
  auto at = find_share(shared_, share);
  if (at == shared_.end() || at->first != share) at = shared_.emplace(at, share, amount{});
  at->second += a;
}

void long_queue::forget_shared(uint32_t share, const amount& a) {
  const auto at = find_share(shared_, share);
  at->second = at->second - a;
  if (at->second.messages == 0) shared_.erase(at);
}

amount long_queue::of_share(uint32_t share) const {
  const auto at = find_share(shared_, share);
  return at == shared_.end() || at->first != share ? amount{} : at->second;
}

std::vector<uint32_t> long_queue::shares() const {
  std::vector<uint32_t> all;
  all.reserve(shared_.size());
  for (const auto& [share, sum] : shared_) all.push_back(share);
  return all;
}

std::vector<mqtt::message_ptr> long_queue::to_let_go(size_t least) {
  std::vector<mqtt::message_ptr> all;
  if (numbers_due_ || recent_.size() < least) return all;
  numbers_due_ = true;
  bound_due_ = std::exchange(has_unknown_in_front_, false);
  taken_ = 0;
  all.reserve(recent_.size());
  for (size_t i = 0; i < recent_.size(); ++i) all.push_back(recent_[i].msg);
  return all;
}

size_t long_queue::let_go(const std::vector<uint64_t>& numbers, int64_t clock_ms,
                          uint64_t next_number) {
  numbers_due_ = false;
  if (std::exchange(bound_due_, false)) {
    has_unknown_in_front_ |= next_number == 0;
    highest_in_front_ = std::max(highest_in_front_, next_number - (next_number > 0));
  }
  size_t refused = 0;
  for (size_t i = taken_; i < numbers.size(); ++i) {
    delivery d = std::move(recent_.front());
    recent_.pop_front();
    forget(d);
    if (numbers[i] == 0) {
      ++refused;
      continue;
    }
    stored s{.number = numbers[i],
             .details = std::move(d.subscription_ids),
             .expires_s = expiry_s(*d.msg, clock_ms),
             .bytes = static_cast<uint32_t>(d.msg->footprint()),
             .qos = d.qos,
             .retain = d.retain};
    s.set_share(d.share);
    add(std::move(s));
  }
  return refused;
}

std::vector<long_queue::name> long_queue::drop_expired(int64_t time_of_day_ms) {
  std::vector<name> names;
  while (!stored_.empty() && has_expired(stored_.front(), time_of_day_ms))
    names.push_back(drop_first());
  return names;
}

long_queue::name long_queue::drop_oldest(size_t most) {
  if (stored_.empty()) return {};
  stored& first = stored_.front();
  const size_t messages = messages_in(first);
  if (messages <= most) return drop_first();
  forget(first);
  shortened_page_ = page_of(first.number);
  first.number = page_name(shortened_page_, messages - 1);
  first.bytes = static_cast<uint32_t>(first.bytes - first.bytes / messages);
  count(first);
  return {page_name(shortened_page_, 0), first.share()};
}

long_queue::name long_queue::drop_first() {
  const name oldest = forget(stored_.front());
  stored_.pop_front();
  if (messages_due_) ++dropped_;
  return oldest;
}

uint64_t long_queue::stored::expires_ms(int64_t clock_ms) const {
  if (expires_s == 0) return mqtt::message::never;
  return static_cast<uint64_t>(std::max<int64_t>(expires_s * 1000ll - clock_ms, 0));
}

// The store's answers refer to places, so a part that awaits one stays as it is.
long_queue::swept long_queue::sweep(sweep_step& step, int64_t clock_ms) {
  swept gone;
  const auto of_stored = [clock_ms](const stored& s) { return s.expires_ms(clock_ms); };
  const auto of_recent = [](const delivery& d) { return d.msg->expires_ms(); };
  if (messages_due_ || numbers_due_) step.postpone();
  std::vector<size_t> positions;  // if they differ from the places in the ring
  if (!messages_due_ && stored_messages_ > stored_.size())
    for (size_t i = 0, at = 0; i < stored_.size(); at += messages_in(stored_[i++]))
      positions.push_back(at);
  if (!messages_due_)
    step.sweep(stored_, of_stored, [&](const stored& s, size_t place) {
      gone.names.push_back(forget(s));
      gone.places.push_back({positions.empty() ? place : positions[place], messages_in(s)});
    });
  if (!numbers_due_)
    step.sweep(recent_, of_recent, [&](delivery& d, size_t place) {
      forget(d);
      gone.recent.push_back(std::move(d));
      gone.places.push_back({stored_messages_ + place});
    });
  return gone;
}

amount long_queue::expired(uint64_t now_ms, int64_t clock_ms) const {
  amount a;
  for (size_t i = 0; i < stored_.size(); ++i) {
    if (!has_expired(stored_[i], static_cast<int64_t>(now_ms) + clock_ms)) return a;
    a += {messages_in(stored_[i]), stored_[i].bytes};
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
    if (is_page(stored_[i].number)) break;
    numbers.push_back(stored_[i].number);
    bytes += stored_[i].bytes;
  }
  messages_due_ = !numbers.empty();
  asked_ = static_cast<uint32_t>(numbers.size());
  return numbers;
}

std::vector<delivery> long_queue::take_read(std::vector<mqtt::message_ptr> found,
                                            std::vector<name>& lost) {
  messages_due_ = false;
  std::vector<delivery> all;
  all.reserve(found.size());
  for (size_t i = std::exchange(dropped_, 0); i < found.size(); ++i) {
    mqtt::message_ptr& m = found[i];
    const name n = forget(stored_.front());
    if (is_in_log(n.number)) highest_in_front_ = std::max(highest_in_front_, n.number);
    m ? all.push_back(stored_.front().to_delivery(std::move(m))) : lost.push_back(n);
    stored_.pop_front();
  }
  return all;
}

std::vector<delivery> long_queue::take_recent(size_t most) {
  std::vector<delivery> all;
  if (!stored_.empty()) return all;
  for (; all.size() < most && !recent_.empty(); recent_.pop_front()) {
    forget(recent_.front());
    all.push_back(std::move(recent_.front()));
    ++taken_;
    has_unknown_in_front_ = true;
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
    numbers.push_back(stored_[i].number);
    if (is_page(numbers.back())) break;
    first.push_back({.qos = static_cast<uint8_t>(stored_[i].qos)});
    to_read += stored_[i].bytes;
  }
  return first;
}

std::vector<std::vector<uint64_t>> long_queue::reads(size_t most, size_t messages) const {
  std::vector<std::vector<uint64_t>> all;
  uint64_t bytes = 0;
  for (size_t i = 0, at = 0; i < stored_.size() && at < messages; at += messages_in(stored_[i++])) {
    if (is_page(stored_[i].number)) continue;
    if (all.empty() || all.back().size() >= most || bytes >= read_bytes) {
      all.emplace_back();
      bytes = 0;
    }
    all.back().push_back(stored_[i].number);
    bytes += stored_[i].bytes;
  }
  return all;
}

std::vector<long_queue::range> long_queue::erase_stored_if(const std::function<bool(name)>& f) {
  if (messages_due_) dropped_ = whole_answer;
  return erase_from_ring(stored_, 0, [&](const stored& s) {
    const bool goes = f({s.number, s.share()});
    if (goes) forget(s);
    return goes;
  });
}

std::vector<long_queue::range> long_queue::erase_recent_if(
    const std::function<bool(const delivery&)>& f) {
  if (numbers_due_) taken_ = whole_answer;
  return erase_from_ring(recent_, stored_messages_, [&](const delivery& d) {
    const bool goes = f(d);
    if (goes) forget(d);
    return goes;
  });
}

std::vector<long_queue::range> long_queue::move_share(uint32_t share, long_queue& to) {
  const size_t on_disk = stored_messages_;
  const auto moves = [&]<class T>(T& one, uint32_t its_share) {
    if (its_share != share) return false;
    forget(one);
    to.add(std::move(one));
    return true;
  };
  if (messages_due_) dropped_ = whole_answer;
  if (numbers_due_) taken_ = whole_answer;
  auto all = erase_from_ring(stored_, 0, [&](stored& s) { return moves(s, s.share()); });
  for (const range at :
       erase_from_ring(recent_, on_disk, [&](delivery& d) { return moves(d, d.share); }))
    all.push_back(at);
  return all;
}

}  // namespace dunlin::core
