// The tokens that somebody has revoked. Each is an item of the catalog until the token would have
// ended. Their keys are in memory, too, because reactors check tokens and may not read the disk.
//
//   revocations::of_this_node().set(revocations::key_of(token), true);  // the item is stored
//   if (revocations::of_this_node().has(token)) refuse();               // on any thread
#pragma once

#include <cstdint>
#include <set>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/tokens.hpp"

namespace dunlin::catalog {

class revocations {
 public:
  static constexpr std::string_view kind = "revoked/";
  static constexpr size_t tokens_max = 1'000'000;  // over: the API answers 429

  static revocations& of_this_node();
  // Keys have the order in which their tokens end.
  static std::string key_of(const access::token& t);

  void set(const std::string& key, bool revoked);
  bool has(const access::token& t) const;
  size_t size() const;
  // The keys of up to `most` tokens that have ended before this time.
  std::vector<std::string> ended_before(uint64_t time_s, size_t most) const;

 private:
  mutable std::shared_mutex mutex_;
  std::set<std::string> keys_;
};

}  // namespace dunlin::catalog
