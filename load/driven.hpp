// The scenario `driven`: devices that another program instructs, and whose backends it plays.
// tests/fleet/README.md describes the instructions, the counts and the payloads.
//
// Its stamps (message.hpp) have no time. In a report, `run` is --first-device and `time_ns` numbers
// the connection. In a message for devices, `run` is the addressee and `publisher` the stream.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "load/stream_check.hpp"

namespace dunlin::load {

inline constexpr uint32_t every_device = UINT32_MAX;
inline constexpr size_t driven_streams = 5;

struct instruction {
  enum class verb : uint8_t { counts, report, upload, reconnect };
  verb what = verb::counts;
  int32_t reports = 0;  // in all, or of each device that uploads
  int32_t step = 1;     // one in so many devices uploads
};

std::optional<instruction> parse_instruction(const std::string& line);

// The worker's state. Another thread sets `request`, and reads `response` when that is null again.
struct driven_state {
  std::atomic<const instruction*> request{nullptr};
  std::string response;

  std::vector<std::array<stream_check, driven_streams>> streams;  // by device
  std::array<uint64_t, driven_streams> received{}, reordered{};   // first arrivals
};

}  // namespace dunlin::load
