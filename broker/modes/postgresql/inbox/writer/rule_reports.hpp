// Inboxes as the receivers of inbound rules: tells their reports which messages an append has
// taken, and pauses the rules while such an inbox is over half full and its client acknowledges.
// If the inbox has a gate, a pause ends when that admits the batch. A part of the writer.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <memory>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/writer/back_pressure.hpp"

namespace dunlin::inbox {

class rule_reports {
 public:
  // A message of an inbound rule in an append.
  struct placement {
    std::shared_ptr<delivery_report> report;
    uint32_t slot = 0;
    key id{};
    int64_t queue = 0;
    uint32_t index = 0;  // among the messages of the append for this queue
    size_t bytes = 0;
  };

  rule_reports(coordinator& c, back_pressure& p) : co_(c), pressure_(p) {}

  void appended(const std::vector<placement>& all, const append_result& result,
                const queue_limits& limits);

 private:
  struct backlog {
    uint64_t removed = 0;   // as in queue_progress
    uint64_t since_ms = 0;  // when that last changed
  };
  void probe();
  void probed(const std::vector<key>& ids, const std::vector<queue_progress>& found);

  coordinator& co_;
  back_pressure& pressure_;
  queue_limits limits_;
  // What has been appended since the last probe.
  absl::flat_hash_set<key> unprobed_;
  uint64_t messages_ = 0, bytes_ = 0;
  absl::flat_hash_map<key, backlog> backlogs_;  // as the probes have found them
  // The rules wait for the next probe, or for the one under way.
  struct waiting {
    rule_pause pause;                              // until the first probe
    absl::flat_hash_map<key, core::amount> added;  // by receiver; likewise
    absl::flat_hash_map<key, std::shared_ptr<core::held_rule>> held_by;
  };
  std::vector<waiting> next_, probing_;
  bool is_probing_ = false, has_timer_ = false;
};

}  // namespace dunlin::inbox
