// Finds the slow subscribers: those that do not keep up with their messages, and how far behind
// each is.
//
// A session that falls behind (unsent output, a queue, many messages without an acknowledgement)
// makes a `lag`, which is listed on the lag_board of its thread until the connection ends. A
// session that loses a message has one until it ends. Sessions that keep up cost nothing.
// `dunlin slow` asks the board of each reactor:
//   lag_board::of_this_thread()->worst(rank::bytes, 20, now_ms)
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/operate/session_facts.hpp"

namespace dunlin {
class paused_rules;
}

namespace dunlin::operate {

struct slow_subscriber {
  std::string client_id, address;
  uint64_t unsent_bytes = 0;
  uint64_t queued_messages = 0, queued_bytes = 0;
  uint64_t in_flight = 0;
  uint64_t latency_ms = 0;  // from sending to acknowledgement, of one sampled message at a time
  uint64_t behind_ms = 0;   // time since it last kept up; 0: it keeps up now
  uint64_t held = 0;        // how often it held back its publishers
  uint64_t dropped = 0;     // messages that its session has lost
  bool slow = false;
  backlog_facts backlog = {};
  bool has_owner = true;  // else it is only in the database
  bool is_group = false;  // then `client_id` is "$share/name/filter"
};

enum class rank { bytes, messages, latency, behind, held, dropped };
uint64_t score(const slow_subscriber& s, rank by);
// The `most` worst, the worst first, without those whose score is 0.
std::vector<slow_subscriber> rank_by(std::vector<slow_subscriber> all, rank by, size_t most);

class lag_board;

class lag {
 public:
  // A session with this many unacknowledged messages is behind.
  static constexpr size_t in_flight_min = 128;
  using describe = slow_subscriber (*)(const void* owner, uint64_t now_ms);

  // Lists itself on the board of this thread, which must also destroy it. `d` describes the owner.
  lag(const void* owner, describe d);
  ~lag();
  lag(const lag&) = delete;
  lag& operator=(const lag&) = delete;

  // Reports whether the owner is behind now. `first` counts the messages that were acknowledged so
  // far, `next` those that were sent.
  void observe(bool behind, uint64_t first, uint64_t next, uint64_t now_ms);
  // Output that the client has yet to take; it counts as kept memory (base/kept_bytes.hpp).
  void set_unsent(size_t bytes);
  uint64_t latency_ms(uint64_t now_ms) const;
  uint64_t behind_ms(uint64_t now_ms) const { return since_ms_ ? now_ms - since_ms_ : 0; }

  uint64_t held = 0;
  std::shared_ptr<paused_rules> paused;  // the inbound rules that wait for the owner; null: none
  bool offline = false;                  // the owner, which is only ranked by what it has lost
  uint64_t dropped() const { return drops_ ? drops_->all.count : 0; }
  drop_summary drops() const { return drops_ ? drops_->all : drop_summary{}; }
  // Adds lost messages. If these are the first for their reason since a connection ended, returns a
  // count that goes on until the next one ends. `reason` lives as long as the process.
  std::shared_ptr<const std::atomic<uint64_t>> add_dropped(uint64_t n, std::string_view reason,
                                                           int64_t at_ms);
  // Forgets all but the sum of the drops.
  void end_connection();

 private:
  friend class lag_board;
  const void* owner_;
  describe describe_;
  std::shared_ptr<lag_board> board_;  // outlives its thread
  size_t place_ = 0;
  uint64_t since_ms_ = 0;
  size_t unsent_ = 0;
  uint64_t probe_ = 0, probe_since_ms_ = 0;  // a message in flight, and when it was sent
  uint64_t last_latency_ms_ = 0;
  struct drop_counts {
    drop_summary all;
    std::vector<std::pair<std::string_view, std::shared_ptr<std::atomic<uint64_t>>>> by_reason;
  };
  std::unique_ptr<drop_counts> drops_;  // null: none
};

class lag_board {
 public:
  // A ranking in steps, between which the thread serves its clients.
  struct search {
    rank by = rank::bytes;
    size_t most = 0;
    size_t unchecked = SIZE_MAX;
    std::vector<slow_subscriber> worst = {};
  };
  static constexpr size_t sessions_per_step = 512;

  static const std::shared_ptr<lag_board>& of_this_thread();
  bool step(search& s, uint64_t now_ms) const;  // true: the search is complete
  // All steps at once.
  std::vector<slow_subscriber> worst(rank by, size_t most, uint64_t now_ms) const;
  size_t size() const { return all_.size(); }

 private:
  friend class lag;
  std::vector<lag*> all_;
};

}  // namespace dunlin::operate
