// Which signed requests the node has seen, so that nobody can send one a second time. Pure.
//
//   nonces seen;
//   if (seen.take("LTAI5t", nonce, now_ms) == nonces::used) ...
//
// It forgets a nonce after 30 minutes: a request is valid for 15 minutes before and after its
// date. Each node has its own.
#pragma once

#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>

namespace dunlin::product {

class nonces {
 public:
  enum answer : uint8_t { fresh, used, full };
  explicit nonces(size_t most = 2'000'000) : most_(most) {}

  answer take(const std::string& key, const std::string& nonce, int64_t now_ms) {
    for (; !by_age_.empty() && wait_ms(now_ms) <= 0; by_age_.pop_front())
      seen_.erase(by_age_.front().second);
    const uint64_t hash = std::hash<std::string>()(key + '\n' + nonce);
    if (seen_.contains(hash)) return used;
    if (seen_.size() >= most_) return full;
    seen_.insert(hash);
    by_age_.emplace_back(now_ms, hash);
    return fresh;
  }
  // When the oldest one goes.
  int64_t wait_ms(int64_t now_ms) const {
    return by_age_.empty() ? 0 : by_age_.front().first + keep_ms + 1 - now_ms;
  }

 private:
  static constexpr int64_t keep_ms = 30LL * 60 * 1000;
  const size_t most_;
  absl::flat_hash_set<uint64_t> seen_;
  std::deque<std::pair<int64_t, uint64_t>> by_age_;  // when each of them came
};

}  // namespace dunlin::product
