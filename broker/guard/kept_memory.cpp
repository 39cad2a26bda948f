#include "broker/guard/kept_memory.hpp"

#include "base/log.hpp"
#include "broker/guard/overload.hpp"

namespace dunlin::guard {
namespace {

constexpr uint64_t none = ~0ull;
constexpr uint64_t log_interval_ms = 60'000;
// The program and the store's buffers, which exceed a third of a small overload threshold.
constexpr uint64_t overhead_bytes = 100 << 20;

uint64_t left_of(uint64_t max_bytes, uint64_t used) {
  return max_bytes - std::min(max_bytes, used);
}

}  // namespace

uint64_t kept_memory_max(const policy& p, uint64_t memory_limit_bytes) {
  uint64_t most = p.kept_memory_bytes;
  if (most == 0)
    most = memory_limit_bytes ? memory_limit_bytes / 100 * p.kept_memory_percent : none;
  const uint64_t high = p.overload.enabled ? memory_high(p.overload, memory_limit_bytes) : none;
  if (high == none) return most;
  return std::min(
      most, std::clamp(left_of(high, overhead_bytes), high / 2, std::max(high / 2, high / 3 * 2)));
}

void kept_memory::update(uint64_t message_bytes) {
  // The allocator's blocks are up to a quarter larger than what they hold.
  const uint64_t used = message_bytes + message_bytes / 4 + copies_ * copy_bytes;
  const uint64_t max_bytes = max_bytes_;
  bytes_ = used;
  if (max_bytes == none) {
    short_ = false;
    offline_max_ = connected_max_ = none;
    return;
  }
  short_ = used >= max_bytes / 10 * 9;
  offline_max_ = left_of(max_bytes, used) / 4;
  connected_max_ = left_of(max_bytes + max_bytes / 10, used);
}

void kept_memory::check(const kept_reading& r, uint64_t max_bytes, uint64_t now_ms) {
  const std::atomic<uint64_t>* excluded = excluded_;
  copies_ = left_of(r.copies, excluded ? excluded->load() : 0);
  max_bytes_ = max_bytes;
  update(r.bytes);
  if (max_bytes == none) return;
  const uint64_t dropped = r.dropped - dropped_;
  if ((!short_ && dropped == 0) || (told_ms_ && now_ms - told_ms_ < log_interval_ms)) return;
  told_ms_ = now_ms;
  dropped_ = r.dropped;
  log::write(log::level::warn, "kept_memory_full",
             {{"kept_bytes", bytes()},
              {"kept_max_bytes", max_bytes},
              {"dropped", dropped},
              {"hint", "see limits.kept_memory_percent"}});
}

}  // namespace dunlin::guard
