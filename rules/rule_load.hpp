// How full an outbound rule is. The broker admits messages by that (`when_blocked`).
#pragma once

#include <cstdint>

#include "proto/config.pb.h"

namespace dunlin::rules {

struct rule_load {
  uint64_t now_ms = 0;               // monotonic
  uint64_t messages = 0, bytes = 0;  // in the spool, or on their way to it
  uint64_t unsent = 0;               // of the messages: those that are in no request
  uint64_t finished = 0;             // messages so far
  uint64_t changes = 0;              // of the rule's configuration, so far
  uint64_t room = 0;                 // bytes until it is blocked
  bool is_bridge = false;            // it sends to another MQTT broker
  bool has_ended = false;            // it takes no more messages
};

// One for each rule. Runs on the rule's thread.
class load_observer {
 public:
  virtual ~load_observer() = default;
  // After each event of the rule. True: call it again soon, even without an event.
  virtual bool observe(const proto::Rule& rule, const rule_load& load) = 0;
  // How many messages were refused before routing since the last call, because it had no room.
  virtual uint64_t take_refused() = 0;
};

}  // namespace dunlin::rules
