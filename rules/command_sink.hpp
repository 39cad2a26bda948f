// How an inbound rule with `commands: true` gives its point-to-point messages to the broker, and
// sends the receipts of the messages that end without a record.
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
  std::string fault = {};  // why there is no `message`; empty: there is one
};

struct command_result {
  enum class kind : uint8_t {
    stored,      // now or earlier
    invalid,     // its ID is still free
    id_refused,  // an earlier command has its ID, or may have had it
    deferred,    // the rule repeats it before any later command
  };
  kind what = kind::deferred;
  std::string error = {};      // empty if it only waits for an earlier command
  int64_t device_backlog = 0;  // in commands, if it waits for its device; 0: for something else
};

// The receipt of a message that has no record, and that nobody is known to have received.
struct failed_command {
  enum class kind : uint8_t { invalid, id_refused, expired, dropped, unconfirmed };
  kind what = kind::invalid;
  std::string reason = {};
  std::string client_id = {};  // empty: the message is not point-to-point
  std::string id = {}, topic = {}, key = {}, traceparent = {}, tracestate = {};
  int64_t born_ms = 0;
};

// Both functions take at least one command, and call back once, on any thread.
struct command_sink {
  // Gives one result for each; during an outage of the database, only after it.
  std::function<void(const std::vector<inbound_command>&,
                     const std::function<void(std::vector<command_result>)>&)>
      submit = {};
  // Gives true if the spool of every matching rule has the receipts.
  std::function<void(const std::vector<failed_command>&, const std::function<void(bool)>&)> report =
      {};
};

}  // namespace dunlin::rules
