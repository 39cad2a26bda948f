// The user properties that history and OpenTelemetry add must not cost a client its message. So a
// PUBLISH over the client's Maximum Packet Size loses its ID, and then its trace context.
//
//   while (m && encoded_size(*m, v, form) > packet_bytes_max) m = without_added_property(*m);
#pragma once

#include <atomic>

#include "broker/mqtt/message.hpp"

namespace dunlin::mqtt {

// Set at the start of a node that exports spans. A message does not say who gave it its context.
inline std::atomic<bool> may_omit_trace_context{false};

// A smaller copy, only to be encoded. Null: nothing is left to omit.
message_ptr without_added_property(const message& m);

}  // namespace dunlin::mqtt
