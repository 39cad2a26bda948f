// The measures of a session's queue, which lies partly in core::outgoing and partly in the storage.
#pragma once

#include <cstdint>

#include "broker/core/amount.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

// The part in the storage.
core::amount backlog_length(session_base& s);
core::amount queue_length(session_base& s);
core::amount queue_capacity(session_base& s);
// False: the queue is in the database, and those who write to it slow the publishers.
bool has_local_queue(session_base& s);
// Whether limits.back_pressure lets the session slow its publishers.
bool may_set_pace(session_base& s);
uint64_t acknowledged_so_far(session_base& s);
// How much may wait for the client to read it. It is less when the node is short of memory.
size_t output_max(session_base& s);

}  // namespace dunlin
