// Deletes the persistent sessions that a run has left on the broker: those of MQTT 3.1.1, whose
// DISCONNECT cannot end a session, and those of clients whose DISCONNECT the broker did not read.
#pragma once

#include <cstdint>

#include "load/engine.hpp"

namespace dunlin::load {

// Connects each such client of the closed engine with a clean session. Returns how many failed.
uint64_t delete_sessions(const options& o, engine& ended);

}  // namespace dunlin::load
