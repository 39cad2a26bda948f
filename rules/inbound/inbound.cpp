#include "rules/inbound/inbound.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/log.hpp"
#include "base/stable_hash.hpp"
#include "rules/change_rule.hpp"
#include "rules/definition.hpp"
#include "rules/inbound/backlog_age.hpp"
#include "rules/inbound/commands.hpp"
#include "rules/inbound/events.hpp"
#include "rules/inbound/spooled_commits.hpp"
#include "rules/inbound/verdict.hpp"
#include "rules/rate_meter.hpp"
#include "rules/retry.hpp"
#include "runtime/told.hpp"

namespace dunlin::rules {
namespace {

using inbound_impl =
    inbound_actor::extend<caf::reacts_to<inbound_progress>, caf::reacts_to<change_rule>>;

constexpr uint32_t ack_attempts_max = 5;
constexpr std::chrono::seconds inbound_log_interval{10};
constexpr std::chrono::milliseconds blocked_poll{500};
constexpr size_t reported_reason_bytes_max = 300;
constexpr size_t reporting_batches_max = 16;  // then the rule receives nothing

struct inbound_state {
  static inline const char* name = "inbound";
  inbound_config config;
  rule_status counters;
  source_ptr from;  // null: the rule receives nothing, since it is paused, removed or waiting
  backlog_age age;  // of `from`
  std::shared_ptr<spooled_commits> commits;
  std::shared_ptr<std::atomic<bool>> runs = std::make_shared<std::atomic<bool>>(false);
  std::shared_ptr<const std::function<bool()>> renews;  // as in receive_request
  rate sent;
  uint32_t failures = 0;    // receives in a row
  uint32_t working = 0;     // batches that the broker has
  size_t calls = 0;         // receive() calls that run at the same time, at most
  size_t per_call = 1;      // messages; one until the broker has said how many it can take
  bool has_window = false;  // it has said so
  pacer pace;
  std::deque<received_commands> commands;  // only the first is with the broker, to keep their order
  dead_letter_count unwritten;             // dead letters on their way to the spool
  bool blocked = false;                    // a message needs a dead letter, and they are full
  size_t blocked_calls = 0;                // that begin again when there is room
  size_t reporting = 0;                    // batches whose receipts are on their way to the spool
  size_t reporting_calls = 0;              // that begin again when one of them is there
  bool stopping = false;
  bool checks_broker = false;                          // a check_broker is scheduled
  std::chrono::steady_clock::time_point response_due;  // of the broker, while it has batches
  std::chrono::steady_clock::time_point log_after, log_letters_after;
  uint64_t letters_unlogged = 0;
  std::string logged = "running";
};
using self_ptr = told<inbound_impl::stateful_base<inbound_state>>*;

void receive_next(self_ptr self, const source_ptr& from);

void post(const caf::actor& to, event e) {
  caf::anon_send(to, inbound_progress{std::make_shared<event>(std::move(e))});
}
void post_later(self_ptr self, std::chrono::milliseconds wait, event e) {
  self->delayed_send(self, wait, inbound_progress{std::make_shared<event>(std::move(e))});
}

void set_state(self_ptr self, std::string state, const std::string& error) {
  auto& s = self->state;
  if (s.from) s.counters.state = s.blocked ? "blocked" : std::move(state);
  if (!error.empty()) {
    s.counters.last_error = error;
    s.counters.last_error_ms = s.config.wall_ms();
  }
  auto now = self->clock().now();
  if (s.counters.state == s.logged || now < s.log_after) return;
  s.logged = s.counters.state;
  s.log_after = now + inbound_log_interval;
  const bool healthy = s.logged == "running" || s.logged == "standby";
  log::write(healthy ? log::level::info : log::level::warn, "rule_state",
             {{"rule", s.counters.id}, {"state", s.logged}, {"error", error}});
}

void done_with(self_ptr self, size_t messages) {
  auto& lag = self->state.counters.lag;
  lag -= std::min<uint64_t>(lag, messages);
}

// --- acknowledging ---

void ack(self_ptr self, const source_ptr& from, std::vector<queue_message> messages,
         uint32_t attempts = 0) {
  if (messages.empty()) return;
  for (auto& m : messages) m.body.clear();  // an acknowledgement does not need it
  auto copy = messages;
  from->queue->ack(from->topic, from->group, std::move(copy),
                   [to = caf::actor_cast<caf::actor>(self), from, messages = std::move(messages),
                    attempts](queue_result r) mutable {
                     post(to, ack_answered{from, std::move(messages), attempts, std::move(r)});
                   });
}

void nack(self_ptr self, const source_ptr& from, std::vector<nack_delivery> all) {
  done_with(self, all.size());
  for (auto& n : all) {
    // The answer does not matter: without a nack the queue delivers it again too, but later.
    from->queue->nack(from->topic, from->group, std::move(n.message), n.delay, [](queue_result) {});
  }
}

dead_letter_count letters_of(const inbound_state& s) {
  dead_letter_count all = s.config.store->count_dead_letters(s.config.rule.id());
  all.messages += s.unwritten.messages;
  all.bytes += s.unwritten.bytes;
  return all;
}

// The reason can quote a property of any size and content.
void report_dead_letters(self_ptr self, const std::vector<dead_letter>& letters) {
  auto& s = self->state;
  std::string reason = letters.back().reason.substr(0, reported_reason_bytes_max);
  std::ranges::replace_if(
      reason, [](char c) { return c < ' ' || c > '~'; }, '?');
  if (!s.blocked) set_state(self, s.counters.state, "dead letter: " + reason);
  s.letters_unlogged += letters.size();
  const auto now = self->clock().now();
  if (now < s.log_letters_after) return;
  s.log_letters_after = now + inbound_log_interval;
  log::warn("rule_dead_letters", {{"rule", s.counters.id},
                                  {"count", std::exchange(s.letters_unlogged, 0)},
                                  {"code", letters.back().code},
                                  {"reason", reason}});
}

// Those without room go back to the backend. A retried letter takes the place of its former self.
void write_dead_letters(self_ptr self, const source_ptr& from, std::vector<dead_delivery> all) {
  if (all.empty()) return;
  auto& s = self->state;
  dead_letter_count kept = letters_of(s), size;
  std::vector<dead_letter> letters;
  std::vector<dead_delivery> dead;
  std::vector<nack_delivery> back;
  for (auto& d : all) {
    // One that still has its receipt had no room a moment ago.
    if (d.receipt || (!kept.has_room(s.config.rule) && !d.message.is_letter)) {
      back.push_back({std::move(d.message), std::chrono::seconds(0)});
      continue;
    }
    for (auto* count : {&kept, &size, &s.unwritten}) count->add(d.letter);
    letters.push_back(std::move(d.letter));
    dead.push_back(std::move(d));
  }
  if (!back.empty()) {
    if (!std::exchange(s.blocked, true)) post_later(self, blocked_poll, look_for_room{});
    set_state(self, "blocked", dead_letters_are_full);
    nack(self, from, std::move(back));
  }
  if (letters.empty()) return;
  report_dead_letters(self, letters);
  const bool adds = std::ranges::any_of(dead, [](const auto& d) { return !d.message.is_letter; });
  s.config.store->add_dead_letters(
      s.config.rule.id(), std::move(letters),
      [to = caf::actor_cast<caf::actor>(self), from, dead = std::move(dead),
       size](absl::Status status) mutable {
        post(to, dead_letters_written{from, std::move(dead), std::move(status), size});
      },
      adds ? dead_letter_limit::of(s.config.rule) : dead_letter_limit{});
}

void on(self_ptr self, look_for_room&) {
  auto& s = self->state;
  if (s.stopping) return;
  if (s.counters.state != "removed" && !letters_of(s).has_room(s.config.rule))
    return post_later(self, blocked_poll, look_for_room{});
  s.blocked = false;
  set_state(self, "running", "");
  for (size_t n = std::exchange(s.blocked_calls, 0); n > 0; --n) receive_next(self, s.from);
}

void on(self_ptr self, ack_answered& s) {
  if (s.result.what == outcome::ok) {
    done_with(self, s.messages.size());
    return;
  }
  set_state(self, self->state.counters.state, "acknowledging: " + s.result.error);
  if (s.result.what == outcome::refused || ++s.attempts >= ack_attempts_max) {
    done_with(self, s.messages.size());  // the queue delivers them again
    return;
  }
  post_later(self, retry_wait(self->state.config.rule, s.attempts + 1),
             ack_again{s.from, std::move(s.messages), s.attempts});
}

void on(self_ptr self, ack_again& a) { ack(self, a.from, std::move(a.messages), a.attempts); }

void on(self_ptr self, dead_letters_written& b) {
  self->state.unwritten.messages -= b.size.messages;
  self->state.unwritten.bytes -= b.size.bytes;
  std::vector<queue_message> messages;
  for (auto& d : b.dead) messages.push_back(std::move(d.message));
  if (!b.status.ok()) {
    set_state(self, "retrying", std::string(b.status.message()));
    nack(self, b.from, give_back(std::move(messages), self->state.config.rule));
    return;
  }
  self->state.counters.dead_letters += messages.size();
  ack(self, b.from, std::move(messages));
}

void end_undelivered(self_ptr self, const source_ptr& from, undelivered failed) {
  auto& s = self->state;
  s.counters.expired += std::exchange(failed.expired, 0);
  const auto receipts = failed.take_receipts(
      failed.dead.empty() ? dead_letter_count{} : letters_of(s), s.config.rule);
  if (receipts.empty()) {
    ack(self, from, std::move(failed.discarded));
    return write_dead_letters(self, from, std::move(failed.dead));
  }
  ++s.reporting;
  const auto held = std::make_shared<undelivered>(std::move(failed));
  s.config.commands.report(receipts, [to = caf::actor_cast<caf::actor>(self), from, held](bool ok) {
    post(to, receipts_written{from, std::move(*held), ok});
  });
}

// Without their receipts the messages return to the queue, so that the others need not wait.
void on(self_ptr self, receipts_written& w) {
  auto& s = self->state;
  --s.reporting;
  for (size_t n = std::exchange(s.reporting_calls, 0); n > 0; --n) receive_next(self, s.from);
  if (w.ok) return end_undelivered(self, w.from, std::move(w.failed));
  set_state(self, "retrying", "a rule for receipts does not accept them now");
  const auto& r = s.config.rule;
  nack(self, w.from, give_back(w.failed.take_returning(r, s.config.wall_ms()), r));
  write_dead_letters(self, w.from, std::move(w.failed.dead));
}

// --- receiving ---

void on_injected(self_ptr self, const source_ptr& from, std::vector<queue_message> messages,
                 const injected& answer, size_t largest) {
  auto& s = self->state;
  const uint64_t window = std::min(answer.window_messages, answer.window_bytes / largest);
  s.per_call = std::max<uint64_t>(1, window / s.calls);
  s.has_window = true;
  auto v = judge(std::move(messages), answer.results, s.config.rule, s.config.wall_ms());
  s.counters.sent += v.met;
  s.counters.refused += v.refused;
  s.sent.add(v.met, self->clock().now());
  if (v.no_receiver + v.refused > 0 && !s.blocked) {
    set_state(self, s.counters.state,
              v.refused > 0 ? "receivers refuse messages" : "no device receives a message");
  }
  ack(self, from, std::move(v.ack));
  nack(self, from, std::move(v.nack));
  end_undelivered(self, from, std::move(v.failed));
}

// The rule keeps waiting. The broker still delivers the batch, so returning it to the queue would
// repeat a long broadcast without end.
void on(self_ptr self, check_broker) {
  auto& s = self->state;
  s.checks_broker = s.working > 0;
  if (!s.checks_broker) return;
  if (self->clock().now() >= s.response_due)
    set_state(self, "retrying",
              "the broker did not respond yet: it waits for its store or a blocked receiver, or "
              "writes a large broadcast");
  post_later(self, blocked_poll, check_broker{});
}

// The row of calls goes on when both this actor and the broker have let go of `pause`.
void inject_batch(self_ptr self, const source_ptr& from, sorted_batch b) {
  auto& s = self->state;
  if (++s.working == 1) s.response_due = self->clock().now() + s.config.inject_timeout;
  if (!s.checks_broker) on(self, check_broker{});
  s.pace.add(s.config.rule, b.inject.size(), self->clock().now());
  size_t largest = 1;
  for (const auto& m : b.inject) largest = std::max(largest, m.payload.size() + m.topic.size());
  const auto messages = std::make_shared<std::vector<queue_message>>(std::move(b.injected));
  completion_guard pause([to = self->address(), from, at = s.pace.next()] {
    if (const auto rule = caf::actor_cast<caf::actor>(to)) post(rule, receive_again{from, at});
  });
  self->request(s.config.ingress, caf::infinite,
                inject{std::move(b.inject), from->queue->bridge(), pause,
                       stable_hash(s.config.rule.id())})
      .then(
          [self, from, messages, largest, pause](const injected& answer) {
            auto& s = self->state;
            const auto now = self->clock().now();
            if (now >= std::exchange(s.response_due, now + s.config.inject_timeout))
              set_state(self, "running", "");
            on_injected(self, from, std::move(*messages), answer, largest);
            --s.working;
          },
          [self, from, messages](const caf::error& e) {
            auto& s = self->state;
            s.counters.refused += messages->size();
            set_state(self, "retrying", "the broker did not respond: " + self->system().render(e));
            nack(self, from, give_back(std::move(*messages), s.config.rule));
            --s.working;
          });
}

void pass_on(self_ptr self, const source_ptr& from, std::vector<queue_message> messages) {
  auto& s = self->state;
  auto b = sort_out(std::move(messages), s.config.rule, s.config.wall_ms());
  end_undelivered(self, from, std::move(b.failed));
  if (b.inject.empty()) return receive_next(self, from);
  inject_batch(self, from, std::move(b));
}

void submit_commands(self_ptr self) {
  self->state.config.commands.submit(
      self->state.commands.front().batch.commands,
      [to = caf::actor_cast<caf::actor>(self)](std::vector<command_result> results) {
        post(to, commands_answered{std::move(results)});
      });
}

void on(self_ptr self, submit_again&) {
  auto& s = self->state;
  if (s.stopping) return self->quit();  // the queue delivers them again
  if (s.from) return submit_commands(self);
  if (s.counters.state != "removed") return post_later(self, blocked_poll, submit_again{});
  for (received_commands& held : std::exchange(s.commands, {}))
    for (auto* all : {&held.batch.deliveries, &held.others})
      nack(self, held.from, give_back(std::move(*all), s.config.rule));
}

void on(self_ptr self, commands_answered& a) {
  auto& s = self->state;
  received_commands& first = s.commands.front();
  verdict v = settle(first.batch, a.results, s.config.rule, s.config.wall_ms());
  s.counters.sent += v.met;
  s.sent.add(v.met, self->clock().now());
  s.pace.add(s.config.rule, v.met, self->clock().now());
  ack(self, first.from, std::move(v.ack));
  end_undelivered(self, first.from, std::move(v.failed));
  const bool has_failed = !first.batch.error.empty() && first.batch.device_backlog == 0;
  set_state(self, has_failed ? "retrying" : "running", first.batch.error);
  if (!first.batch.commands.empty())
    return post_later(self, has_failed ? blocked_poll : busy_device_poll(first.batch),
                      submit_again{});
  if (first.others.empty() && !s.has_window)
    inject_batch(self, first.from, {});  // to learn it, since messages may follow the commands
  else if (first.others.empty())
    post(caf::actor_cast<caf::actor>(self), receive_again{first.from, s.pace.next()});
  else
    pass_on(self, first.from, std::move(first.others));
  s.commands.pop_front();
  if (!s.commands.empty()) submit_commands(self);
}

void on_failure(self_ptr self, const source_ptr& from, const queue_result& why) {
  auto& s = self->state;
  if (s.stopping || from != s.from) return receive_next(self, from);
  const bool misconfigured = why.what != outcome::retry;
  set_state(self, misconfigured ? "misconfigured" : "retrying", why.error);
  const auto& r = s.config.rule;
  ++s.failures;
  post_later(self, misconfigured ? retry_max(r) : retry_wait(r, s.failures), receive_again{from});
}

// For a rule that receives nothing. Its other open calls may get the messages again, each once.
void leave_in_queue(self_ptr self, messages_received& g) {
  std::vector<nack_delivery> all;
  for (auto& m : g.what.messages) all.push_back({std::move(m), std::chrono::seconds(1)});
  nack(self, g.from, std::move(all));
}

void on(self_ptr self, messages_received& g) {
  auto& s = self->state;
  for (queue_message& m : g.what.messages)
    if (m.available_ms > 0) m.born_ms = m.available_ms;  // expiry and age count from then
  if (g.from == s.from) s.age.answered(g.what, s.config.wall_ms());
  if (const std::string& warning = g.what.result.warning; !warning.empty()) {
    log::warn("rule_warning", {{"rule", s.counters.id}, {"warning", warning}});
    set_state(self, s.counters.state, warning);
  }
  if (g.what.result.what != outcome::ok) return on_failure(self, g.from, g.what.result);
  if (g.from == s.from)
    for (; s.calls < g.what.calls; ++s.calls) receive_next(self, g.from);
  s.counters.lag += g.what.messages.size();
  if (!s.from) return leave_in_queue(self, g);
  s.failures = 0;
  if (g.from == s.from) set_state(self, g.what.standby ? "standby" : "running", "");
  s.counters.taken += g.what.messages.size();
  command_batch batch = take_commands(g.what.messages, s.config.rule);
  if (batch.commands.empty()) return pass_on(self, g.from, std::move(g.what.messages));
  s.commands.push_back({g.from, std::move(batch), std::move(g.what.messages)});
  if (s.commands.size() == 1) submit_commands(self);
}

void on(self_ptr self, receive_again& r) {
  const auto now = self->clock().now();
  if (r.at <= now || self->state.stopping) return receive_next(self, r.from);
  post_later(self, std::chrono::ceil<std::chrono::milliseconds>(r.at - now), receive_again{r.from});
}

void on(self_ptr self, stop_now&) { self->quit(); }

// The next one of a row of calls. The row ends when the rule has changed meanwhile.
void receive_next(self_ptr self, const source_ptr& from) {
  auto& s = self->state;
  if (s.stopping) {
    if (s.working == 0 && s.counters.lag == 0) self->quit();
    return;
  }
  if (!from || from != s.from) return;
  const auto& c = s.config;
  // Retried dead letters must still reach the rule, since they make room.
  if (s.blocked && !from->queue->returns_letters()) {
    ++s.blocked_calls;
    return;
  }
  if (s.reporting >= reporting_batches_max) {
    ++s.reporting_calls;
    return;
  }
  const size_t most = std::min(
      {c.messages_max, s.per_call, std::max<size_t>(1, pacer::batch_max(c.rule) / s.calls)});
  s.age.called(c.wall_ms());
  from->queue->receive({from->topic, from->group, most, s.blocked ? blocked_poll : c.poll,
                        c.invisible, s.calls, 0, from->commits, s.blocked, from->gauge, s.renews},
                       [to = caf::actor_cast<caf::actor>(self), from](received r) {
                         post(to, messages_received{from, std::move(r)});
                       });
}

// Puts the rule in force that the configuration has.
void begin(self_ptr self, bool removed) {
  auto& s = self->state;
  const auto& r = s.config.rule;
  show_definition(r, s.counters);
  s.counters.type = "inbound";
  s.failures = 0;
  s.blocked_calls = s.reporting_calls = 0;
  s.pace = {};
  s.age = {};
  if (!s.commits || !s.commits->belongs_to(r))
    s.commits = std::make_shared<spooled_commits>(s.config.store, r);
  if (!removed && s.config.queue->starts_at_creation())
    s.commits->note_existence(s.config.changed_ms);
  const source_ptr before = std::exchange(s.from, nullptr);
  s.counters.state = removed            ? "removed"
                     : r.paused()       ? "paused"
                     : s.config.serving ? "running"
                                        : "waiting";
  const bool runs = s.counters.state == "running";
  *s.runs = runs;
  if (before && (!runs || before->queue != s.config.queue)) before->queue->release();
  if (removed && s.counters.lag == 0) s.renews = nullptr;
  if (!runs) return;
  if (!s.renews)  // other nodes must get the messages that this rule holds but cannot deliver
    s.renews =
        std::make_shared<std::function<bool()>>([runs = s.runs, is_cut_off = s.config.is_cut_off] {
          return *runs && !(is_cut_off && is_cut_off());
        });
  s.from = std::make_shared<source>(source{s.config.queue, r.queue(), r.group(), s.commits});
  if (s.blocked) s.counters.state = "blocked";
  s.calls = std::max(1u, r.in_flight_max() / 4);
  for (size_t n = s.calls; n > 0; --n) receive_next(self, s.from);
}

void on_change(self_ptr self, const change_rule& c) {
  auto& s = self->state;
  if (s.stopping) return;
  s.config.rule = c.rule;
  s.config.queue = c.queue;
  s.config.serving = c.serving;
  s.config.changed_ms = c.time_ms;
  begin(self, c.removed);
}

void on_stop(self_ptr self) {
  auto& s = self->state;
  if (s.stopping) return;
  s.stopping = true;
  *s.runs = false;
  s.counters.state = "stopped";
  post_later(self, s.config.stop_timeout, stop_now{});
  receive_next(self, s.from);
}

rule_status status_of(self_ptr self) {
  auto& s = self->state;
  rule_status status = s.counters;
  status.rate = s.sent.per_second(self->clock().now());
  if (!s.from) return status;
  const int64_t now_ms = s.config.wall_ms();
  int64_t since_ms = s.age.since_ms(*s.from->gauge, now_ms);
  for (const received_commands& waiting : s.commands)
    for (const queue_message& m : waiting.batch.deliveries)
      since_ms = earlier_ms(since_ms, m.born_ms);
  status.oldest_ms = now_ms - earlier_ms(since_ms, now_ms);
  status.backlog = s.from->gauge->messages;
  return status;
}

inbound_impl::behavior_type inbound(self_ptr self, std::shared_ptr<inbound_config> config) {
  self->state.config = std::move(*config);
  begin(self, false);
  return {
      [self](const describe&) { return status_of(self); },
      [self](const change_rule& c) { on_change(self, c); },
      [self](const stop&) { on_stop(self); },
      [self](const inbound_progress& p) {
        std::visit([self](auto& e) { on(self, e); }, *p.what);
        auto& s = self->state;
        if (s.stopping && s.working == 0 && s.counters.lag == 0) self->quit();
      },
  };
}

}  // namespace

inbound_actor spawn_inbound(caf::actor_system& system, inbound_config config) {
  return system.spawn(inbound, std::make_shared<inbound_config>(std::move(config)));
}

}  // namespace dunlin::rules
