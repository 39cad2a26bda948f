// The outcome of a run, and its three forms: a table for people, JSON for programs, an exit code.
//
// Used by main. Nothing is told that was not verified: a run that was cut off says so, and is not a
// success.
#pragma once

#include <optional>
#include <string>

#include "load/engine.hpp"
#include "load/options.hpp"
#include "load/verify.hpp"

namespace dunlin::load {

struct memory_use {
  const char* of;  // "connection", "subscription", "message"
  uint64_t before = 0, after = 0, items = 0;
  double each() const { return items == 0 ? 0 : (double(after) - double(before)) / double(items); }
};

struct outcome {
  std::string error;  // why there was no run
  bool interrupted = false;
  uint64_t clients = 0, connected = 0, subscriptions = 0;
  double connect_seconds = 0, subscribe_seconds = 0;
  interval connecting;  // what it cost
  std::optional<memory_use> memory;
  std::optional<interval> traffic;
  std::optional<drain_end> drained;
  double retained_seconds = 0;  // from SUBSCRIBE until all retained messages were there
  std::optional<queue_check> queue;
  uint64_t resident_max = 0;
  verdict checked;
  failover_figures failover;
  fleet_figures fleet;
  latencies latency;
  double start_skew_s = 0;     // see engine::start_skew_seconds()
  uint64_t sessions_left = 0;  // that could not be deleted
  std::string tls;             // the version, cipher and key exchange
};

// How many workers' figures this worker reports.
inline uint32_t workers_in(const options& o) { return o.worker == 0 ? o.workers : 1; }

inline uint64_t reports_missing(const outcome& r) {
  return r.queue ? r.queue->missing : r.checked.missing - r.checked.commands_missing;
}

// The rate of a fleet's count, also if the run ended early.
inline double fleet_rate(const options& o, const outcome& r, uint64_t count) {
  const bool early = r.traffic && (r.interrupted || !r.error.empty());
  const double seconds = early ? r.traffic->seconds() : o.seconds;
  return seconds > 0 ? double(count) / seconds : 0;
}

enum exit_code {
  ok = 0,
  failed = 1,
  loss = 2,
  duplicate = 3,
  reordered = 4,
  goal_missed = 5,
  not_held = 6
};

exit_code judge(const options& o, const outcome& r);
// "ok" only if the whole run was verified and held its load, which exit code 0 alone does not say.
const char* verdict_text(const options& o, const outcome& r);
std::string to_text(const options& o, const outcome& r);
std::string to_json(const options& o, const outcome& r);

}  // namespace dunlin::load
