// What a reload tells a running rule. Every rule's actor takes it beside the messages of its
// interface (rules/interfaces.hpp); only rule_set sends it.
//
//   caf::anon_send(caf::actor_cast<caf::actor>(rule), change_rule{config, queue});
#pragma once

#include <caf/all.hpp>
#include <memory>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"
#include "runtime/local_message.hpp"

namespace dunlin::rules {

// Gives a rule other values and another queue. The rule keeps the messages that it has.
struct change_rule {
  proto::Rule rule;
  std::shared_ptr<message_queue> queue;
  // The configuration does not have the rule any more. The rule sends what is in its spool, even if
  // it was paused, and receives nothing.
  bool removed = false;
  // An inbound rule takes messages only while its node serves clients. Others do not mind.
  bool serving = true;
  int64_t time_ms = 0;  // of the change, since the epoch
};

}  // namespace dunlin::rules

DUNLIN_LOCAL_MESSAGE(dunlin::rules::change_rule)
