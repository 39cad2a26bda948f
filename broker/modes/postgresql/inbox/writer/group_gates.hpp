// The gates of the declared groups that drop nothing (routing/admission/group_gate.hpp). A part of
// the writer.
//
// An append stores all messages of such a group, so each node has to know when to admit no more. It
// reads the room of these groups a few times a second, because other nodes can fill them, and
// sooner when it has used a part of that room itself.
#pragma once

#include <map>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/routing/admission/group_gate.hpp"

namespace dunlin::inbox {

class back_pressure;

class group_gates {
 public:
  group_gates(coordinator& c, const back_pressure& p) : co_(c), pressure_(p) {}

  std::vector<key> ids();
  void committed(const append_request& r);
  void flush(const queue_limits& limits);

 private:
  struct group {
    group(admission_port& port, std::string text) : gate(port, std::move(text)) {}

    group_gate gate;
    core::amount unprobed_max = {};  // what this node may add before the next probe is due
    core::amount unprobed = {};
  };
  void use_present_settings();
  void probed(const std::vector<key>& ids, const std::vector<group_room>& found);

  coordinator& co_;
  const back_pressure& pressure_;
  std::shared_ptr<const settings> settings_;  // from which `all_` was made
  std::map<key, group> all_;
  uint64_t probed_ms_ = 0;
  bool is_probing_ = false, is_due_ = false;
};

}  // namespace dunlin::inbox
