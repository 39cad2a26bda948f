// The spools that a rule has adopted from other processes. Each gets a driver of its own, which
// follows the rule's configuration and ends when its spool is empty. If the rule keeps an order or
// a rate, they send one after the other, the oldest first, and the rule's own spool waits for them.
//
// Used by the actors of outbound and status rules, beside the driver of the rule's own spool.
#pragma once

#include <deque>
#include <map>

#include "rules/outbound/driver.hpp"

namespace dunlin::rules {

class adopted_spools {
 public:
  // Each one takes a window of memory and in_flight_max requests. The others wait for their turn.
  static constexpr size_t draining_max = 4;

  adopted_spools(caf::local_actor* self, driver_config of_rule)
      : self_(self), config_(std::move(of_rule)) {}

  void adopt(const spool_state& state);
  void handle(const progress& p);
  void change(const change_rule& c);
  void stop();
  // To be called after each event. Returns whether the rule's own spool has to wait.
  bool take_turns();
  bool skip();        // as in outbound_core
  bool done() const;  // after stop()
  // The rule's status with the counters, backlogs and errors of these spools.
  rule_status added_to(rule_status own);

 private:
  void start_waiting();

  caf::local_actor* self_;
  driver_config config_;
  std::deque<spool_state> waiting_;
  std::map<uint64_t, driver> draining_;  // by driver_config::adoption
  rule_status drained_;                  // the counters of those that have ended
  bool stopping_ = false;
};

}  // namespace dunlin::rules
