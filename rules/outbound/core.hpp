// What an outbound rule decides: which batches it sends, when it tries again, what it removes from
// its spool. Pure: inputs come with the time, and the decisions are effects that the caller carries
// out.
//
// Used by the driver, which does that for the rule's actor, and by tests.
//
//   outbound_core core(options, state);
//   core.store(ticket, records, count, now);
//   for (outbound_effect& e : core.take_effects()) carry_out(e);
//   if (now.at >= core.due()) core.wake(now);
//
// The way of a message: store() -> write_entry -> entry_written() -> the backlog's window -> a lane
// -> send_batch -> batch_sent() -> remove_entries. With acknowledge: stored the publisher gets its
// answer after entry_written(); with acknowledge: delivered after batch_sent(). The latter does not
// wait for the spool's fsync: a crash loses only messages that no publisher was told are taken.
// A postponed write takes the second way, and entry_committed() can answer before batch_sent().
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/batch_pacer.hpp"
#include "proto/config.pb.h"
#include "rules/errors.hpp"
#include "rules/interfaces.hpp"
#include "rules/outbound/backlog.hpp"
#include "rules/outbound/batch_builder.hpp"
#include "rules/outbound/entry_writer.hpp"
#include "rules/outbound/failure_tolerance.hpp"
#include "rules/outbound/lanes.hpp"
#include "rules/outbound/postponed_writes.hpp"
#include "rules/outbound/replica_wait.hpp"
#include "rules/outbound/set_aside.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/rate_meter.hpp"
#include "rules/retry.hpp"
#include "rules/rule_load.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

struct instant {
  std::chrono::steady_clock::time_point at;
  int64_t ms = 0;  // since the epoch
};

struct outbound_options : batch_options {
  size_t window_bytes_max = 32 << 20;     // records in memory; the others wait in the spool
  size_t window_entries_max = 1 << 16;    // likewise
  size_t unwritten_bytes_max = 64 << 20;  // taken and not yet on disk; over: ec::overloaded
  size_t entry_bytes_max = 1 << 20;       // stores that come together share an entry up to this
  bool removed = false;                   // as in change_rule

  bool keeps_order() const {
    return rule.order() == proto::Rule::DEVICE || limits.order == message_queue::ordering::total;
  }
};

namespace effect {
struct write_entry {  // answered by entry_written(), in the same order
  spool_entry entry;
  bool durable;
  bool is_postponed = false;  // entry_committed() follows, unless the entry is removed before
};
struct write_held {};  // the postponed entries
struct read_entries {  // answered by entries_read() or read_failed()
  uint64_t from, to;
  size_t bytes;
};
struct remove_entries {
  uint64_t before, next_message;
};
struct send_batch {  // answered by batch_sent()
  uint64_t id;
  std::vector<queue_message> batch;
};
struct write_dead_letters {  // answered by dead_letters_written(); one at a time
  std::vector<dead_letter> letters;
};
struct answer {  // to the callers of store() with these tickets
  std::vector<uint64_t> tickets;
  ec result;  // none: the messages are taken
};
}  // namespace effect
using outbound_effect = std::variant<effect::write_entry, effect::write_held, effect::read_entries,
                                     effect::remove_entries, effect::send_batch,
                                     effect::write_dead_letters, effect::answer>;

class outbound_core {
 public:
  outbound_core(outbound_options options, const spool_state& state);

  void store(uint64_t ticket, std::string records, uint32_t count, instant now,
             bool must_be_written = false, bool may_wait = false, bool may_overfill = false,
             bool may_drop = false);
  void set_short_of_space(bool is_short) { short_of_space_ = is_short; }  // as the spool says
  void set_has_written_entries(bool has) { has_written_entries_ = has; }  // likewise
  // Bytes until the spool is full. A rule that drops messages always has room.
  uint64_t room(instant now) const;
  void note_refused(uint64_t count, instant now);  // messages that the broker has not routed
  // Whether stores wait for a round of writes that has not begun.
  bool has_next_round() const { return next_round_.stores > 0; }
  void hurry_next_round(instant now);  // it is not paced
  void entry_written(const absl::Status& result, instant now);
  void entry_committed(uint64_t sequence, const absl::Status& result, instant now);
  void entries_read(std::vector<spool_entry> entries, uint64_t to, instant now);
  void read_failed(const absl::Status& fault, instant now);
  void batch_sent(uint64_t id, const queue_result& result, instant now);
  // `count`: of the first letters. The list has no room for the others.
  void dead_letters_written(size_t count, const absl::Status& result, instant now);
  void wake(instant now);
  // Puts other options in force as soon as no request is unanswered, and sends nothing until then.
  void change(outbound_options next, instant now);
  bool changing() const { return next_options_.has_value(); }
  const outbound_options& options() const { return options_; }
  void stop(instant now);  // from here on it takes and sends nothing new
  // While true it sends nothing, since older messages of the rule are in another spool.
  void hold(bool held, instant now);
  // False: all that is left has been set aside, or waits for room among the dead letters.
  bool has_more_to_send() const;
  // Makes a dead letter of the oldest message that has failed, at once or when its present attempt
  // fails. False: there is none.
  bool skip(instant now);

  std::vector<outbound_effect> take_effects() { return std::exchange(effects_, {}); }

  // When to call wake(): a batch has waited long enough, or a retry is due. max(): only after the
  // next input.
  std::chrono::steady_clock::time_point due() const;
  // After stop(): no write and no request is unanswered.
  bool idle() const;
  std::string_view state() const;
  rule_status status(instant now);
  rule_load load(instant now) const;

