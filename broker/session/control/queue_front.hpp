// The first messages that wait for a client whose session is on this node, for operators.
#pragma once

#include <string>

#include "broker/api/http/task.hpp"
#include "broker/routing/node_context.hpp"
#include "proto/api.pb.h"

namespace dunlin {

struct queue_start {
  api::PendingMessages first = {};
  uint64_t sequence = 0;  // of the next message to be sent; 0 if the session is not in memory

  size_t size() const { return static_cast<size_t>(first.messages_size()); }
  // `offset_ms` is the Unix time when the clock of the message's expiry shows 0.
  void add(const core::delivery& d, bool in_flight, int64_t offset_ms);
};

// It leaves out expired messages, and those that only PostgreSQL has.
api::task<queue_start> read_queue_front(node_context& n, std::string client_id, size_t most);

}  // namespace dunlin
