// When a node's lease ends, and which other nodes it may fence or expel. Pure: times are
// arguments, in milliseconds of a clock that also advances while the process is frozen.
//
// An observer that has read the beat value v at time t knows that beat v was sent before t, so that
// node's lease ends before t + lease_ms. It expels no earlier than t + expel_after_ms, and only if
// the value is still v. So only the rates of the clocks matter, within 25 %. Both times are those
// of the silent node, which has written its lease into its row.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace dunlin::postgresql {

struct lease_times {
  uint64_t lease_ms = 4'000;  // from sending the last beat that was confirmed

  constexpr uint64_t beat_ms() const { return std::min<uint64_t>(lease_ms / 8, 500); }
  constexpr uint64_t expel_after_ms() const { return (lease_ms * 5 + 3) / 4; }
  // Of a process that gossip still reaches.
  constexpr uint64_t expel_reachable_after_ms() const {
    return std::max<uint64_t>(expel_after_ms(), 15'000);
  }
};

// A row of the table `node`: one process.
struct node_row {
  int32_t id = 0;
  std::string name{};
  std::string address{};  // of its cluster port; empty without one
  int64_t beat = 0;
  int64_t routes_seen = 0;
  bool expelled = false;
  lease_times times{};
  std::string process{};  // 16 bytes
  bool fenced = false;    // it can no longer write, but its lease may still run
};

class lease {
 public:
  explicit lease(lease_times times = {}) : times_(times) {}

  // A beat of node `self` has committed, and has read `nodes`.
  void confirmed(int32_t self, uint64_t sent_ms, uint64_t now_ms,
                 const std::vector<node_row>& nodes);
  // The others may have the same trouble, so their silence is counted anew.
  void failed() { others_.clear(); }

  uint64_t deadline_ms() const { return deadline_ms_; }  // 0 before the first beat

  struct silent_node {
    int32_t id = 0;
    int64_t beat = 0;
    bool operator==(const silent_node&) const = default;
  };
  std::vector<silent_node> to_expel(const std::set<int32_t>& reachable) const;
  // When the next node will have been silent for expel_after_ms; UINT64_MAX: there is none.
  uint64_t next_expulsion_ms() const;

  // The process of this node seems to have ended. That counts until the node beats again, and only
  // if it has beaten since failed(): after a common failure, it may not have reconnected yet.
  void note_ended(int32_t id);
  std::vector<int32_t> to_fence() const;

 private:
  struct observation {
    int64_t beat = 0;
    uint64_t silent_ms = 0;
    lease_times times{};
    bool has_beaten = false, has_ended = false;
  };

  lease_times times_;
  uint64_t deadline_ms_ = 0;
  uint64_t observed_ms_ = 0;
  std::map<int32_t, observation> others_;
};

}  // namespace dunlin::postgresql
