// Random faults of simulated nodes, which may overlap. Each is recorded in the history, and ends
// after a random time. A node that has exited starts again.
//
//   faults f(nodes, random, log, {faults::kind::kill, faults::kind::pause});
//   f.inject();  nodes.advance(20);  f.work();  ...until f.are_over()
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/modes/disk/session/stored_wills.hpp"
#include "tests/sim/device.hpp"

namespace dunlin::sim {

class faults {
 public:
  enum class kind : uint8_t {
    kill,
    kill_all,
    pause,
    partition,  // between one or two nodes and the others
    // Only without a database:
    cut,    // between two nodes, in one direction or both
    reset,  // of the connections between two nodes
    slow_disk,
    // Only with a database:
    stop,     // in good order
    isolate,  // a node from the database, in one direction or both
    flaky,    // its requests are late, and its responses get lost
    outage,   // of the database
    fence,    // of a living node, whose links and database connections break at once
  };
  faults(nodes& n, fakes::seeded_random& r, recorder& log, std::vector<kind> kinds)
      : nodes_(n), random_(r), log_(log), kinds_(std::move(kinds)), state_(n.size()) {}

  void inject();
  // Ends the faults whose time is over, and follows the nodes that stop or exit.
  void work();
  bool are_over() const;
  // Whether this is the middle of a long fault, far from the beginning and the end of any.
  bool are_steady() const;
  // When the latest one ended.
  uint64_t calm_since_ms() const { return calm_since_ms_; }

 private:
  struct node_state {
    bool is_down = false, is_stopping = false, is_partitioned = false;
    bool is_starting = false;
    uint64_t started_ms = 0, killed_ms = 0;
  };

  void begin(const std::string& subject, const std::string& name, uint64_t ms,
             std::function<void()> end);
  uint64_t duration_ms();
  void partition(size_t node);
  void cut(size_t from, size_t to);
  void set_cut(size_t from, size_t to, bool is_cut);
  void finish_start(size_t node);
  void stop(size_t node);
  void disturb_database(size_t node, kind k);
  void fence(size_t node);
  void outage();
  void update_reachable();

  nodes& nodes_;
  fakes::seeded_random& random_;
  recorder& log_;
  const std::vector<kind> kinds_;
  std::vector<node_state> state_;
  struct active {
    uint64_t ends_ms = 0;
    std::function<void()> end = {};
  };
  std::map<std::pair<std::string, std::string>, active> active_;  // by subject and name
  std::map<std::pair<size_t, size_t>, int> cuts_;  // how many faults block this direction
  std::vector<std::unique_ptr<stored_wills>> wills_;
  uint64_t calm_since_ms_ = 0, began_ms_ = 0;
};

}  // namespace dunlin::sim
