#include "broker/modes/postgresql/inbox/paced_call.hpp"

#include <utility>

namespace dunlin::inbox {

bool paced_call::try_start(size_t requests, bool is_urgent) {
  return is_due(pacer_.try_start(batch_of(requests, is_urgent), wall_ms(), interval_ms()));
}

bool paced_call::could_start() {
  return is_due(pacer_.wait_ms(batch_of(0, false), wall_ms(), interval_ms()));
}

batch_pacer::batch paced_call::batch_of(size_t requests, bool is_urgent) const {
  return {.requests = requests,
          .is_quiet = co_.has_few_clients(),
          .is_urgent = is_urgent || co_.node().draining};
}

uint64_t paced_call::interval_ms() const {
  const uint64_t configured = co_.shared().batch_interval_ms;
  // Rounded up, because 0 turns the pacing off.
  if (per_interval_ > 0) return (configured + per_interval_ - 1) / per_interval_;
  return co_.shared().adapts_batch_interval ? interval_.ms(co_.live_nodes(), configured)
                                            : configured;
}

uint64_t paced_call::wall_ms() const {
  return co_.home().now_ms() + static_cast<uint64_t>(co_.store().wall_clock_offset_ms());
}

bool paced_call::is_due(uint64_t wait_ms) {
  if (wait_ms > 0 && !std::exchange(has_timer_, true))
    co_.after(wait_ms, [this] { has_timer_ = false; });
  return wait_ms == 0;
}

}  // namespace dunlin::inbox
