// The gate of a declared group that drops nothing (`when_blocked`). It is closed while the queue is
// full. It then admits about as much as fits, and ends when nobody waits.
//
// The queue's owner reports each change, and each tick of the timer wheel while the gate is listed.
//
//   group_gate gate(node.admission, "$share/workers/jobs/#");
//   gate.update({.now_ms = now, .length = length, .room = room, .removed = removed});
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "broker/routing/admission/gate_listing.hpp"

namespace dunlin {

class group_gate {
 public:
  struct queue {
    uint64_t now_ms = 0;
    core::amount length = {};
    core::amount room = {};  // it is full if either part is 0
    uint64_t removed = 0;    // rises as messages leave it
    bool is_paced = false;   // back-pressure holds its publishers, so it is not blocked when full
    uint32_t nodes = 1;      // that write to it
  };

  // `text` is "$share/name/filter".
  group_gate(admission_port& port, std::string text) : port_(port), text_(std::move(text)) {}

  void update(const queue& q);
  void end() { listing_.reset(); }
  bool is_listed() const { return listing_.has_value(); }

 private:
  core::queue_gate::sample measure(const queue& q) const;
  void log_blocked(const queue& q);

  admission_port& port_;
  const std::string text_;
  std::optional<gate_listing> listing_;
  queue last_;
  uint64_t next_log_ms_ = 0;
};

}  // namespace dunlin
