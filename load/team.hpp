// Several dunlin-load on different machines that load a broker together (--workers). They wait for
// each other between the phases of a run, and worker 0 merges their results. With one worker, every
// call succeeds at once.
//
// Used by main and the scenarios.
//   team t(options);
//   if (t.gather().empty()) { connect(); if (t.meet()) measure(); t.merge(result); }
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "load/options.hpp"

namespace dunlin::load {

struct outcome;

class team {
 public:
  explicit team(const options& o);
  ~team();
  team(const team&) = delete;
  team& operator=(const team&) = delete;

  // Returns when all workers are there, or says what is wrong after --setup-max.
  std::string gather();
  // Returns when all workers have called it; at worker 0, with the text of each. Nothing if a
  // worker has failed.
  std::optional<std::vector<std::string>> meet(const std::string& text = {});
  // Makes every later meet() of all workers fail.
  void give_up(const std::string& why);
  // During the measurement: whether a worker has ended or given up. Does not wait.
  bool has_failed();
  const std::string& error() const { return error_; }
  // Gives the result to worker 0. There, it becomes the result of all workers.
  void merge(outcome& r);

  // When the last meet() was complete, in ns. At worker 0, no other worker had gone on by then.
  uint64_t met_at() const { return met_at_; }
  // Each worker stamps its messages with this number plus its index.
  uint32_t first_run_id() const { return first_run_id_; }
  // At worker 0, by worker: what to add to its timestamps (modulo 2^64) to get those of this clock.
  const std::vector<uint64_t>& clock_offsets() const { return clock_offsets_; }

 private:
  std::string wait_for_others();
  std::string admit(int fd);
  bool compare_clock(size_t other);
  std::string find_first();
  std::string join(int fd);
  std::optional<std::string> await(size_t other);
  void fail(const std::string& why);
  double patience_s() const;

  const options& options_;
  uint32_t first_run_id_;
  uint64_t met_at_ = 0;
  std::vector<uint64_t> clock_offsets_ = {0};
  std::string error_;
  std::vector<int> others_;  // connections to workers 1, 2 ...; at those: the one to worker 0
};

}  // namespace dunlin::load
