// What a node has to load or do, as a heartbeat reports it twice a second
// (sql/functions/nodes.sql). It saves an idle node the calls that would find nothing. The defaults
// stand for an unknown state, in which the node makes all of them.
#pragma once

#include <cstdint>
#include <optional>

namespace dunlin::postgresql {

struct due_work {
  using version = std::optional<int64_t>;
  static bool has_changed(version now, version loaded) { return !now || now != loaded; }

  version items{}, retained{}, dead_letters{};
  bool timed_messages = true;  // a delayed one is due within 1 s, or a retained one has expired
  bool abandoned_spools = true;
  bool lost_connections = true;
  std::optional<uint64_t> spooled_bytes{};  // of all rules and nodes
  bool mail = true;                         // for this node
  bool sweep = true, drops = true;          // sweep() and settle_drops() have work within 1 s
  version writes{};                         // changes with every write of any node
  version census{};                         // when the last count ended; none: nobody counts
};

}  // namespace dunlin::postgresql
