// Collects the events of the durable history, writes them on a thread of its own, and answers
// queries there. Best effort: no caller waits for the store, and what is over a limit is dropped
// and counted. Thread-safe.
//
//   if (history.selects_client(id) && history.admits(history_recorder::priority::low))
//     history.add({.what = "sent", .client_id = id, .message_id = "7"});
//   history.query({.client_id = id, .most = 100}, [](absl::StatusOr<history_page> page) { ... });
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "broker/guard/token_bucket.hpp"
#include "broker/operate/client_events.hpp"
#include "broker/operate/history/drop_counters.hpp"
#include "broker/operate/history/store.hpp"

namespace dunlin::operate {

struct history_page {
  std::vector<history_event> events = {};  // as from history_store::read()
  int64_t last_seen_us = 0;                // the client's last connect or disconnect; 0: unknown
  bool is_behind = false;                  // the store has not taken the latest events
  bool has_gap = false;  // events of any client were over a limit in the query's minutes
};

// '*' in the pattern matches any text.
bool matches_client_pattern(std::string_view pattern, std::string_view id);

class history_recorder {
 public:
  enum class priority : uint8_t { low, medium, high };
  using reply = std::function<void(absl::StatusOr<history_page>)>;
  static constexpr size_t pending_bytes_max = 16 << 20;

  history_recorder(std::unique_ptr<history_store> store, std::string node, const proto::History& c);
  ~history_recorder() { stop(); }
  void configure(const proto::History& c);
  // Writes what is pending. Later events are lost.
  void stop();

  bool selects_client(std::string_view id) const;
  bool selects_topic(std::string_view topic) const;
  // Whether one more event is within the limits. Ask before building it.
  bool admits(priority p);
  // Sets its node, and its time unless it has one.
  void add(history_event e);
  // These two check the selection and the limits themselves.
  void add(std::string_view client_id, const client_event& e);
  void count_drops(std::string_view client_id, std::string_view reason, uint64_t count);

  // Sees all events that were added before. `done` waits while the store is stalled.
  void query(history_query q, reply done);
  bool is_shared() const { return store_->is_shared(); }
  uint64_t dropped() const { return dropped_; }

 private:
  void count_unrecorded();
  // These need the mutex.
  int64_t next_time_us();
  void enqueue(history_event e);
  // These run on the thread.
  void run();
  absl::Status flush();
  void mark_gap();
  absl::Status write_batch();
  absl::Status trim();
  absl::StatusOr<history_page> read(history_query q);
  int64_t oldest_us() const;

  const std::unique_ptr<history_store> store_;
  const std::string node_;
  std::atomic<const proto::History*> config_{nullptr};
  guard::shared_bucket rate_;
  std::atomic<uint64_t> dropped_{0}, pending_bytes_{0};
  std::atomic<int64_t> gap_began_us_{0};  // 0: nothing was dropped since mark_gap()

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<proto::History> configs_;  // readers take no lock, so former ones stay
  std::vector<history_event> pending_;
  drop_counters counters_;
  std::vector<std::pair<history_query, reply>> queries_;
  int64_t last_us_ = 0;
  bool stopping_ = false;

  std::vector<history_event> batch_;  // is repeated until the store has it
  size_t batch_bytes_ = 0;
  uint64_t next_trim_ms_ = 0;
  int64_t gap_marked_us_ = 0;
  std::thread thread_;
};

}  // namespace dunlin::operate
