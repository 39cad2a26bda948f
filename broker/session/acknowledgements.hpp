// A client's PUBACK, PUBREC, PUBREL and PUBCOMP packets.
#pragma once

#include "broker/mqtt/packet.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

// Writes the response, if there is one. `has_commands`: the session has a command_link.
void take_acknowledgement(session_base& s, const mqtt::ack& a, bool has_commands, core::tally& t);

}  // namespace dunlin
