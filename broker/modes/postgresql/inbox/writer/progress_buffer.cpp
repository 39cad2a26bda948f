#include "broker/modes/postgresql/inbox/writer/progress_buffer.hpp"

#include <algorithm>

namespace dunlin::inbox {

progress_buffer::entry& progress_buffer::merge(const grant& of, const progress& done) {
  const auto [at, is_new] = entries_.try_emplace(of.queue, entry{of.id, done});
  if (progress& sum = at->second.done; !is_new) {
    sum.acked = done.acked;
    sum.released = done.released;
    sum.freed_messages += done.freed_messages;
    sum.freed_bytes += done.freed_bytes;
    if (done.pace != 0) sum.pace = done.pace;
  }
  return at->second;
}

void progress_buffer::schedule(int64_t queue, entry& e, uint64_t due_ms) {
  if (due_ms >= e.due_ms) return;
  due_.erase({std::exchange(e.due_ms, due_ms), queue});
  due_.emplace(due_ms, queue);
}

void progress_buffer::add(const grant& of, const progress& done, uint64_t now_ms,
                          const deferral& d) {
  constexpr uint64_t limit_share = 100;
  entry& e = merge(of, done);
  const bool defers =
      d.interval_ms > 0 &&
      e.done.freed_messages <=
          std::min(deferred_messages_max, d.queue_messages_max / limit_share) &&
      e.done.freed_bytes <= std::min(deferred_bytes_max, d.queue_bytes_max / limit_share);
  // Each session has its own phase, so that the acknowledgements of a broadcast are spread out.
  const uint64_t phase = of.id[0] << 16 | of.id[1] << 8 | of.id[2];
  schedule(of.queue, e,
           defers ? now_ms + d.interval_ms - (now_ms + phase) % d.interval_ms : now_ms + prompt_ms);
}

void progress_buffer::add_urgent(const grant& of, const progress& done) {
  schedule(of.queue, merge(of, done), urgent_ms);
}

void progress_buffer::remove(int64_t queue) {
  if (const auto e = entries_.extract(queue)) due_.erase({e.mapped().due_ms, queue});
}

void progress_buffer::move_to(append_builder& b, int64_t queue) {
  const auto found = entries_.find(queue);
  if (found == entries_.end()) return;
  b.set_progress(found->second.id, queue, found->second.done);
  due_.erase({found->second.due_ms, queue});
  entries_.erase(found);
}

bool progress_buffer::move_to(append_builder& b, uint64_t now_ms, size_t rows_max) {
  for (const queue_change& c : b.queues()) move_to(b, c.queue);  // this adds no row
  while (!due_.empty() && due_.begin()->first <= now_ms) {
    const auto [due_ms, queue] = *due_.begin();
    if (due_ms != urgent_ms && b.rows() >= rows_max) return false;
    move_to(b, queue);
  }
  return true;
}

}  // namespace dunlin::inbox
