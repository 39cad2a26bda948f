// Applies the conditions of outbound rules in a shard. It parses a payload once for all rules,
// and counts and logs what they filter.
//
//   if (r.condition && !check.passes(r, item.msg, from)) return;
#pragma once

#include "broker/core/publisher.hpp"
#include "broker/mqtt/message.hpp"
#include "broker/routing/rule_target.hpp"
#include "rules/json_payload.hpp"

namespace dunlin {

class condition_check {
 public:
  explicit condition_check(net::reactor& home) : home_(home) {}

  bool passes(const rule_target& r, const mqtt::message_ptr& msg, const core::publisher& from);
  // Frees the last message and its parsed payload.
  void end_turn() {
    if (!parsed_message_) return;
    parsed_message_ = {};
    payload_.clear();
  }

 private:
  net::reactor& home_;
  mqtt::message_ptr parsed_message_;  // held, so that no other message gets its address
  rules::json_payload payload_;
};

}  // namespace dunlin
