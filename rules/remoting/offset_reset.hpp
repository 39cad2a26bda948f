// The new offsets that RocketMQ 4 sends to a group's members for `mqadmin resetOffsetByTime`. The
// broker does not store them itself. Pure.
//
//   for (const offset_reset& to : parse_offset_resets(request.body)) ...
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "rules/remoting/frame.hpp"

namespace dunlin::rules::remoting {

struct offset_reset {
  std::string topic, broker;
  int32_t queue = 0;
  int64_t offset = 0;
  bool operator==(const offset_reset&) const = default;
};

// Empty if the body is malformed.
std::vector<offset_reset> parse_offset_resets(std::string_view body);

// RocketMQ 5 reports a reset once, to whichever pull of the group it answers next.
std::optional<int64_t> reset_in_pull(const frame& response);

}  // namespace dunlin::rules::remoting
