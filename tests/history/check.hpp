// Judges a history by MQTT and by the guarantees that the manual gives for a session mode.
// Only the memory and disk modes have exemptions (exemptions.hpp), and a single node has few.
// The history must end in a quiet state: faults healed, and stored sessions connected and drained.
//
//   const history::report r = history::check(events, history::mode::postgresql);
//   EXPECT_TRUE(r.passed()) << r.text();
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tests/history/history.hpp"

namespace dunlin::history {

enum class mode : uint8_t {
  mqtt,         // the specification
  postgresql,   // for stored sessions, and a publisher's order also holds between topics
  disk,         // the specification, except for the documented limitations
  memory,       // the same, and a crash loses what the node held
  single_node,  // one node with a disk: QoS 2 and sessions as in a cluster with a database
  unsettled,    // no failures, and the rules of order_rules.hpp
  commands,     // the rules of command_rules.hpp
};

enum class violation : uint8_t {
  invalid_history,
  lost_message,
  out_of_order,
  duplicate,           // at QoS 2
  unmarked_duplicate,  // at QoS 1, without the DUP flag or on the same connection
  unexpected_message,
  lost_session,
  unexpected_session,
  overlapping_connections,
  false_will,
  missing_will,
  duplicate_will,
  late_will,
  wrong_retained,
  stale_presence,
  unanswered,
  no_final_state,
  missing_receipt,
  differing_receipt,
  false_receipt,
  late_attempt,
  repetition_applied,
};
std::string_view name_of(violation v);

struct finding {
  violation what = violation::invalid_history;
  std::string text{};
  std::string_view exemption{};
};

struct report {
  std::vector<finding> findings{};
  std::vector<finding> exempted{};
  // How much was judged, so that a test can show that it has not passed for lack of work:
  // acknowledged, deliveries_due, resumptions, wills_due, wills_forbidden, wills_undecided, faults.
  std::map<std::string, size_t> counts{};

  bool passed() const { return findings.empty(); }
  // Adds the results of another history.
  void add(const report& other);
  // Lines "count NAME N", "exempt NAME/VIOLATION N" and "found NAME N", then the first findings of
  // each kind.
  std::string text() const;
};

report check(const events& all, mode m);

}  // namespace dunlin::history
