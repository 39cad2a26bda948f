// In a test that links this, the time of day moves with the simulation: nodes number the CONNECTs
// of a client by it.
//
//   nodes n(random);  const time_of_day clock(n);
#pragma once

#include <cstdint>
#include <functional>

namespace dunlin::sim {

class time_of_day {
 public:
  template <class Nodes>
  explicit time_of_day(const Nodes& n) {
    now_ms = [&n] { return n.now_ms(); };
  }
  ~time_of_day() { now_ms = nullptr; }

  static std::function<uint64_t()> now_ms;
};

}  // namespace dunlin::sim
