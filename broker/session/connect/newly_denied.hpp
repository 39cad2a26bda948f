// Tells a denial that a change of the roles has caused from one that is older, and so intended.
#pragma once

#include "broker/access/rights.hpp"
#include "broker/mqtt/packet.hpp"

namespace dunlin {

class client;

// For a message that was denied to a client of role `r`. See broker/access/role_changes.hpp.
void report_if_newly_denied(const client& c, const access::role& r, const mqtt::publish& p);

}  // namespace dunlin
