// What a node says about another node whose version it does not support.
#pragma once

#include <string>

#include "base/log.hpp"

namespace dunlin {

// The rest of a sentence about that node.
inline constexpr char too_old_text[] =
    "runs version 0.8 or earlier, which version 1.0 does not support; upgrade all nodes to 0.9 "
    "first";

inline void log_too_old(const std::string& name) {
  log::error("node_too_old", {{"node", name}, {"why", std::string("it ") + too_old_text}});
}

}  // namespace dunlin
