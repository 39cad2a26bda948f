// The actor of an inbound rule: receives messages from the message queue, gives them to the broker
// for its devices, and acknowledges them.
//
// Used by rule_set and tests.
//
//   inbound_actor a = spawn_inbound(system, config);
//   caf::anon_send(a, stop{});
//
// The rule keeps a few receive() calls running: a quarter of in_flight_max, at least one, and more
// if the queue says that the topic is in more places (received::calls). Each goes on when the
// broker has answered for its messages and no receiver needs a pause (inject::pause). So calls
// times messages_max bounds the memory. While its dead letters are full, the rule receives nothing.
//
// When the rule changes, its calls end one by one and others begin at once. What the former ones
// still bring is acknowledged where it came from. A rule that is paused or removed, or whose node
// does not serve clients, gives it back.
#pragma once

#include <caf/all.hpp>
#include <chrono>
#include <functional>
#include <memory>

#include "proto/config.pb.h"
#include "rules/command_sink.hpp"
#include "rules/interfaces.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

struct inbound_config {
  proto::Rule rule;  // with its consumer group
  std::shared_ptr<message_queue> queue;
  std::shared_ptr<spool> store;  // dead letters and commit marks
  ingress_actor ingress;
  bool serving = true;               // as in change_rule
  std::function<int64_t()> wall_ms;  // milliseconds since the epoch
  size_t messages_max = 32;          // of one receive
  std::chrono::milliseconds poll{20000};
  std::chrono::milliseconds invisible{60000};
  // After so long without a response from the broker, the rule reports an error.
  std::chrono::milliseconds inject_timeout{30000};
  std::chrono::milliseconds stop_timeout{5000};
  command_sink commands = {};  // for a rule with `commands: true`
  int64_t changed_ms = 0;      // when `rule` was put in force
  // Whether the node has lost the database of its cluster. Thread-safe; may be null.
  std::function<bool()> is_cut_off = {};
};

inbound_actor spawn_inbound(caf::actor_system& system, inbound_config config);

}  // namespace dunlin::rules
