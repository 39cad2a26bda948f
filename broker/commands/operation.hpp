// What the API, rules and sessions ask of the command service (service.hpp), and what they get.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>

#include "broker/commands/transitions.hpp"

namespace dunlin::command {

using clock = std::chrono::steady_clock;

// A command that was transmitted, and whose reply would still count.
struct awaited_reply {
  std::string id = {};
  int64_t number = 0;
  ReplySource source = {};
  clock::time_point deadline = {};
  bool is_acknowledged = false;
  bool is_inherited = false;  // from an earlier connection
};

struct result {
  outcome what = outcome::unknown;
  Record record = {};  // committed; empty if there is none
  std::string error = {};
  clock::time_point deadline = {};  // not later than the record's, whatever the store's clock says
  bool is_damaged = false;          // why it is `unknown`: a repetition fails too, until a repair
  std::vector<awaited_reply> awaited = {};  // by number
  int64_t queue_length = 0;                 // of a client that is `busy`
};

using abandon_flag = std::shared_ptr<std::atomic<bool>>;

struct operation {
  std::string client_id = {}, id = {};
  transition what = query{};
  std::function<void(const result&)> done = {};  // optional; runs once, and must not block
  abandon_flag abandoned = {};        // once set, it ends as `unknown` unless it has begun
  clock::time_point wait_until = {};  // a query waits so long for a final state
  bool needs_confirmed_load = false;  // set by the service

  template <class... T>
  bool is() const {
    return (std::holds_alternative<T>(what) || ...);
  }
  bool is_from_backend() const { return is<submission, query, cancel>(); }
};

// The oldest deliverable command of a client. It may be outdated: begin_attempt decides.
struct offer {
  Record record;
  Content content;
};

}  // namespace dunlin::command
