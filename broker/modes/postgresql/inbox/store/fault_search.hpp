// Finds the sessions that make a batched call fail with a data error, and runs it without them.
//
// An error belongs to a session only if the call succeeds without any session, the same statements
// succeed for a new session, and the call fails again for that session alone. Any other error is
// the database's: the lane reports it, and the whole call is repeated after the next beat.
//
// The search uses trials, which are rolled back, so the call still commits once and atomically.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/modes/postgresql/client/database.hpp"

namespace dunlin::inbox {

// The session that a part of a call is about. It has an id or a queue, or both.
struct suspect {
  postgresql::key id{};
  int64_t queue = 0;
  uint64_t position = 0;  // from which its queue is read
  std::string client_id = {};
};

// How a store runs a call. The default suits calls that have no parts.
struct attempt {
  postgresql::call_mode mode = postgresql::call_mode::postpone;
  // Gets a data error, and the success of a trial.
  std::function<void(const absl::Status&)> ended = {};
  std::function<void()> too_slow = {};  // as in postgresql::completion
};

// By the index of the part. Empty: none is.
class omitted_parts {
 public:
  omitted_parts() = default;
  omitted_parts(size_t parts, bool omitted) : omitted_(parts, omitted) {}
  bool empty() const { return omitted_.empty(); }
  bool contains(size_t part) const { return !empty() && omitted_[part]; }
  void set(size_t part, bool omitted) { omitted_[part] = omitted; }

 private:
  std::vector<bool> omitted_;
};

// Called on a lane's thread, before the failed call has a reply. It disconnects the client.
using failure_handler = std::function<void(const std::string& client_id)>;

struct divisible_call {
  postgresql::lane* lane = nullptr;
  size_t parts = 0;
  std::function<suspect(size_t part)> session_of = {};
  std::function<void(const omitted_parts&, attempt)> run = {};
};

void run_without_failed_sessions(postgresql::database& db, failure_handler on_failure,
                                 divisible_call call);

}  // namespace dunlin::inbox
