// Logs how many queued messages a client has lost with its permissions.
//
//   const auto is_wanted = with_purge_log(s.client_id(), wanted_messages(s));
//
// A storage applies the filter to its backlog in steps. So the line is written when the last copy
// of the filter is destroyed, and whoever keeps a copy drops it after the last message.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "broker/mqtt/message.hpp"

namespace dunlin {

// Logs nothing for 0 messages.
void log_purge(std::string_view client_id, uint64_t messages);

// Each call of the result that returns false counts as one purged message.
std::function<bool(const mqtt::message&)> with_purge_log(
    std::string_view client_id, std::function<bool(const mqtt::message&)> is_wanted);

}  // namespace dunlin
