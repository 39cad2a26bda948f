// One process's connections to the fake database, on the test's clock: what postgresql::database
// does with threads. It beats with the real postgresql::lease, and expels silent nodes.
//
// A call is sent, executed and answered in separate steps, so a fault can come between any two. A
// write is executed once however often it is sent, a read each time. Nobody sees a commit before a
// standby has it, so a failover is an outage here.
//
//   database_connection c(tables, random, "n1");  auto store = c.make_store(offset_ms);
//   tables.pass(10);  c.work();
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/client/lease.hpp"
#include "tests/fakes/database/tables.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::fakes {

class database_connection {
 public:
  struct faults {
    // They wait, as TCP retransmits them.
    bool holds_requests = false, holds_responses = false;
    // Now and then a request takes seconds, or a connection breaks before the response.
    bool flaky = false;
    bool paused = false;  // the process; what it has sent still arrives
    int64_t row_ms = 0;   // added to a claim or a release, for each session
  };
  faults fault;
  std::set<int32_t> reachable;  // as database::set_reachable()

  database_connection(tables& t, seeded_random& r, std::string name)
      : tables_(t), random_(r), id_(t.join(std::move(name))) {}

  // `offset_ms`: as shared_store::wall_clock_offset_ms(). The connection must outlive the store.
  std::unique_ptr<inbox::shared_store> make_store(int64_t offset_ms);
  // Takes each lane's call as far as the time allows.
  void work();
  // The process has ended. What it has sent still arrives.
  void end();
  // Destroys the calls that are left, with what their callbacks hold.
  void discard_calls() { lanes_ = {}; }
  void observe(std::function<void(inbox::cluster_view)> on_beat) {
    observers_.push_back(std::move(on_beat));
  }

  int32_t id() const { return id_; }
  // The process has learnt that it was expelled, and has to exit.
  bool is_fenced() const { return fenced_; }
  void fence() { fenced_ = true; }

 private:
  class store;
  static constexpr int64_t timeout_ms = 5000;  // of a call

  struct call {
    bool writes = false;
    std::function<std::function<void()>()> execute = {};  // returns the response
    std::function<void()> response = {};
    size_t rows = 0;
  };
  enum class stage : uint8_t { idle, requested, executed };
  struct lane {
    std::deque<call> calls = {};
    stage at = stage::idle;
    int64_t due_ms = 0, sent_ms = 0;
    uint64_t after_beats = 0;  // the next attempt waits for a later beat
  };
  // In this order the calls of each lane commit.
  enum lane_number : uint8_t { beats, messages, sessions, kept, matches, loads, lane_count };

  int64_t latency();
  void advance(lane& l);
  void abandon(lane& l);
  void send_beat();
  void beat_confirmed(int64_t sent_ms, const inbox::cluster_view& view);

  tables& tables_;
  seeded_random& random_;
  const int32_t id_;
  postgresql::lease lease_;
  std::array<lane, lane_count> lanes_;
  std::vector<std::function<void(inbox::cluster_view)>> observers_;
  int64_t next_beat_ms_ = 0, routes_seen_ = 0;
  uint64_t beats_ = 0;
  bool fenced_ = false, ended_ = false;
};

}  // namespace dunlin::fakes
