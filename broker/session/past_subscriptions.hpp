// The subscriptions that a session had before it began anew or ended. Shards may still send
// messages for them: other members get those of shared subscriptions, and nobody gets the rest.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class past_subscriptions {
 public:
  // Of the present subscriptions. It goes to the shards with each of them, and comes back with its
  // messages.
  uint16_t generation() const { return generation_; }
  // Whether the messages are for one of them.
  bool include(const deliver& d) const { return d.generation && d.generation != generation_; }

  // The session has left its shards. `due` of them have to answer before they send nothing more for
  // `shared`, the shared subscriptions that it had.
  void add(const std::vector<core::filter_parts>& shared, uint32_t due) {
    if (++generation_ == 0) ++generation_;
    if (due == 0) return;
    if (!awaited_) awaited_ = std::make_unique<awaited>();
    awaited_->shards += due;
    awaited_->shared.insert(awaited_->shared.end(), shared.begin(), shared.end());
  }
  // One of these shards has answered.
  void shard_answered() {
    if (--awaited_->shards == 0) awaited_.reset();
  }
  bool are_awaited() const { return awaited_ != nullptr; }
  std::vector<core::filter_parts> shared() const {
    return awaited_ ? awaited_->shared : std::vector<core::filter_parts>();
  }

 private:
  struct awaited {
    uint32_t shards = 0;  // that have not answered
    std::vector<core::filter_parts> shared;
  };
  std::unique_ptr<awaited> awaited_;
  uint16_t generation_ = 1;
};

}  // namespace dunlin
