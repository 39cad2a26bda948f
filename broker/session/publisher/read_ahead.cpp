#include "broker/session/publisher/read_ahead.hpp"

#include <algorithm>

namespace dunlin {
namespace {

constexpr size_t read_ahead_unit = 256;  // bytes; also the least that a read counts
constexpr size_t read_ahead_max = (1 << 20) / read_ahead_unit;
constexpr size_t scarce_read_ahead_max = (16 << 10) / read_ahead_unit;  // near the memory limit

// A rule refuses records when 64 MiB wait for the disk. Reading ahead must not cause that.
bool awaits_disk_or_rule_with_room(const node_context& n) {
  constexpr uint64_t rule_bytes_max = 32 << 20;
  const uint64_t rule_bytes = n.rule_request_bytes.load(std::memory_order_relaxed);
  if (rule_bytes > 0) return rule_bytes < rule_bytes_max;
  return n.storage->has_open_writes();
}

}  // namespace

bool read_ahead::allows_read(session_base& s) const {
  const node_context& n = s.node();
  if (s.state().from_client.unanswered() < n.limits().batches_outstanding_max()) return true;
  if (size_t{units_} >= read_ahead_max) return false;
  if (s.hook() && s.hook()->reads_ahead())
    return size_t{units_} < scarce_read_ahead_max ||
           n.guard.kept.bytes() < n.guard.kept.max_bytes() / 4 * 3;
  // What is read ahead must leave memory for the messages that wait in front of the queue.
  if (n.guard.kept.bytes() >= n.guard.kept.max_bytes() / 4) return false;
  return n.admission.has_gates() || (wait_is_long_ && awaits_disk_or_rule_with_room(n));
}

void read_ahead::end_if_answered(session_base& s) {
  const uint32_t batches_max = s.node().limits().batches_outstanding_max();
  if (s.state().from_client.unanswered() >= batches_max) return;
  units_ = 0;
  wait_is_long_ = false;
}

void read_ahead::count(size_t bytes) {
  const size_t units = std::max<size_t>(bytes / read_ahead_unit, 1);
  units_ = std::min<size_t>(units_ + units, read_ahead_max);
}

}  // namespace dunlin
