// How many CONNECTs a stage works on at once. Pure.
//
// The delay of a backend has a constant part, and a part that grows with the concurrency. Two
// measurements at different concurrencies tell them apart. Only the second part lowers the limit.
//
//   start(std::min(waiting, limit.value()));  ...  limit.record(started, delay_ms);
#pragma once

#include <cstddef>
#include <cstdint>

namespace dunlin::net {

class concurrency_limit {
 public:
  struct bounds {
    size_t least = 1, most = 1;
    double added_ms = 0;  // concurrency may double the constant delay, and add this much
  };
  explicit concurrency_limit(const bounds& b) : bounds_(b), value_(b.most) {}

  size_t value() const { return value_; }
  void record(double concurrency, double delay_ms);
  // The delay is unknown, because the requests have timed out.
  void record_timeouts() { record_partial(value_ / 2); }
  // The backend had time for only this many requests.
  void record_partial(size_t served);

 private:
  struct measurement {
    double concurrency = 0, delay_ms = 0;
  };
  void estimate_constant_delay(const measurement& m);
  void set(double value);

  const bounds bounds_;
  size_t value_;
  measurement reference_;
  double constant_ms_ = 0;
  uint32_t valid_for_ = 0;  // further measurements; 0: constant_ms_ is unknown
};

}  // namespace dunlin::net
