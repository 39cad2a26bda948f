// The other end of a backlog (disk_backlog.hpp): tells which frames have come before, and
// confirms a frame when what it has brought is on this node's disk.
//
// A part of the peer. message_exchange confirms new messages itself, with the shards' answers.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"

namespace dunlin {

class confirmations {
 public:
  confirmations(const local_parts& p, node_link& l) : parts_(p), link_(l) {}

  bool is_new(uint64_t serial) {
    if (serial <= last_) return false;
    last_ = serial;
    return true;
  }
  // Confirms the frame when nobody holds its step any more, and the disk has all that was written
  // until then. Whoever lets a step go has written its messages, or another node has them.
  void confirm_after(std::weak_ptr<const proto::Transfer> step, uint64_t serial);
  void confirm_when_stored(uint64_t serial) { confirm_after({}, serial); }

 private:
  void look();

  const local_parts& parts_;
  node_link& link_;
  uint64_t last_ = 0;
  std::map<uint64_t, std::weak_ptr<const proto::Transfer>> due_;  // by serial
  net::member_timer<&confirmations::look> timer_{*this};
};

}  // namespace dunlin
