#include "broker/routing/queues/group_backlog.hpp"

#include <algorithm>

#include "base/log.hpp"
#include "broker/core/shared_group.hpp"
#include "broker/core/sweep_step.hpp"

namespace dunlin {

void group_backlog::attach(backlog_part& p) {
  p.rest->attach(home_, [this, &p](const backlog::answer& a) {
    backlog::result r = a(tally_);
    const bool has_read = !r.messages.empty();
    take_result(p, std::move(r));
    // The backlogs of members are interleaved on the disk. If one ended before the next began, the
    // store would rewrite the others to free its space.
    const topic_settings& topics = node_.in_force().topics;
    const std::string_view name = group_.name.view();
    if (has_read && parts_.size() > 1 && parts_.front().get() == &p && !own_ &&
        !topics.queue_of(name) && !core::keeps_order(topics.strategy_of(name)))
      std::rotate(parts_.begin(), parts_.begin() + 1, parts_.end());
    changed_();
  });
}

// After each call that gives `tally_` to the part's backlog.
void group_backlog::take_result(backlog_part& p, backlog::result r) {
  for (core::finished& f : std::exchange(tally_.finished, {}))
    p.ended.finished.push_back(std::move(f));
  for (core::delivery& d : r.messages) stage(ready_, std::move(d), p);
  if (r.unreadable > 0)
    log::error("messages_unreadable", {{"client_id", group_.text()}, {"messages", r.unreadable}});
}

core::amount group_backlog::waiting() const {
  core::amount sum{returned_.size() + ready_.size(), staged_bytes_};
  for (const part_ptr& p : parts_) sum += p->rest->length();
  return sum += in_first_;
}

core::stored_message group_backlog::oldest() const {
  for (const std::deque<item>* staged : {&returned_, &ready_})
    if (!staged->empty()) return {staged->front().what.msg};
  for (const part_ptr& p : parts_) {
    if (!p->first.empty()) return {p->first.front().msg};
    if (!p->rest->waiting().empty()) return p->rest->waiting().oldest();
  }
  return {};
}

// -- messages come ------------------------------------------------------------

uint64_t group_backlog::own_queue(bool is_declared) {
  if (own_ && own_->is_declared == is_declared) return own_->queue;
  if (!own_) {
    own_ =
        parts_.emplace_back(std::make_shared<backlog_part>(node_, group_, node_.disk->new_queue()));
    own_->rest->set_highest_in_front(0);
    attach(*own_);
    node_.queues->hold(own_->queue, group_);
  }
  own_->is_declared = is_declared;
  node_.queues->store_for_groups(own_->queue, is_declared, own_->sets_rate);
  return own_->queue;
}

void group_backlog::store_sets_rate(bool sets_rate) {
  if (!own_ || own_->sets_rate == sets_rate) return;
  own_->sets_rate = sets_rate;
  node_.queues->store_for_groups(own_->queue, own_->is_declared, sets_rate);
}

void group_backlog::add(core::delivery&& d) {
  if (d.exempt) return stage(returned_, std::move(d), *own_);
  watch_expiry(d.msg->expires_ms());
  own_->rest->add(std::move(d));
}

void group_backlog::reject(core::delivery&& d, reason why) {
  ++own_->taken;
  drop({std::move(d), own_.get()}, why);
}

void group_backlog::add(std::shared_ptr<backlog_part> part) {
  for (const core::delivery& d : part->first) in_first_ += {1, d.msg->footprint()};
  tally_.queued += part->first.size() + part->rest->length().messages;
  watch_expiry(home_.now_ms());
  attach(*part);
  part->rest->let_go(1, false);
  parts_.insert(parts_.end() - (own_ ? 1 : 0), std::move(part));
}

void group_backlog::let_go(bool has_takers) {
  constexpr size_t without_takers = 50;
  constexpr uint64_t with_takers_bytes = 16 << 20;
  if (!own_) return;
  const guard::kept_memory& kept = node_.guard.kept;
  const uint64_t bytes = own_->rest->waiting().bytes_in_memory();
  if (kept.is_short() || bytes > std::min(kept.queue_max(has_takers), with_takers_bytes))
    own_->rest->let_go(1, has_takers);
  else if (!has_takers)
    own_->rest->let_go(without_takers, false);
}

// -- messages go --------------------------------------------------------------

void group_backlog::stage(std::deque<item>& to, core::delivery&& d, backlog_part& from) {
  ++from.taken;
  staged_bytes_ += d.msg->footprint();
  to.push_back({std::move(d), &from});
}

bool group_backlog::refill() {
  constexpr core::amount ahead{2048, 1 << 20};
  const auto has_enough = [&] { return core::amount{ready_.size(), staged_bytes_}.reaches(ahead); };
  for (const part_ptr& p : parts_) {
    for (; !p->first.empty() && !has_enough(); p->first.pop_front()) {
      in_first_ = in_first_ - core::amount{1, p->first.front().msg->footprint()};
      stage(ready_, std::move(p->first.front()), *p);
    }
    if (has_enough()) break;
    take_result(*p, p->rest->read(ahead.messages, tally_));
    if (!p->rest->waiting().empty()) break;
  }
  return !returned_.empty() || !ready_.empty();
}

const core::delivery* group_backlog::front() {
  while (!returned_.empty() || !ready_.empty()) {
    const core::delivery& d = (returned_.empty() ? ready_ : returned_).front().what;
    if (!d.msg->expired(home_.now_ms())) return &d;
    drop(pop(), &core::tally::expired);
  }
  return nullptr;
}

group_backlog::item group_backlog::pop() {
  std::deque<item>& from = returned_.empty() ? ready_ : returned_;
  item i = std::move(from.front());
  from.pop_front();
  staged_bytes_ -= i.what.msg->footprint();
  return i;
}

mqtt::message_ptr group_backlog::lend() {
  item i = pop();
  mqtt::message_ptr msg = i.what.msg;
  ++tally_.given_back;
  loans_.emplace(msg.get(), std::move(i));
  return msg;
}

store::request& group_backlog::take() {
  item i = pop();
  store::request& ended = i.from->ended;
  ++tally_.given_back;
  finish(std::move(i));
  return ended;
}

void group_backlog::finish(item&& i) {
  --i.from->taken;
  i.from->ended.finished.push_back({std::move(i.what.msg), i.what.share});
}

bool group_backlog::finish_loan(const mqtt::message& m) {
  auto loan = loans_.extract(&m);
  if (loan) finish(std::move(loan.mapped()));
  return bool{loan};
}

bool group_backlog::return_loan(const mqtt::message& m) {
  auto loan = loans_.extract(&m);
  if (!loan) return false;
  ++tally_.queued;
  staged_bytes_ += m.footprint();
  returned_.push_back(std::move(loan.mapped()));
  return true;
}

// -- messages that nobody gets ------------------------------------------------

void group_backlog::drop(item&& i, reason why) {
  tally_.drop(i.what, why);
  finish(std::move(i));
}

bool group_backlog::drop_oldest(reason why, size_t most) {
  if (returned_.empty() && ready_.empty()) {
    const auto p = std::ranges::find_if(
        parts_, [](const part_ptr& i) { return !i->first.empty() || !i->rest->waiting().empty(); });
    if (p == parts_.end()) return false;
    if ((*p)->first.empty()) {
      (*p)->rest->drop_oldest(tally_, why, most);
      take_result(**p);
      return true;
    }
    refill();
  }
  drop(pop(), why);
  return true;
}

void group_backlog::drop_expired() {
  front();
  for (const part_ptr& p : parts_) p->rest->drop_expired(tally_);
}

void group_backlog::watch_expiry(uint64_t at_ms) {
  at_ms = std::max(at_ms, swept_until_ms_);
  if (at_ms >= sweep_ms_) return;
  sweep_ms_ = at_ms;
  home_.timers().set(sweep_timer_, at_ms);
}

// As in session/subscriber/expiry_sweep.hpp, a search of a long queue earns a pause.
void group_backlog::sweep() {
  constexpr size_t removals_max = 16'384, examined_per_ms = 200;
  constexpr uint64_t pause_ms = 1000;
  core::sweep_step step{.now_ms = home_.now_ms(), .removals_left = removals_max};
  front();
  for (const part_ptr& p : parts_) {
    p->rest->sweep(step, tally_);
    take_result(*p);
  }
  const bool has_more = step.removals_left == 0;
  swept_until_ms_ = step.now_ms + step.kept / examined_per_ms + (has_more ? 0 : pause_ms);
  sweep_ms_ = mqtt::message::never;
  watch_expiry(has_more ? step.now_ms : step.next_ms);
  changed_();
}

// -- the store ----------------------------------------------------------------

void group_backlog::write() {
  std::erase_if(parts_, [this](const part_ptr& p) {
    p->rest->write();
    if (!p->ended.finished.empty() || !p->ended.changes.empty()) {
      p->ended.queue = p->queue;
      // Without a callback, the store waits for other work.
      const bool is_urgent = p->ended.sync == store::sync_need::always;
      node_.disk->write(std::exchange(p->ended, {}),
                        is_urgent ? [](bool) {} : store::session_store::answer());
    }
    const bool has_ended =
        p != own_ && p->taken == 0 && p->first.empty() && p->rest->waiting().empty();
    if (has_ended) node_.queues->release(p->queue, group_);
    return has_ended;
  });
}

void group_backlog::end() {
  own_.reset();
  write();
}

}  // namespace dunlin
