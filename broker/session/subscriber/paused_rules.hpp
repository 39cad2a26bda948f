// The inbound rules that a session pauses while its queue is over half full and its client still
// acknowledges. If the queue has a gate, a pause ends when that admits the rule's batch.
//
// A part of `deliveries`. It ends with the connection, or when the queue is half empty again.
#pragma once

#include <memory>
#include <vector>

#include "broker/core/queue_gate.hpp"
#include "broker/session/client_host.hpp"

namespace dunlin {

class paused_rules {
 public:
  explicit paused_rules(client_host& s);

  void add(const rule_pause& p, const core::amount& cost);

 private:
  struct pause {
    std::shared_ptr<core::held_rule> rule;
    bool is_remote = false;
    uint64_t since_ms = 0;
  };

  bool has_stalled();
  void arm();
  void look();

  client_host& session_;
  uint64_t acknowledged_, progress_ms_;
  std::vector<pause> pauses_;
  net::member_timer<&paused_rules::look> timer_{*this};
};

}  // namespace dunlin
