// The first byte of an input of record_fuzz.
#pragma once

#include <cstdint>

namespace dunlin::fuzz {

// The last two are in PostgreSQL.
enum class record_kind : uint8_t { store, checkpoint, backlog, spool, queue, bans, chunk, column };

}  // namespace dunlin::fuzz
