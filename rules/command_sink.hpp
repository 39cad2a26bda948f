// How an inbound rule with `commands: true` gives its point-to-point messages to the broker.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "rules/interfaces.hpp"

namespace dunlin::rules {

struct inbound_command {
  inbound_message message;  // with its expiry as given, which counts from born_ms
  std::string client_id, id, key, requirement;
  int64_t born_ms = 0;
  std::optional<std::string> user = {}, attempts_max = {};
};

struct command_result {
  enum class kind : uint8_t {
    stored,    // now or earlier
    rejected,  // for good
    deferred,  // the rule repeats it before any later command
  };
  kind what = kind::deferred;
  std::string error = {};      // empty if it only waits for an earlier command
  int64_t device_backlog = 0;  // in commands, if it waits for its device; 0: for something else
};

// Takes at least one command. Calls back once, on any thread, with one result for each; during an
// outage of the database, only after it.
using command_sink = std::function<void(const std::vector<inbound_command>&,
                                        const std::function<void(std::vector<command_result>)>&)>;

}  // namespace dunlin::rules
