#include "broker/operate/share_drops.hpp"

namespace dunlin::operate {

void share_drops::open(uint32_t share) {
  const std::lock_guard lock(mutex_);
  ++by_share_[share].shards;
}

void share_drops::close(uint32_t share) {
  const std::lock_guard lock(mutex_);
  if (const auto it = by_share_.find(share); it != by_share_.end() && --it->second.shards == 0)
    by_share_.erase(it);
}

void share_drops::add(uint32_t share, uint64_t messages) {
  const std::lock_guard lock(mutex_);
  if (const auto it = by_share_.find(share); it != by_share_.end()) it->second.messages += messages;
}

uint64_t share_drops::of(uint32_t share) const {
  const std::lock_guard lock(mutex_);
  const auto it = by_share_.find(share);
  return it == by_share_.end() ? 0 : it->second.messages;
}

}  // namespace dunlin::operate