 private:
  using time_point = std::chrono::steady_clock::time_point;

  struct request {
    lane* from = nullptr;  // null: its one message had been set aside
    std::vector<message_ref> messages;
    int64_t built_ms = 0;
    attempts tried;
    uint64_t sent_at_start = 0;  // by the rule, when this attempt began
    time_point started;
    bool waiting = false;      // for its next attempt, at `due`
    bool steps_aside = false;  // at `due` instead
    bool skips = false;        // see skip()
    time_point due;
  };
  struct rejected_message {
    message_ref ref;
    int code = 0;
    std::string reason;
  };
  struct unwritten_letters {
    std::deque<rejected_message> all;
    bool writing = false;
    bool full = false;  // the rule's list of dead letters
    time_point due;
  };
  // Of the message queue, as the last answers tell it.
  enum class health : uint8_t { running, retrying, misconfigured };
  struct queue_state {
    health now = health::running;
    time_point down_since;
    time_point give_place_at;
    // Since it last accepted a message.
    size_t refusals = 0, suspects = 0;
    uint32_t probes = 0;
    // After a timeout: the size of batches, and how long that attempt took.
    uint32_t batch_max = UINT32_MAX;
    std::chrono::steady_clock::duration timeout{0};
    time_point grow_at;
    failure_tolerance tolerance;
    replica_wait replicas;
    uint64_t sent_with_probe = UINT64_MAX;  // by the rule, when the last such wait ended
  };
  struct waiting_round {
    size_t stores = 0, messages = 0;
    bool must_be_written = false, is_urgent = false;
    time_point due = time_point::max();  // while it is paced
  };
  struct written_round {
    time_point started;
    bool answers = false;                 // the publishers, when it is written
    std::optional<time_point> postponed;  // until then
  };
  struct sent_meter {
    std::shared_ptr<histogram> times = std::make_shared<histogram>();
    rate messages;
  };

  // core.cpp: from the publisher to the lanes.
  ec check_store(std::string_view records, uint32_t count, bool overfills) const;
  bool has_backlog(instant now) const;
  bool lacks_shared_space(instant now) const { return short_of_space_ && has_backlog(now); }
  void note_full_spool(bool is_shared_limit, instant now);
  bool drops_when_full() const;
  void drop(uint64_t ticket, uint32_t count, instant now);
  void note_clients(std::string_view records, instant now);
  bool needs_durable_round(instant now) const;
  std::optional<time_point> try_postpone_round(instant now);
  void write_postponed(instant now);
  void write_next_round(instant now);
  void add_to_lanes(backlog::entry& e, instant now);
  void read_ahead(instant now);
  void finish(const message_ref& m);
  void remove_finished();
  void note_error(std::string text, instant now);
  void show_options();
  void use_next_options(instant now);

  // core_send.cpp: from the lanes to the message queue.
  bool sending() const;
  bool expects_confirmations() const {
    return sending() && !stopping_ && queue_.now == health::running;
  }
  bool has_place() const {
    return requests_.size() < options_.rule.in_flight_max() && queue_.replicas.allows(next_id_);
  }
  time_point next_send() const { return std::max(pace_.next(), queue_.replicas.due()); }
  bool has_expired(const device_message& m, instant now) const;
  uint64_t lane_key(const device_message& m) const;
  void send_due(instant now);
  void send_from(lane& l, instant now);
  void send_again(uint64_t id, instant now);
  void send(uint64_t id, request& r, batch_builder& b, instant now);
  void put_back(const std::vector<message_ref>& messages);
  void end_request(uint64_t id, instant now);
  void release_device(const message_ref& set_aside);

  // core_results.cpp: what the message queue has answered.
  bool settle(request& r, const queue_result& result, instant now);
  void on_accepted(const request& r, size_t count, instant now);
  void await_replicas(uint64_t id, const queue_result& result, instant now);
  void halve_batches(const request& too_slow, instant now);
  void on_retry(uint64_t id, const queue_result& result, instant now);
  void on_single_failure(uint64_t id, const queue_result& result, instant now);
  void split(uint64_t id, uint32_t failures, instant now);
  void step_aside(uint64_t id, time_point due, instant now);
  void note_refusals(size_t count, const std::string& reason, instant now);
  void skip_first(uint64_t id, instant now);
  void give_up(const message_ref& m, int code, std::string reason, instant now);
  void write_letters(instant now);

  outbound_options options_;
  std::optional<outbound_options> next_options_;
  std::vector<outbound_effect> effects_;
  entry_writer writer_;
  backlog backlog_;
  lanes lanes_;
  std::map<uint64_t, request> requests_;  // the oldest first
  uint64_t next_id_ = 1;
  set_aside aside_;
  unwritten_letters letters_;
  pacer pace_;
  bool spool_is_shared_;
  uint32_t batch_interval_ms_;
  uint64_t shared_bytes_max_;
  bool short_of_space_ = false, has_written_entries_ = false;
  uint64_t unwritten_messages_ = 0, messages_so_far_, changes_ = 0;  // for load()
  waiting_round next_round_;
  written_round round_;
  postponed_writes postponed_;
  batch_pacer write_pace_;
  recent_clients clients_;

  bool stopping_ = false, held_ = false;
  queue_state queue_;
  bool spool_failed_ = false;
  rule_status counters_;
  time_point dropping_until_ = time_point::min();
  sent_meter sent_;
};

}  // namespace dunlin::rules
