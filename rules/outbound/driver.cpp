#include "rules/outbound/driver.hpp"

#include <utility>

#include "base/log.hpp"

namespace dunlin::rules {
namespace {

constexpr std::chrono::seconds log_interval{10};        // at least, between two lines of one kind
constexpr std::chrono::milliseconds load_interval{64};  // at most, while the load is observed

}  // namespace

driver::driver(caf::local_actor* self, driver_config config)
    : self_(self),
      config_(std::move(config)),
      core_(config_.options, config_.state),
      rule_(config_.options.rule.id()),
      log_(config_.adoption == 0 ? rule_ : config_.state.source) {
  core_.hold(config_.held, now());
  run();
}

instant driver::now() const { return {self_->clock().now(), config_.wall_ms()}; }

std::function<void(driver_input)> driver::poster() const {
  return [to = caf::actor_cast<caf::actor>(self_), n = config_.adoption](driver_input e) {
    caf::anon_send(to, progress{std::make_shared<driver_input>(std::move(e)), n});
  };
}

void driver::note_spool() {
  core_.set_short_of_space(config_.store->is_short_of_space());
  core_.set_has_written_entries(config_.store->has_written_entries(rule_));
}

void driver::store(rules::store s, std::function<void(ec)> answer) {
  auto ticket = next_ticket_++;
  tickets_.emplace(ticket, std::move(answer));
  note_spool();
  core_.store(ticket, std::move(s.records), s.count, now(), s.must_be_written, s.may_wait,
              s.may_overfill, s.may_drop);
  run();
}

void driver::hold_until_written(completion_guard hold, bool is_urgent) {
  (core_.has_next_round() ? held_for_next_round_ : held_for_round_).push_back(std::move(hold));
  if (is_urgent) core_.hurry_next_round(now());
  run();
}

void driver::handle(const progress& p) {
  note_spool();
  std::visit([this](auto& e) { on(e); }, *p.what);
  run();
}

void driver::change(const change_rule& c) {
  auto next = core_.options();
  next.rule = c.rule;
  next.removed = c.removed;
  next.limits = c.queue->limits();
  next_queue_ = c.queue;
  core_.change(std::move(next), now());
  run();
}

void driver::on(const input::entry_written& i) {
  core_.entry_written(i.result, now());
  if (--writes_in_round_ == 0) held_for_round_.clear();
}

void driver::on(input::entries_read& i) {
  if (i.entries.ok()) {
    core_.entries_read(std::move(*i.entries), i.to, now());
  } else {
    core_.read_failed(i.entries.status(), now());
  }
}

void driver::on(const input::batch_sent& i) {
  if (!i.result.warning.empty())
    log::warn("rule_warning", {{"rule", rule_}, {"warning", i.result.warning}});
  core_.batch_sent(i.id, i.result, now());
}

void driver::on(const input::dead_letters_written& i) {
  core_.dead_letters_written(i.count, i.result, now());
}

void driver::on(const input::wake&) {
  const instant t = now();
  // Otherwise this timer was superseded, and would duplicate the one that is pending.
  if (t.at >= wake_at_) wake_at_ = std::chrono::steady_clock::time_point::max();
  core_.wake(t);
}

void driver::run() {
  if (next_queue_ && !core_.changing()) config_.queue = std::move(next_queue_);
  for (auto effects = core_.take_effects(); !effects.empty(); effects = core_.take_effects()) {
    for (auto& e : effects) std::visit([this](auto& x) { carry_out(x); }, e);
  }
  if (writes_in_round_ == 0) held_for_round_.clear();
  report_load();
  log_state();
  schedule_wake();
  if (stopping_ && core_.idle()) done_ = true;
}

void driver::report_load() {
  const proto::Rule& rule = core_.options().rule;
  if (!config_.observer || config_.adoption != 0) return;
  const instant t = now();
  core_.set_short_of_space(config_.store->is_short_of_space());
  if (!is_observed_ && rule.when_blocked() != proto::Rule::WAIT && core_.room(t) > 0) return;
  rule_load load = core_.load(t);
  load.is_bridge = !config_.queue->bridge().empty();
  is_observed_ = config_.observer->observe(rule, load);
  core_.note_refused(config_.observer->take_refused(), t);
}

void driver::carry_out(effect::write_entry& e) {
  if (writes_in_round_++ == 0) held_for_round_ = std::exchange(held_for_next_round_, {});
  auto written = [post = poster()](absl::Status s) { post(input::entry_written{std::move(s)}); };
  if (!e.is_postponed)
    return config_.store->append(rule_, std::move(e.entry), e.durable, std::move(written));
  auto committed = [post = poster(), sequence = e.entry.sequence](absl::Status s) {
    post(input::entry_committed{sequence, std::move(s)});
  };
  config_.store->hold(rule_, std::move(e.entry), std::move(written), std::move(committed));
}

void driver::carry_out(effect::read_entries& e) {
  config_.store->read(log_, e.from, e.to, e.bytes,
                      [post = poster(), to = e.to](spool::entries found) {
                        post(input::entries_read{to, std::move(found)});
                      });
}

void driver::carry_out(effect::remove_entries& e) {
  config_.store->remove(log_, e.before, e.next_message);
}

void driver::carry_out(effect::send_batch& e) {
  config_.queue->send(core_.options().rule.queue(), std::move(e.batch),
                      [post = poster(), id = e.id](queue_result r) {
                        post(input::batch_sent{id, std::move(r)});
                      });
}

void driver::carry_out(effect::write_dead_letters& e) {
  dead_letter_count kept = config_.store->count_dead_letters(rule_);
  size_t count = 0;
  while (count < e.letters.size() && kept.has_room(core_.options().rule))
    kept.add(e.letters[count++]);
  if (count == 0) return core_.dead_letters_written(0, absl::OkStatus(), now());
  e.letters.resize(count);
  letters_unlogged_ += count;
  if (auto t = self_->clock().now(); t >= log_letters_after_) {
    log::warn("rule_dead_letters", {{"rule", rule_},
                                    {"count", letters_unlogged_},
                                    {"code", e.letters.back().code},
                                    {"reason", e.letters.back().reason}});
    letters_unlogged_ = 0;
    log_letters_after_ = t + log_interval;
  }
  config_.store->add_dead_letters(
      rule_, std::move(e.letters),
      [post = poster(), count](absl::Status s) {
        post(input::dead_letters_written{count, std::move(s)});
      },
      dead_letter_limit::of(core_.options().rule));
}

void driver::carry_out(effect::answer& e) {
  if (e.result == ec::dropped) log_drops();
  for (auto ticket : e.tickets) {
    if (auto node = tickets_.extract(ticket)) node.mapped()(e.result);
  }
}

void driver::schedule(std::chrono::steady_clock::time_point when, driver_input what) {
  auto to = caf::actor_cast<caf::strong_actor_ptr>(self_);
  self_->clock().schedule_message(
      when, std::move(to),
      caf::make_mailbox_element(
          nullptr, caf::make_message_id(), {},
          progress{std::make_shared<driver_input>(std::move(what)), config_.adoption}));
}

void driver::schedule_wake() {
  auto when = core_.due();
  if (!state_is_logged()) when = std::min(when, log_state_after_);
  if (is_observed_) when = std::min(when, self_->clock().now() + load_interval);
  if (when >= wake_at_) return;
  wake_at_ = when;
  schedule(when, input::wake{});
}

void driver::stop() {
  if (stopping_) return;
  stopping_ = true;
  core_.stop(now());
  schedule(self_->clock().now() + config_.stop_timeout, input::stop_now{});
  run();
}

void driver::answer_all(ec result) {
  for (auto& [ticket, answer] : std::exchange(tickets_, {})) answer(result);
}

void driver::hold(bool held) {
  if (std::exchange(config_.held, held) == held) return;
  core_.hold(held, now());
  run();
}

bool driver::skip() {
  const bool skipped = core_.skip(now());
  run();
  return skipped;
}

bool driver::has_room_for_letters() const {
  return config_.store->count_dead_letters(rule_).has_room(core_.options().rule);
}

rule_status driver::status() { return core_.status(now()); }

void driver::log_drops() {
  const auto t = self_->clock().now();
  if (t < log_drops_after_) return;
  log_drops_after_ = t + std::chrono::minutes(1);
  log::warn("rule_dropping", {{"rule", rule_}, {"dropped", status().dropped}});
}

bool driver::state_is_logged() const { return core_.state() == logged_state_ || stopping_; }

// Logs each change of state. When the queue fails again and again it logs one line in log_interval.
void driver::log_state() {
  if (state_is_logged()) return;
  auto t = self_->clock().now();
  const auto is_fault = [](std::string_view s) {
    return s == "retrying" || s == "misconfigured" || s == "blocked";
  };
  const bool failing = is_fault(core_.state());
  if ((failing || is_fault(logged_state_)) && core_.state() != "removed" && t < log_state_after_)
    return;
  auto s = core_.status(now());
  logged_state_ = s.state;
  log_state_after_ = t + log_interval;
  log::write(failing ? log::level::warn : log::level::info, "rule_state",
             {{"rule", rule_},
              {"state", s.state},
              {"lag", s.lag},
              {"error", failing ? s.last_error : std::string()}});
}

}  // namespace dunlin::rules
