// The state of one session, for operators: GET /api/v1/clients/{id} and `dunlin clients show`.
#pragma once

#include <cstdint>
#include <string>

namespace dunlin::operate {

// The messages that a session has lost.
struct drop_summary {
  uint64_t count = 0;
  std::string last_reason = {};
  int64_t last_at_ms = 0;  // since the epoch
};

// Where a connected session stands in its stored queue.
struct backlog_facts {
  uint64_t queue = 0;     // 0: the session is not stored
  uint64_t sequence = 0;  // of the next message to be sent
  uint64_t messages = 0;  // the part of queued_messages that is in the storage
};

struct session_facts {
  bool found = false;
  std::string node = {};  // of the cluster, that has the session; empty: this one, or none
  bool connected = false;
  std::string client_id = {};
  std::string address = {};   // of the connection; empty: offline
  std::string listener = {};  // its name
  std::string user = {};
  std::string version = {};  // of MQTT: 3.1, 3.1.1, 5.0; empty: unknown
  uint64_t keep_alive_s = 0;
  uint64_t session_expiry_s = 0;
  uint64_t subscriptions = 0;
  uint64_t queued_messages = 0, queued_bytes = 0;
  uint64_t in_flight = 0;  // sent and not acknowledged
  uint64_t unsent_bytes = 0;
  drop_summary drops = {};
  backlog_facts backlog = {};
  bool held = false;              // not read until its messages are taken
  bool holds_publishers = false;  // since its output or its queue is full
  bool slow = false;              // for longer than limits.slow_grace_ms
  int64_t connected_at_ms = 0;    // since the epoch; 0: offline
  bool is_incomplete = false;     // the database has not added its part of the queue and the drops
};

}  // namespace dunlin::operate
