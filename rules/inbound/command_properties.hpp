// Reads a command, or the receipt of a failed one, from the properties of a delivery. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "proto/config.pb.h"
#include "rules/command_sink.hpp"
#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

// Nothing: it is not point-to-point.
std::optional<inbound_command> to_command(const queue_message& m, const proto::Rule& r);

// Nothing: the rule lacks `commands: true`, or the message is neither point-to-point nor has a
// command ID.
std::optional<failed_command> receipt_for(const queue_message& m, const proto::Rule& r,
                                          failed_command::kind what, std::string_view reason);

}  // namespace dunlin::rules
