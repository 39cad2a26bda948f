// The order in which a stage serves waiting CONNECTs. Pure.
//
// Normally it is first in, first out. In a standing queue the oldest client is about to give up, so
// work on it would be wasted. The newest then goes first, and the oldest gets every tenth start.
//
//   queue.push(job, now_ms, hash_of_client_id);
//   if (auto next = queue.pop(now_ms, has_left)) has_left(*next) ? discard(*next) : start(*next);
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace dunlin::net {

template <class T>
class connect_queue {
 public:
  static constexpr uint64_t stands_after_ms = 1000;
  using place = std::pair<uint64_t, uint64_t>;  // when it came, and a serial number

  // Entries with the same `client`, other than 0, keep their order.
  place push(T value, uint64_t since_ms, uint64_t client = 0) {
    const place at{since_ms, ++pushed_};
    entries_.emplace_hint(entries_.end(), at, entry{std::move(value), client});
    if (client != 0) by_client_.emplace(client, at);
    return at;
  }

  // Also returns the entries whose clients have left. Those do not count as starts.
  template <class HasLeft>
  std::optional<T> pop(uint64_t now_ms, const HasLeft& has_left) {
    constexpr uint64_t oldest_every = 10;
    if (entries_.empty()) return std::nullopt;
    auto next = entries_.begin();
    if (!stands(now_ms) || has_left(next->second.value)) return erase(next->first);
    if (starts_ % oldest_every != oldest_every - 1) next = std::prev(entries_.end());
    if (const uint64_t client = next->second.client)
      next = entries_.find(by_client_.lower_bound({client, place{}})->second);
    if (!has_left(next->second.value)) ++starts_;
    return erase(next->first);
  }
  // The oldest entry, if it came before that time.
  std::optional<T> pop_before(uint64_t time_ms) {
    if (entries_.empty() || entries_.begin()->first.first >= time_ms) return std::nullopt;
    return erase(entries_.begin()->first);
  }
  std::optional<T> erase(place at) {
    auto found = entries_.extract(at);
    if (!found) return std::nullopt;
    by_client_.erase({found.mapped().client, at});
    return std::move(found.mapped().value);
  }

  template <class F>
  void for_each(const F& f) const {
    for (const auto& [at, e] : entries_) f(e.value);
  }
  bool stands(uint64_t now_ms) const {
    return !entries_.empty() && now_ms >= entries_.begin()->first.first + stands_after_ms;
  }
  const T& oldest() const { return entries_.begin()->second.value; }
  bool empty() const { return entries_.empty(); }
  size_t size() const { return entries_.size(); }

 private:
  struct entry {
    T value;
    uint64_t client;
  };

  std::map<place, entry> entries_;
  std::set<std::pair<uint64_t, place>> by_client_;
  uint64_t pushed_ = 0, starts_ = 0;
};

}  // namespace dunlin::net
