// What one client sends and receives and what happens to it, as a ring of events. An operator reads
// it while sessions on any reactor write. Thread-safe.
//
// A trace ends at its time. When it has too many events, or too large ones, it removes the oldest
// and counts them as lost.
//   auto t = all.start({.client_id = "c1", .milliseconds = 60'000}, limits, now_ms);
//   (*t)->record({.what = "in", .packet = "PUBLISH"}, now_ms);
//   trace::page p = (*t)->read(0, 100, now_ms);   // go on with read(p.next, ...)
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace dunlin::operate {

struct trace_event {
  uint64_t number = 0;  // from 1; record() gives it
  int64_t at_ms = 0;    // since the epoch
  std::string what{};   // in, out, or what happened: connected, dropped, held, ...
  std::string packet{};
  std::string topic{};  // or the filters
  int qos = -1;         // -1: has none
  bool retain = false, dup = false;
  uint32_t packet_id = 0;
  uint64_t bytes = 0;  // of the packet
  std::string reason{};
  std::string detail{};
  std::string payload{};  // when it was asked for, cut

  size_t footprint() const {
    return sizeof *this + topic.size() + reason.size() + detail.size() + payload.size();
  }
};

struct trace_request {
  std::string client_id;
  uint64_t milliseconds = 60'000;
  // Kept until they are read; traces::start() cuts both to what the configuration allows.
  uint32_t events_max = UINT32_MAX;
  uint64_t bytes_max = UINT64_MAX;
  uint32_t payload_bytes = 0;  // shown of each payload; 0: none
};

class trace {
 public:
  trace(uint64_t id, trace_request r, uint64_t now_ms)
      : id_(id), request_(std::move(r)), ends_ms_(now_ms + request_.milliseconds) {}

  uint64_t id() const { return id_; }
  const trace_request& request() const { return request_; }
  uint64_t ends_ms() const { return ends_ms_; }
  bool over(uint64_t now_ms) const {
    return ended_.load(std::memory_order_relaxed) || now_ms >= ends_ms_;
  }

  void record(trace_event e, uint64_t now_ms);
  void end();  // wakes all waiters

  struct page {
    std::vector<trace_event> events;
    uint64_t next = 0;  // `after` of the next read()
    uint64_t lost = 0;  // events that were removed between `after` and the first of these
    bool over = false;  // there will be no more events
  };
  page read(uint64_t after, size_t max, uint64_t now_ms) const;

  // Calls `wake` once, from any thread, as soon as there is an event after number `after`, the
  // trace is over or wake_up() gets the returned ticket. Ticket 0: `wake` has been called already.
  uint64_t wait(uint64_t after, uint64_t now_ms, std::function<void()> wake);
  void wake_up(uint64_t ticket);
  static constexpr size_t waiters_max = 16;  // wait() calls `wake` of any further one at once

 private:
  struct waiter {
    uint64_t ticket;
    std::function<void()> wake;
  };

  const uint64_t id_;
  const trace_request request_;
  const uint64_t ends_ms_;
  std::atomic<bool> ended_{false};
  mutable std::mutex mutex_;
  std::deque<trace_event> events_;
  uint64_t last_ = 0;   // number of the newest event
  uint64_t bytes_ = 0;  // of all events here
  uint64_t last_ticket_ = 0;
  std::vector<waiter> waiters_;
};
using trace_ptr = std::shared_ptr<trace>;

}  // namespace dunlin::operate
