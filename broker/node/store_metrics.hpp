// What the store of the node's sessions does, as Prometheus text.
#pragma once

#include <string>

#include "broker/routing/store/session_store.hpp"

namespace dunlin {

std::string render_store(const store::session_store& s);

}  // namespace dunlin
