// The spool entries of an outbound rule whose messages are not all sent. Pure.
//
// Used by outbound_core. The oldest entries are in memory (the window), up to a limit; the others
// are only on the disk, and are read when the window has room. An entry that was just written goes
// into the window directly when everything before it is there.
//
//   backlog b({.bytes_max = 32 << 20, .entries_max = 1 << 16}, state);
//   if (auto range = b.start_read(now)) read(range->from, range->to);
//   for (auto& e : found) use(b.add_read(e));
//   b.end_read(range->to, found.empty());
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "rules/outbound/lanes.hpp"
#include "rules/record.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

class backlog {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  // Of stores whose answer waits until the messages are sent.
  using tickets = std::vector<uint64_t>;

  struct limits {
    size_t bytes_max;
    size_t entries_max;
  };
  struct entry {  // of the window
    uint64_t slot;
    spool_entry stored;
    tickets waiting;
    size_t bytes = 0;
    uint32_t unfinished = 0;  // messages; set by the caller of add_read()
  };
  struct range {
    uint64_t from, to;
    size_t bytes;
  };
  struct removal {
    uint64_t before, next_message;
  };
  struct damage {
    uint64_t messages = 0;
    tickets waiting = {};
  };

  backlog(limits l, const spool_state& state);

  // The entry is on the disk now. Null when it is not in the window.
  entry* add_written(spool_entry e, tickets waiting);

  // What to read next. Nothing when a read runs, when the window is more than half full or when it
  // holds all entries.
  std::optional<range> start_read(time_point now);
  entry& add_read(spool_entry e);
  void end_read(uint64_t to, bool found_nothing);
  void fail_read(time_point retry_at);

  // Messages that were missing among those read since the last call: their part of the disk was
  // damaged.
  damage take_damage() { return std::exchange(damage_, {}); }

  // The message is sent, expired or a dead letter. Returns the stores to answer now.
  tickets finish(const message_ref& m);
  // The stores that wait for this entry, which they no longer do.
  tickets take_waiting(uint64_t sequence);
  // Removes the finished entries at the front. The spool can forget them too.
  std::optional<removal> remove_finished();

  // The records of a message's entry, from the message on.
  std::string_view records_from(const message_ref& m) const;
  // Reads the message into `out` and returns the size of its record; 0 when it is damaged.
  size_t read_message(const message_ref& m, device_message& out) const;
  uint64_t number_of(const message_ref& m) const;
  int64_t stored_ms(const message_ref& m) const { return at(m).stored.stored_ms; }

  uint64_t messages() const { return messages_; }
  uint64_t bytes() const { return bytes_; }
  int64_t oldest_ms() const;  // when the oldest entry was stored; 0: there is none
  // Whether more messages will enter the window without any of those in it being finished.
  bool has_more_to_read() const { return reading_ || (on_disk_only() && has_room()); }
  bool read_failed() const { return read_failed_; }
  time_point due() const;  // when a failed read is to be tried again; max(): none has failed

 private:
  struct position {
    uint64_t entry;
    uint64_t message;  // the number of its first one
  };
  bool on_disk_only() const { return read_next_.entry < written_next_.entry; }
  bool has_room() const {
    return window_bytes_ <= limits_.bytes_max / 2 && window_.size() <= limits_.entries_max / 2;
  }
  entry& add(spool_entry e, tickets waiting);
  void pass_missing(position to);
  entry& at(const message_ref& m) { return window_[m.slot - first_slot_]; }
  const entry& at(const message_ref& m) const { return window_[m.slot - first_slot_]; }

  limits limits_;
  std::deque<entry> window_;
  uint64_t first_slot_ = 0;  // of window_.front()
  size_t window_bytes_ = 0;

  // Entries from read_next_ to written_next_ are only on the disk.
  position read_next_, written_next_;
  uint64_t reading_to_message_ = 0;
  damage damage_;
  int64_t oldest_on_disk_ms_;  // approximate
  std::unordered_map<uint64_t, tickets> waiting_on_disk_;
  bool reading_ = false, read_failed_ = false;
  time_point read_retry_;

  uint64_t messages_, bytes_;  // of window and disk
};

}  // namespace dunlin::rules
