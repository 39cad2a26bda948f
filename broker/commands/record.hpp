// What follows from the record of a command (proto/command.proto) alone. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/command.pb.h"

namespace dunlin::command {

inline bool is_final(const Record& r) { return r.state() >= Record::ACKNOWLEDGED; }
// The client has not acknowledged it, so the store has its content.
inline bool is_deliverable(const Record& r) { return r.state() <= Record::SENT; }

std::string_view name_of(Record::State s);  // as in the API: "awaiting_reply"

// What the command counts against commands.bytes_max.
int64_t stored_bytes(const Record& r);

// A Command of proto/api.proto: the body of responses, and the payload of the receipt.
std::string to_json(const Record& r, bool with_reply = true);
std::string receipt_topic(const Record& r);

}  // namespace dunlin::command
