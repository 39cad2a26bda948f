// What a rule reports about itself. GET /api/v1/rules and /metrics show it.
//
// A header of its own, so that they do not depend on CAF.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/histogram.hpp"

namespace dunlin::rules {

struct rule_status {
  std::string id, type, topic, queue, group;
  // running, retrying, misconfigured, blocked, paused, stopped, unresponsive. A rule that the
  // configuration does not have any more is draining while it sends its spool, then removed.
  std::string state;
  // Messages since the start.
  uint64_t taken = 0, sent = 0, refused = 0, dead_letters = 0, expired = 0;
  uint64_t dead_letters_kept = 0;  // in the spool now
  uint64_t damaged = 0;            // lost, because their part of the spool's disk was damaged
  double rate = 0;                 // messages sent per second, over the last seconds
  // Messages taken and not yet sent (outbound), or received and not yet acknowledged (inbound).
  uint64_t lag = 0;
  int64_t oldest_ms = 0;  // age of the oldest of them; inbound: also of those in the backend
  uint64_t spool_bytes = 0;
  // From storing a message until the queue has it, of the oldest one in each batch that was sent.
  // Null: the rule is inbound.
  std::shared_ptr<const histogram> send_times;
  std::string last_error;      // empty: none so far
  int64_t last_error_ms = 0;   // since the epoch
  std::string connector = {};  // empty: the default one
  std::vector<std::string> topics = {}, clients = {};
  uint64_t omitted_properties = 0;  // that RocketMQ's limits had no room for
  std::string local_prefix = {}, remote_prefix = {};
  uint64_t dead_letters_dropped = 0;  // by this node since its start, to make room
  uint64_t backlog = 0;   // inbound: unacknowledged messages in the backend, if it tells
  uint64_t dropped = 0;   // by when_blocked: drop
  bool dropping = false;  // it has done so in the last minute
  std::string condition = {};
  // Messages that the condition has kept out, by reason.
  uint64_t no_match = 0, not_json = 0, too_large = 0;
};

}  // namespace dunlin::rules
