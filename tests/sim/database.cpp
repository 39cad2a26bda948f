#include "tests/sim/database.hpp"

#include <string>

#include "base/wall_clock.hpp"
#include "broker/routing/inbox_gate.hpp"

namespace dunlin::sim {

database::database(fakes::seeded_random& r) : random_(r), tables_(wall_clock_ms()) {}

std::unique_ptr<world> database::start(size_t node, const proto::Limits& limits, size_t reactors,
                                       bool clustered, uint64_t clock_ahead_ms) {
  auto& c = connections_.emplace_back(tables_, random_, "n" + std::to_string(node));
  // Faults of the network outlast a process.
  if (fakes::database_connection* former = std::exchange(latest_[node], &c))
    c.fault = former->fault;
  const auto offset_ms = tables_.now_ms() - static_cast<int64_t>(world::start_ms + clock_ahead_ms);
  auto w = std::make_unique<world>(limits, reactors, clustered, c.make_store(offset_ms));
  w->dir().starting = true;
  w->dir().inboxes->on_expulsion = [&c](int32_t id) {
    if (id == c.id()) c.fence();
  };
  if (clustered)
    c.observe([w = w.get()](const inbox::cluster_view& view) {
      for (const postgresql::node_row& row : view.nodes)
        if (row.expelled || row.fenced) w->others().report(row.name, report_expulsion{row.id});
    });
  return w;
}

bool database::has_loaded(world& w) {
  return w.dir().inboxes->has_routes && w.dir().inboxes->has_retained;
}

void database::pass(uint64_t ms) {
  tables_.pass(static_cast<int64_t>(ms));
  const size_t first = random_.below(connections_.size());
  for (size_t i = 0; i < connections_.size(); ++i)
    connections_[(first + i) % connections_.size()].work();
}

void database::close() {
  for (fakes::database_connection& c : connections_) {
    c.end();
    c.discard_calls();
  }
}

}  // namespace dunlin::sim
