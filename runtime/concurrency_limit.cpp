#include "runtime/concurrency_limit.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::net {

void concurrency_limit::estimate_constant_delay(const measurement& m) {
  constexpr double distinct_ratio = 1.4;
  constexpr uint32_t lifetime = 32;
  const auto [low, high] = std::ranges::minmax({reference_, m}, {}, &measurement::concurrency);
  if (low.concurrency > 0 && high.concurrency >= distinct_ratio * low.concurrency) {
    const double slope = (high.delay_ms - low.delay_ms) / (high.concurrency - low.concurrency);
    // If less work took much longer, the backend itself has changed.
    valid_for_ = low.delay_ms > distinct_ratio * high.delay_ms ? 0 : lifetime;
    constant_ms_ = std::clamp(low.delay_ms - slope * low.concurrency, 0.0, low.delay_ms);
    reference_ = m;
  } else if (valid_for_ > 1) {
    --valid_for_;
  } else {
    valid_for_ = 0;
    reference_ = m;
  }
  constant_ms_ = valid_for_ > 0 ? std::min(constant_ms_, m.delay_ms) : 0;
}

void concurrency_limit::record(double concurrency, double delay_ms) {
  estimate_constant_delay({concurrency, delay_ms});
  const double fitting =
      concurrency * (constant_ms_ + bounds_.added_ms) / std::max(delay_ms - constant_ms_, 1.0);
  // A clear slope already shows what would be too much.
  const bool is_clear =
      valid_for_ > 0 && delay_ms - constant_ms_ > (constant_ms_ + bounds_.added_ms) / 4;
  if (is_clear && fitting < static_cast<double>(value_)) set(fitting);
  if (fitting >= concurrency) return set(std::max(fitting, static_cast<double>(value_)));
  if (concurrency <= static_cast<double>(bounds_.least)) {
    // Only a higher concurrency can show whether this delay is constant.
    if (valid_for_ == 0 || delay_ms > 2 * reference_.delay_ms)
      set(std::max(2 * concurrency, static_cast<double>(value_)));
    return;
  }
  // The next measurement shows whether the lower limit has helped.
  reference_ = {concurrency, delay_ms};
  set(valid_for_ > 0 ? std::min(fitting, concurrency * 2 / 3) : concurrency / 2);
}

void concurrency_limit::record_partial(size_t served) {
  reference_ = {};
  valid_for_ = 0;
  set(static_cast<double>(served));
}

void concurrency_limit::set(double value) {
  value_ = std::min(std::max(static_cast<size_t>(value), bounds_.least), bounds_.most);
}

}  // namespace dunlin::net
