// Of two CONNECTs at different nodes the later one should have the higher number, its epoch: tenths
// of a second since 2026, which are enough for 13 years.
#pragma once

#include <cstdint>

#include "base/wall_clock.hpp"

namespace dunlin {

inline int64_t time_of_epoch_ms(uint32_t epoch) { return 1'767'225'600'000 + int64_t{100} * epoch; }

inline uint32_t epoch_now() {
  return static_cast<uint32_t>((wall_clock_ms() - time_of_epoch_ms(0)) / 100);
}

}  // namespace dunlin
