// What a CONNECT may ask for, whoever the client is, and what the node makes of it. Pure.
//
//   if (const auto no = check_connect(c, settings, short_of_memory); no.code != reason::success)
//     return refuse(no);
//   auto r = to_request(c, settings, now_ms);   // without user, role and listener
//
// Used by the handshake.
#pragma once

#include <memory>
#include <string>

#include "broker/config/settings/settings.hpp"
#include "broker/mqtt/decode.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

// reason::success: nothing is wrong with it.
mqtt::malformed check_connect(const mqtt::connect& c, const settings& s, bool short_of_memory);

std::shared_ptr<connect_request> to_request(const mqtt::connect& c, const settings& s,
                                            uint64_t now_ms);

}  // namespace dunlin
