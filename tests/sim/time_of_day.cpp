#include "tests/sim/time_of_day.hpp"

#include <chrono>

using dunlin::sim::time_of_day;

std::function<uint64_t()> time_of_day::now_ms;

std::chrono::system_clock::time_point std::chrono::system_clock::now() noexcept {
  const uint64_t ms = time_of_day::now_ms ? time_of_day::now_ms() : 1'000'000;
  return time_point(std::chrono::years(57) + std::chrono::milliseconds(ms));
}
