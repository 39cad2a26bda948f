// When an item of the catalog was changed: milliseconds since 1970, and a counter in the lowest
// bits. A node gives only stamps above all that it has seen, so a change wins over what its maker
// knew, also when the clocks of the nodes differ. Pure.
//
//   stamps s;  s.saw(others);  item.set_stamp(s.next(wall_clock_ms()));
#pragma once

#include <algorithm>
#include <cstdint>

namespace dunlin::catalog {

class stamps {
 public:
  static constexpr int counter_bits = 20;

  uint64_t next(int64_t now_ms) {
    last_ = std::max(last_ + 1, static_cast<uint64_t>(now_ms) << counter_bits);
    return last_;
  }
  void saw(uint64_t stamp) { last_ = std::max(last_, stamp); }
  uint64_t last() const { return last_; }

  static int64_t to_ms(uint64_t stamp) { return static_cast<int64_t>(stamp >> counter_bits); }
  // One from damaged data could stand above all that will ever come.
  static bool is_sane(uint64_t stamp) {
    constexpr int64_t year_2100_ms = 4'102'444'800'000;
    return stamp != 0 && to_ms(stamp) < year_2100_ms;
  }

 private:
  uint64_t last_ = 0;
};

}  // namespace dunlin::catalog
