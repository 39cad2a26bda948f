// The subscriptions that a session has ended. Shards may still send messages for them, and the
// session may still hold some. Those of shared subscriptions can return to their groups, so their
// names are kept meanwhile.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class past_subscriptions {
 public:
  // Of the present subscriptions. It goes to the shards with each of them, and comes back with its
  // messages.
  uint16_t generation() const { return generation_; }
  // Whether the messages are for a session that has ended or begun anew since.
  bool include(const deliver& d) const { return d.generation && d.generation != generation_; }

  // The session has left its shards. `due` of them have to answer before they send nothing more for
  // `shared`, the shared subscriptions that it had.
  void add(const std::vector<core::filter_parts>& shared, uint32_t due) {
    if (++generation_ == 0) ++generation_;
    if (due > 0) add_groups(shared, due);
  }
  // The same for a session that goes on.
  void add_groups(const std::vector<core::filter_parts>& shared, uint32_t due) {
    if (!left_) left_ = std::make_unique<left>();
    left_->shards += due;
    for (const core::filter_parts& p : shared)
      left_->groups.insert_or_assign(core::share_of(p.group.view(), p.filter.view()), p);
  }
  // One of these shards has answered.
  void shard_answered() { --left_->shards; }
  bool are_awaited() const { return left_ && left_->shards > 0; }
  // Forgets the groups other than these (core::share_of). Needs !are_awaited().
  void keep_only(const std::set<uint32_t>& shares) {
    if (!left_) return;
    std::erase_if(left_->groups, [&](const auto& g) { return !shares.contains(g.first); });
    if (left_->groups.empty()) left_.reset();
  }

  size_t groups() const { return left_ ? left_->groups.size() : 0; }
  // The groups, after `present`.
  std::vector<core::filter_parts> shared(std::vector<core::filter_parts> present = {}) const {
    if (left_)
      for (const auto& [share, parts] : left_->groups) present.push_back(parts);
    return present;
  }

 private:
  struct left {
    uint32_t shards = 0;  // that have not answered
    std::map<uint32_t, core::filter_parts> groups;
  };
  std::unique_ptr<left> left_;
  uint16_t generation_ = 1;
};

}  // namespace dunlin
