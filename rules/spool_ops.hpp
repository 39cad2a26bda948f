// What the writer thread of the spool on the local disk is asked to do. Private to spool.cpp.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "rules/dead_letters.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

// What the spool knows of one rule. Its members are the writer's, but for `dead`, which the mutex
// guards.
struct rule_log {
  std::string rule;
  uint64_t bytes_total = 0;  // of all entries ever appended
  uint64_t low = 0;          // entries below are removed
  uint64_t reclaimed = 0;    // ... and their files looked for, up to here
  uint64_t next = 0;         // behind the last entry
  uint64_t empty_at = 0;     // bytes_total when it was last empty
  std::chrono::steady_clock::time_point flush_at = {};  // the earliest next one for this log
  std::unique_ptr<dead_letters> dead;
  // The sources of this start. They are written with the first entry, so a full disk can start.
  std::vector<property> unwritten_meta;
};

struct append_op {
  rule_log* log;
  spool_entry entry;
  bool durable;
  spool::done answer;
};
struct remove_op {
  rule_log* log;
  uint64_t before, next_message;
  uint64_t from = 0;  // where it began, to go back to when the write fails
};
struct dead_op {
  std::string rule;  // an operator can name one that is being detached
  std::vector<dead_letter> letters;
  spool::done answer;
  uint64_t remove = 0;  // so many, before it adds `letters`
  uint64_t first = 0;   // when they were counted
  dead_letter_limit limit = {};
};
struct meta_op {
  std::string key, value;
  bool once = false;  // it is durable, and replaces no value
};
struct rules_op {
  std::promise<absl::StatusOr<std::vector<std::string>>>* answer;
};
// Reads what a rule has. The writer does it, since other rules may be running.
struct attach_op {
  std::string rule;
  std::promise<absl::StatusOr<spool_state>>* answer;
};
struct detach_op {
  std::string rule;
};
// A read that has found damaged files. The writer repairs them and reads again.
struct read_op {
  std::string rule;
  uint64_t from, to;
  size_t bytes_max;
  std::function<void(spool::entries)> answer;
};
using write_op =
    std::variant<append_op, remove_op, dead_op, meta_op, rules_op, attach_op, detach_op, read_op>;

}  // namespace dunlin::rules
