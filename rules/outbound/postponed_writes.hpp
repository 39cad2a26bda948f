// Whether a rule with acknowledge: stored sends a message before its shared spool has written it,
// and when the spool writes it after all. Pure; used by outbound_core.
// decisions/2027-01-10-a-prompt-backend-needs-no-write.md
//
//   postponed_writes p(20ms);
//   p.note_store(count, overlaps, now);
//   if (const auto due = p.try_postpone(wait, is_quiet, now)) p.add(sequence, *due);
//   if (now >= p.due()) { p.begin_writing(); spool->write_held(rule); }
//   p.end_before(sequence + 1);  // the backend has confirmed the entry, or it is committed
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

namespace dunlin::rules {

class postponed_writes {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = time_point::duration;

  // The interval is that of the pacer for the writes (base/batch_pacer.hpp).
  explicit postponed_writes(duration batch_interval) : interval_(batch_interval) {}

  // `overlaps`: an earlier store still waits for its answer.
  void note_store(uint32_t messages, bool overlaps, time_point now);
  void note_commit(duration took);        // of a write that was not postponed
  void note_confirmation(duration took);  // of a request to the backend

  struct forecast {
    duration until_sent{0};
    bool follows_request = false;  // it may have to await the response to another one
    duration oldest{0};            // the age of the oldest message that is not confirmed
    bool is_quiet = false;         // as in batch_pacer
  };
  // If the backend would confirm a new message before its commit: when to write it at the latest.
  std::optional<time_point> try_postpone(const forecast& f, time_point now);

  void add(uint64_t sequence, time_point due) { held_.push_back({sequence, due}); }
  time_point due() const { return held_.empty() ? time_point::max() : held_.front().due; }
  void begin_writing();  // of all that were added
  void end_before(uint64_t sequence);
  bool has_unwritten() const { return !held_.empty() || writing_end_ != 0; }

 private:
  struct entry {
    uint64_t sequence;
    time_point due;
  };
  duration paced_wait() const;

  duration interval_;
  // Averages for one interval.
  double stores_ = 0, messages_ = 0;
  time_point stored_at_, overlapped_at_;
  duration commit_{0};
  std::optional<duration> confirmation_;

  std::deque<entry> held_;
  uint64_t writing_end_ = 0;  // the sequence after the last one that is being written; 0: none
};

}  // namespace dunlin::rules
