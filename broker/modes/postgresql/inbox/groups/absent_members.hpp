// Returns the unacknowledged messages of offline members to their groups. A part of groups.hpp.
//
// While a group has a connected persistent member on this node, the node lists its offline members
// that hold messages. One that stays listed under the same claim for topics.shared_return_after_ms
// gives them back. The list comes from the database, so it includes the members of failed nodes.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

class absent_members {
 public:
  explicit absent_members(coordinator& c) : co_(c) {}

  void tick();

 private:
  struct absence {
    uint64_t waited_ms = 0;
    // A member stays listed while it has QoS 2 messages, so each attempt doubles the wait.
    uint64_t delays = 1;
  };

  void listed(const std::vector<absent_member>& found);
  void return_next();

  coordinator& co_;
  std::map<absent_member, absence> all_;
  std::vector<absent_member> due_;
  uint64_t listed_ms_ = 0, next_ms_ = 0;
  bool is_calling_ = false;
};

}  // namespace dunlin::inbox
