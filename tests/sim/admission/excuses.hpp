// The misses that do not fail a cell. Every other miss does.
#pragma once

#include <vector>

#include "tests/sim/admission/cell.hpp"
#include "tests/sim/admission/checks.hpp"
#include "tests/sim/admission/scale.hpp"

namespace dunlin::sim::admission {

struct excuse {
  std::vector<check> checks;
  bool (*applies)(const cell& c);
};

// A reconnect repeats what awaits a commit or a confirmation, which is much in a short timeout.
inline bool repeats_much(const cell& c) {
  const bool is_in_database =
      c.at != place::disk && !c.has_rule() && (!c.has_clean_receiver() || c.to == receiver::group);
  return c.reconnects() && (is_in_database || c.to == receiver::delivered);
}

// Faults that are still to be repaired. SIM_STRICT=1 ignores this table.
inline const std::vector<excuse> known_misses = {
    {{check::duplicates}, repeats_much},
    {{check::rate},
     [](const cell& c) {
       return repeats_much(c) && c.name() != cell{receiver::persistent, c.at, c.from}.name();
     }},
    // The gate ends for a moment, or a second one takes a part of the rate.
    {{check::rate},
     [](const cell& c) {
       return c.at != place::disk &&
              (c.incident == event::restart || c.incident == event::outage) &&
              (c.form == shape::chain || c.form == shape::cycle || c.form == shape::self);
     }},
    // A session's release waits for its routed messages, and those wait for room.
    {{check::connack},
     [](const cell& c) {
       return c.at == place::far && (c.incident == event::node_stop ||
                                     (c.from == publisher::closing && c.to == receiver::group));
     }},
    // Nothing slows devices that close at once, nor a node that has no gate yet.
    {{check::loss, check::growth},
     [](const cell& c) {
       return c.at != place::disk && c.incident == event::outage &&
              (c.from == publisher::closing || c.form == shape::cycle);
     }},
};

// What admission does not promise.
inline const std::vector<excuse> documented_limits = {
    // With PostgreSQL, a clean session can get a message twice when its publisher changes nodes.
    {{check::exactly_once},
     [](const cell& c) { return c.has_clean_receiver() && c.incident == event::node_stop; }},
    // A clean session ends with its connection, and so does its queue.
    {{check::loss, check::partial_effect},
     [](const cell& c) { return c.has_clean_receiver() && c.incident == event::restart; }},
    // A device that closes without awaiting its PUBACK does not learn that a spool is full.
    {{check::loss},
     [](const cell& c) { return c.to == receiver::spool && c.from == publisher::closing; }},
    // Beyond the read-ahead limit of 1 MiB, pings wait.
    {{check::ping},
     [](const cell& c) { return scale(c).window * scale(c).message_bytes() > 1 << 20; }},
};

}  // namespace dunlin::sim::admission
