// The database of simulated nodes with `store.sessions: postgresql`, and what
// broker/node/database_port.hpp does for a real one. The class `nodes` has it.
//
//   n.db().of(0).fault.holds_responses = true;
#pragma once

#include <deque>
#include <map>
#include <memory>

#include "tests/fakes/database/connection.hpp"
#include "tests/sim/world.hpp"

namespace dunlin::sim {

class database {
 public:
  explicit database(fakes::seeded_random& r);

  // A new process for this node, whose clock the caller then moves ahead by so much.
  std::unique_ptr<world> start(size_t node, const proto::Limits& limits, size_t reactors,
                               bool clustered, uint64_t clock_ahead_ms);
  static bool has_loaded(world& w);
  // Of the node's latest process.
  fakes::database_connection& of(size_t node) { return *latest_.at(node); }
  fakes::tables& tables() { return tables_; }

  void pass(uint64_t ms);
  // Before the worlds end.
  void close();

 private:
  fakes::seeded_random& random_;
  fakes::tables tables_;
  std::deque<fakes::database_connection> connections_;
  std::map<size_t, fakes::database_connection*> latest_;
};

}  // namespace dunlin::sim
