// The commands among the deliveries of an inbound rule with `commands: true`. Pure.
//
//   command_batch b = take_commands(messages, rule);  // sort_out() gets the other messages
//   verdict v = settle(b, results, rule, now_ms);     // `b` keeps those that have to wait
//
// Only a removed rule gives a valid command back to the queue: it could return after a newer one,
// and replace it.
#pragma once

#include "rules/command_sink.hpp"
#include "rules/inbound/verdict.hpp"

namespace dunlin::rules {

struct command_batch {
  std::vector<inbound_command> commands = {};
  std::vector<queue_message> deliveries = {};  // in the same order
  std::string error = {};                      // why they wait
  int64_t device_backlog = 0;                  // of the command_result with that error
};

// Also takes expired ones, which need a receipt, and invalid ones, whose IDs may be in use.
command_batch take_commands(std::vector<queue_message>& messages, const proto::Rule& r);

// The pause before the rule submits a batch again that waits for a device. The device must not run
// out of commands meanwhile, but each attempt makes the store count them.
inline std::chrono::milliseconds busy_device_poll(const command_batch& b) {
  return std::chrono::milliseconds(25 + b.device_backlog / 50);
}

verdict settle(command_batch& b, const std::vector<command_result>& results, const proto::Rule& r,
               int64_t now_ms);

}  // namespace dunlin::rules
