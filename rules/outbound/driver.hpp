// Runs an outbound_core for an actor: carries out its effects on the spool and the message queue,
// and brings their results back to the core.
//
// Used by the outbound and the status actor. Spool and queue answer on threads of their own, so
// each result comes as a message, `progress`, which the actor passes on.
//
//   driver run(self, config);
//   run.store(records, count, [](ec result) { ... });
//   run.handle(progress);  // for each `progress` that the actor gets
//   if (run.done()) self->quit();
#pragma once

#include <caf/all.hpp>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <variant>
#include <vector>

#include "base/completion_guard.hpp"
#include "rules/change_rule.hpp"
#include "rules/outbound/core.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/spool.hpp"
#include "runtime/local_message.hpp"

namespace dunlin::rules {

// The results of effects, and timers.
namespace input {
struct entry_written {
  absl::Status result;
};
struct entry_committed {
  uint64_t sequence;
  absl::Status result;
};
struct entries_read {
  uint64_t to;
  spool::entries entries;
};
struct batch_sent {
  uint64_t id;
  queue_result result;
};
struct dead_letters_written {
  size_t count;
  absl::Status result;
};
struct wake {};
struct stop_now {};  // stop_timeout is over
}  // namespace input
using driver_input =
    std::variant<input::entry_written, input::entry_committed, input::entries_read,
                 input::batch_sent, input::dead_letters_written, input::wake, input::stop_now>;
struct progress {
  std::shared_ptr<driver_input> what;
  uint64_t adoption = 0;  // as in driver_config
};

struct driver_config {
  outbound_options options;
  spool_state state;
  std::shared_ptr<spool> store;
  std::shared_ptr<message_queue> queue;
  std::function<int64_t()> wall_ms;  // milliseconds since the epoch
  std::chrono::milliseconds stop_timeout{5000};
  uint64_t adoption = 0;  // numbers the drivers of adopted spools; 0: the rule's own
  bool held = false;      // at first; see outbound_core::hold()
  std::shared_ptr<load_observer> observer;  // may be null
};

class driver {
 public:
  driver(caf::local_actor* self, driver_config config);

  // Calls `answer` with ec::none when the records are taken. It does not call it when the actor
  // ends before that, unless the actor calls answer_all().
  void store(rules::store s, std::function<void(ec)> answer);
  // As in hold_until_spooled.
  void hold_until_written(completion_guard hold, bool is_urgent);
  void handle(const progress& p);
  void change(const change_rule& c);
  // Sends nothing new and waits for what is in flight, at most for stop_timeout.
  void stop();
  bool done() const { return done_; }  // after stop(): the actor can quit
  void answer_all(ec result);
  rule_status status();
  // As in outbound_core.
  void hold(bool held);
  bool has_more_to_send() const { return core_.has_more_to_send(); }
  bool skip();
  bool has_room_for_letters() const;

 private:
  void note_spool();
  void run();  // carries out what the core has decided
  void carry_out(effect::write_entry& e);
  void carry_out(effect::write_held&) { config_.store->write_held(rule_); }
  void carry_out(effect::read_entries& e);
  void carry_out(effect::remove_entries& e);
  void carry_out(effect::send_batch& e);
  void carry_out(effect::write_dead_letters& e);
  void carry_out(effect::answer& e);
  void on(const input::entry_written& i);
  void on(const input::entry_committed& i) { core_.entry_committed(i.sequence, i.result, now()); }
  void on(input::entries_read& i);
  void on(const input::batch_sent& i);
  void on(const input::dead_letters_written& i);
  void on(const input::wake&);
  void on(const input::stop_now&) { done_ = true; }
  // Sends an input to the actor, from any thread.
  std::function<void(driver_input)> poster() const;
  void schedule(std::chrono::steady_clock::time_point when, driver_input what);
  void schedule_wake();
  void report_load();
  void log_state();
  void log_drops();
  bool state_is_logged() const;
  instant now() const;

  caf::local_actor* self_;
  driver_config config_;
  std::shared_ptr<message_queue> next_queue_;  // for when the core has changed its options
  outbound_core core_;
  const std::string rule_;
  const std::string log_;  // names its entries in the spool
  // The core writes in rounds, and what it takes during one round goes into the next.
  size_t writes_in_round_ = 0;
  std::vector<completion_guard> held_for_round_, held_for_next_round_;
  std::unordered_map<uint64_t, std::function<void(ec)>> tickets_;
  uint64_t next_ticket_ = 1;
  std::chrono::steady_clock::time_point wake_at_ = std::chrono::steady_clock::time_point::max();
  bool stopping_ = false, done_ = false;
  bool is_observed_ = false;  // the observer wants to be called again

  std::string logged_state_ = "running";
  std::chrono::steady_clock::time_point log_state_after_, log_letters_after_, log_drops_after_;
  uint64_t letters_unlogged_ = 0;
};

}  // namespace dunlin::rules

DUNLIN_LOCAL_MESSAGE(dunlin::rules::progress)
