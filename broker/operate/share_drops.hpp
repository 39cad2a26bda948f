// Counts the messages that each shared subscription has lost on this node, for as long as it
// exists here. A subscription is named by core::share_of(). Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>

namespace dunlin::operate {

class share_drops {
 public:
  // Each shard that has the subscription calls both.
  void open(uint32_t share);
  void close(uint32_t share);

  void add(uint32_t share, uint64_t messages);  // ignored unless it is open
  uint64_t of(uint32_t share) const;

 private:
  struct counts {
    uint32_t shards = 0;
    uint64_t messages = 0;
  };
  mutable std::mutex mutex_;
  std::map<uint32_t, counts> by_share_;
};

}  // namespace dunlin::operate
