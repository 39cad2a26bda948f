// The first messages that wait for a client whose session is on this node, for operators.
#pragma once

#include <functional>
#include <string>

#include "broker/operate/session_facts.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// `offset_ms` is the Unix time when the clock of the message's expiry shows 0.
operate::pending_message describe_pending(const mqtt::message& m, uint8_t qos, bool in_flight,
                                          int64_t offset_ms);

// From any thread. It leaves out expired messages, and those that only PostgreSQL has.
void read_queue_front(node_context& n, const std::string& client_id, size_t most,
                      std::function<void(operate::queue_front)> done);

}  // namespace dunlin
