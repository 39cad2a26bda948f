// What a node logs about its configuration, at its start and at a reload.
#pragma once

#include "broker/config/change.hpp"
#include "broker/config/config.hpp"

namespace dunlin {

void log_reload(const operate::reload_outcome& o);
// Warns if no role restricts clients.
void log_openness(const config& c);

}  // namespace dunlin
