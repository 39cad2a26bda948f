#include "broker/routing/queues/group_backlog.hpp"

#include <algorithm>

#include "base/log.hpp"
#include "broker/core/shared_group.hpp"
#include "broker/core/sweep_step.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin {

// The store's thread may drop the callback last, so that must not own the part.
template <class Answer, class F>
std::function<void(Answer)> group_backlog::later(const part_ptr& p, F f) {
  return [this, f, &home = home_, part = std::weak_ptr(p)](Answer a) {
    home.post([this, f, part, a = std::move(a)]() mutable {
      const part_ptr alive = part.lock();
      if (!alive) return;
      f(*alive, std::move(a));
      changed_();
    });
  };
}

core::amount group_backlog::waiting() const {
  core::amount sum{returned_.size() + ready_.size(), staged_bytes_};
  for (const part_ptr& p : parts_) sum += {p->rest.size(), p->rest.bytes()};
  return sum += in_first_;
}

core::stored_message group_backlog::oldest() const {
  for (const std::deque<item>* staged : {&returned_, &ready_})
    if (!staged->empty()) return {staged->front().what.msg};
  for (const part_ptr& p : parts_) {
    if (!p->first.empty()) return {p->first.front().msg};
    if (!p->rest.empty()) return p->rest.oldest();
  }
  return {};
}

// -- messages come ------------------------------------------------------------

uint64_t group_backlog::own_queue(bool is_declared) {
  if (own_ && own_->is_declared == is_declared) return own_->queue;
  if (!own_) {
    own_ = parts_.emplace_back(new backlog_part{group_, node_.disk->new_queue()});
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
  own_->rest.add(std::move(d));
}

void group_backlog::reject(core::delivery&& d, reason why) {
  ++own_->taken;
  drop({std::move(d), own_.get()}, why);
}

void group_backlog::add(std::shared_ptr<backlog_part> part) {
  for (const core::delivery& d : part->first) in_first_ += {1, d.msg->footprint()};
  tally_.queued += part->first.size() + part->rest.size();
  watch_expiry(home_.now_ms());
  let_go(part, 1);
  parts_.insert(parts_.end() - (own_ ? 1 : 0), std::move(part));
}

void group_backlog::let_go(bool has_takers) {
  constexpr size_t without_takers = 50;
  constexpr uint64_t with_takers_bytes = 16 << 20;
  if (!own_) return;
  const guard::kept_memory& kept = node_.guard.kept;
  const uint64_t bytes = own_->rest.bytes_in_memory();
  if (kept.is_short() || bytes > std::min(kept.queue_max(has_takers), with_takers_bytes))
    let_go(own_, 1);
  else if (!has_takers)
    let_go(own_, without_takers);
}

// The store has got the messages before, so they have their numbers when it answers.
void group_backlog::let_go(const part_ptr& p, size_t least) {
  auto all = p->rest.to_let_go(least);
  if (all.empty()) return;
  using numbers = std::vector<uint64_t>;
  const auto tell = later<numbers>(p, [this](backlog_part& part, const numbers& found) {
    tally_.refused += part.rest.let_go(found, node_.disk->clock_ms());
  });
  node_.disk->write({}, [all = std::move(all), tell](bool stored) {
    numbers found;
    for (const auto& m : all)
      if (stored) found.push_back(m->number());
    tell(std::move(found));
  });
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
    if (auto numbers = p->rest.to_read(ahead.messages); !numbers.empty())
      read(p, std::move(numbers));
    for (core::delivery& d : p->rest.take_recent(ahead.messages)) stage(ready_, std::move(d), *p);
    if (!p->rest.empty()) break;
  }
  return !returned_.empty() || !ready_.empty();
}

void group_backlog::read(const part_ptr& p, std::vector<uint64_t> numbers) {
  using page = std::vector<mqtt::message_ptr>;
  const auto came = [this](backlog_part& part, page found) {
    std::vector<core::long_queue::name> lost;
    for (core::delivery& d : part.rest.take_read(std::move(found), lost))
      stage(ready_, std::move(d), part);
    if (!lost.empty())
      log::error("messages_unreadable", {{"client_id", group_.text()}, {"messages", lost.size()}});
    drop_unread(part, lost, &core::tally::session_ended);
    // The backlogs of members are interleaved on the disk. If one ended before the next began, the
    // store would rewrite the others to free its space.
    const topic_settings& topics = node_.in_force().topics;
    const std::string_view name = group_.name.view();
    if (parts_.size() > 1 && parts_.front().get() == &part && !own_ && !topics.queue_of(name) &&
        !core::keeps_order(topics.strategy_of(name)))
      std::rotate(parts_.begin(), parts_.begin() + 1, parts_.end());
  };
  node_.disk->read(std::move(numbers), later<page>(p, came));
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

void group_backlog::drop_unread(backlog_part& p, const std::vector<core::long_queue::name>& all,
                                reason why) {
  tally_.*why += all.size();
  for (const auto& [number, share] : all)
    p.ended.changes.push_back(store::remove_unread(p.queue, number, share));
}

bool group_backlog::drop_oldest(reason why) {
  if (returned_.empty() && ready_.empty()) {
    const auto p = std::ranges::find_if(
        parts_, [](const part_ptr& i) { return !i->first.empty() || !i->rest.empty(); });
    if (p == parts_.end()) return false;
    if ((*p)->first.empty())
      if (const core::long_queue::name oldest = (*p)->rest.drop_oldest(); oldest.number != 0) {
        drop_unread(**p, {oldest}, why);
        return true;
      }
    refill();
  }
  drop(pop(), why);
  return true;
}

void group_backlog::drop_expired() {
  front();
  const int64_t now_ms = static_cast<int64_t>(home_.now_ms()) + node_.disk->clock_ms();
  for (const part_ptr& p : parts_)
    drop_unread(*p, p->rest.drop_expired(now_ms), &core::tally::expired);
}

void group_backlog::watch_expiry(uint64_t at_ms) {
  at_ms = std::max(at_ms, swept_until_ms_);
  if (at_ms >= sweep_ms_) return;
  sweep_ms_ = at_ms;
  home_.timers().set(sweep_timer_, at_ms);
}

// As in session/expiry_sweep.hpp, a search of a long queue earns a pause.
void group_backlog::sweep() {
  constexpr size_t removals_max = 16'384, examined_per_ms = 200;
  constexpr uint64_t pause_ms = 1000;
  core::sweep_step step{.now_ms = home_.now_ms(), .removals_left = removals_max};
  front();
  for (const part_ptr& p : parts_) {
    auto gone = p->rest.sweep(step, node_.disk->clock_ms());
    drop_unread(*p, gone.names, &core::tally::expired);
    p->taken += gone.recent.size();
    for (core::delivery& d : gone.recent) drop({std::move(d), p.get()}, &core::tally::expired);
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
    if (!p->ended.finished.empty() || !p->ended.changes.empty()) {
      p->ended.queue = p->queue;
      // Without a callback, the store waits for other work.
      const bool is_urgent = p->ended.sync == store::sync_need::always;
      node_.disk->write(std::exchange(p->ended, {}),
                        is_urgent ? [](bool) {} : store::session_store::answer());
    }
    const bool has_ended = p != own_ && p->taken == 0 && p->first.empty() && p->rest.empty();
    if (has_ended) node_.queues->release(p->queue, group_);
    return has_ended;
  });
}

void group_backlog::end() {
  own_.reset();
  write();
}

}  // namespace dunlin
