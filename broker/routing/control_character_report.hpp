// Tells the operator who publishes control characters (broker/mqtt/control_characters.hpp).
#pragma once

#include <cstdint>

#include "broker/core/publisher.hpp"
#include "runtime/reactor.hpp"

namespace dunlin {

enum class character_place : uint8_t { topic, property };

// Counts the message. The log and `dunlin status` hear of a publisher once a second.
void report_control_character(net::reactor& home, const core::publisher& from, char32_t c,
                              character_place place);

}  // namespace dunlin
