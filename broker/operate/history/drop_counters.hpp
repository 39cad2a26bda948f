// Turns a client's drops for one reason into one event, for an hour or until its next other
// event. One broadcast can cause drops for any number of clients, so these events have their own
// limits, and use none of those of the other events. Pure; a part of history_recorder.
//
//   if (!counters.add("lamp", "queue_full", 1, config, now_us)) ...  // over a limit
//   counters.sweep(1000, config, now_us, batch);
#pragma once

#include <map>

#include "broker/operate/history/store.hpp"

namespace dunlin::operate {

class drop_counters {
 public:
  using events = std::vector<history_event>;
  static constexpr size_t memory_bytes_max = 32 << 20;

  // `now_us` becomes the time of a new event, so it must be unique.
  bool add(std::string_view client_id, std::string_view reason, uint64_t count,
           const proto::History& c, int64_t now_us);

  // These append the events whose counts have changed. Each replaces its former version.
  void report(std::string_view client_id, events& out);
  void report_all(events& out);
  void close(std::string_view client_id, events& out);
  // Visits the next `most`. Reports a counter when it is new, a minute old, and at its end.
  void sweep(size_t most, const proto::History& c, int64_t now_us, events& out);

 private:
  struct counter {
    std::string reason;
    int64_t at_us = 0;
    uint64_t count = 0, reported = 0;
    bool is_young = true;
  };
  using by_client = std::multimap<std::string, counter, std::less<>>;
  static constexpr size_t counter_bytes = 144;  // in memory, without the client ID

  static void report_one(by_client::value_type& entry, events& out);
  by_client::iterator close_one(by_client::iterator at, events& out);

  by_client all_;
  std::string sweep_from_;
  size_t memory_bytes_ = 0;
  double stored_bytes_ = 0;  // a leaky bucket
  int64_t leaked_us_ = 0;
};

}  // namespace dunlin::operate
