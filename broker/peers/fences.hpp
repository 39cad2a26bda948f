// Who waits for a Fence of another node (proto/cluster.proto). One Fence serves all who ask while
// the answer to the former one is due.
//
// Pure; each peer has one.
//
//   fences f;
//   f.add(question);
//   if (const uint64_t number = f.next()) send_fence(number);
//   for (const want_fence& w : f.passed(number)) w.passed();
#pragma once

#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

#include "broker/routing/cluster/peer_messages.hpp"

namespace dunlin {

class fences {
 public:
  void add(want_fence w) { next_.push_back(std::move(w)); }
  // The number of the Fence that has to be sent now; 0: nobody waits for one, or one is under way.
  uint64_t next() {
    if (next_.empty() || !sent_.empty()) return 0;
    sent_.swap(next_);
    return ++last_;
  }
  // Takes out those who waited for this Fence.
  std::vector<want_fence> passed(uint64_t number) {
    return number == last_ ? std::exchange(sent_, {}) : std::vector<want_fence>{};
  }
  std::vector<want_fence> take_all() {
    auto all = std::exchange(sent_, {});
    all.insert(all.end(), std::make_move_iterator(next_.begin()),
               std::make_move_iterator(next_.end()));
    next_.clear();
    return all;
  }

 private:
  std::vector<want_fence> sent_, next_;
  uint64_t last_ = 0;
};

}  // namespace dunlin
