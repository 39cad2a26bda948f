// How often the node's databases have found damaged files. storage/database.cpp counts, /metrics
// shows it.
#pragma once

#include <atomic>
#include <cstdint>

namespace dunlin::storage {

inline std::atomic<uint64_t> repair_count{0};

}  // namespace dunlin::storage
