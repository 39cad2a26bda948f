// What operators see of the database of store.sessions: postgresql.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/operate/client_query.hpp"

namespace dunlin::operate {

// Of the whole cluster.
struct database_totals {
  int64_t counted_ms = 0;  // Unix time; 0: not counted yet
  uint64_t offline_sessions = 0, offline_subscriptions = 0;
  uint64_t queued_messages = 0;
  uint64_t waiting_messages = 0;  // of these, the ones that no node has in flight
  uint64_t delayed_messages = 0, delayed_bytes = 0;
};

// Messages that the database has dropped for one reason.
struct stored_drops {
  // For the one event that stands for all of them.
  static constexpr std::string_view detail = "the time is that of the last drop";
  uint64_t count = 0;
  int64_t last_at_ms = 0;
};

// A persistent session as the database has it. `node` is its owner, and empty while it is offline.
struct stored_client : client_facts {
  int64_t queue = 0;  // another one after the session has ended
  stored_drops overflowed = {}, expired = {};
  bool is_group = false;  // then `client_id` is "$share/name/filter"
};

// Its places are opaque bytes; the empty one is the beginning.
using offline_page = page<client_facts, std::string>;

}  // namespace dunlin::operate
