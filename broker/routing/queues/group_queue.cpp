#include "broker/routing/queues/group_queue.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/operate/history/observer.hpp"
#include "runtime/counters.hpp"

namespace dunlin {

group_queue::group_queue(net::reactor& home, routing_context& n, group_name g,
                         std::function<void()> changed)
    : home_(home), node_(n), name_(std::move(g)), changed_(std::move(changed)) {}

core::amount group_queue::length() const {
  return backlog_.waiting() += {arrivals_.size(), arrival_bytes_};
}

bool group_queue::is_declared() const {
  return node_.in_force().topics.declares(name_.name.view(), name_.filter.view());
}

const std::shared_ptr<receiver_status>& group_queue::status() {
  status_->queue = backlog_.own_queue(was_declared_);
  return status_;
}

// Without a key, each member adds what its own queue could take.
core::amount group_queue::capacity() const {
  const uint64_t members = std::max<uint64_t>(members_.members(), 1);
  const auto for_all = [members](uint64_t one) {
    return std::min(one, UINT64_MAX / members) * members;
  };
  core::amount most{for_all(node_.limits().queue_messages_max()),
                    for_all(node_.limits().queue_bytes_max())};
  if (const auto* keys = node_.in_force().topics.queue_of(name_.name.view())) {
    if (keys->queue_messages_max) most.messages = keys->queue_messages_max;
    if (keys->queue_bytes_max) most.bytes = keys->queue_bytes_max;
  }
  most.bytes = std::min(most.bytes, for_all(node_.disk->queue_bytes_max()));
  return most;
}

core::store_space group_queue::space() const {
  const auto* keys = node_.in_force().topics.queue_of(name_.name.view());
  if (keys && (keys->queue_messages_max || keys->queue_bytes_max)) return {};
  core::store_space s = node_.disk_space();
  s.is_for_declared_group = was_declared_;
  return s;
}

void group_queue::update_base() {
  base_.follow(backlog_.waiting(), space(),
               members_.is_connected() && pacing_.holds_publishers(true));
}

bool group_queue::blocks() const {
  return is_declared() && node_.in_force().topics.queue_of(name_.name.view())->blocks;
}

void group_queue::update_gate(bool is_paced) {
  if (!blocks()) return gate_.end();
  const core::amount own = capacity() - (length() - base_.value());
  const core::amount shared = space().room(length());
  gate_.update(
      {.now_ms = home_.now_ms(),
       .length = length(),
       .room = {std::max(own.messages, shared.messages), std::max(own.bytes, shared.bytes)},
       .removed = members_.sent(),
       .is_paced = is_paced});
}

bool group_queue::wants_new_messages(bool gets_them) const {
  const topic_settings& topics = node_.in_force().topics;
  if (is_declared() || is_withheld_) return true;
  if (members_.members() == 0) return false;
  if (topics.queue_of(name_.name.view())) return true;
  return core::keeps_order(topics.strategy_of(name_.name.view())) &&
         (length().messages > 0 || (gets_them && status_->arriving.load() > 0));
}

bool group_queue::is_unused() const { return length().messages == 0 && backlog_.lent() == 0; }

// -- messages come ------------------------------------------------------------

void group_queue::take(deliver& d) {
  const auto reports = d.reports.empty() ? nullptr : std::make_shared<delivery_reports>(d.reports);
  core::amount sum;
  for (core::delivery& item : d.items) {
    sum += {1, item.msg->footprint()};
    arrivals_.push_back({std::move(item), reports});
  }
  arrival_bytes_ += sum.bytes;
  arrived_ += sum;
  for (const auto& r : d.reports)
    if (r->is_of_rule()) rule_costs_.emplace_back(r->pause(), sum / d.reports.size());
  home_.count().queued.add(sum.messages);
  status_->unfinished.store(1);
  status_->arriving.fetch_sub(static_cast<uint32_t>(sum.messages));
}

void group_queue::add(std::shared_ptr<backlog_part> part) {
  was_declared_ |= part->is_declared;
  backlog_.add(std::move(part));
  base_.begin(backlog_.waiting(), capacity(), space());
}

// Passes on the messages that fit. If the others may not wait, the limits of the queue apply.
void group_queue::admit(bool may_wait) {
  if (arrivals_.empty()) return;
  update_base();
  const core::amount most = capacity();
  const core::store_space store = space();
  // A message that the store refuses must not cost one that was acknowledged.
  const bool is_refused = node_.disk->count().refuses;
  const bool displaces = node_.limits().queue_full() == proto::Limits::DROP_OLDEST && !is_refused;
  for (; !arrivals_.empty(); arrivals_.pop_front()) {
    auto& [d, reports] = arrivals_.front();
    const core::amount one{1, d.msg->footprint()};
    const auto fits = [&](const core::amount& limit) {
      const core::amount length = backlog_.waiting() += one;
      return d.exempt || !(length - base_.value()).exceeds(limit) ||
             (!may_wait && store.takes(length));
    };
    if (!fits(most)) backlog_.drop_expired();
    bool is_taken = fits(most);
    if (!is_taken && may_wait && !one.exceeds(most)) return;
    is_taken = is_taken || blocks();  // other receivers have the message
    if (!is_taken && !one.exceeds(most)) {
      // A queue that is over its limits already keeps its size.
      const core::amount now = backlog_.waiting();
      const core::amount limit{std::max(now.messages, most.messages),
                               std::max(now.bytes, most.bytes)};
      while (displaces && !fits(limit)) backlog_.drop_oldest(&core::tally::queue_full);
      is_taken = displaces;
    }
    // While the disk fails, messages cannot leave the memory.
    const bool lacks_memory = is_refused && !d.exempt && node_.guard.kept.is_short();
    if (reports)
      for (const auto& r : *reports) r->note(*d.msg, is_taken && !lacks_memory);
    arrival_bytes_ -= one.bytes;
    if (is_taken && !lacks_memory)
      backlog_.add(std::move(d));
    else
      backlog_.reject(std::move(d),
                      is_taken ? &core::tally::memory_full : &core::tally::queue_full);
  }
}

// -- messages go --------------------------------------------------------------

void group_queue::discard() {
  was_declared_ = false;
  to_discard_ = backlog_.waiting().messages;
}

void group_queue::discard_some() {
  constexpr uint64_t per_turn = 8192;
  for (uint64_t n = 0; n < per_turn && to_discard_ > 0; ++n) {
    const uint64_t before = backlog_.waiting().messages;
    const bool has_dropped = backlog_.drop_oldest(&core::tally::session_ended, to_discard_);
    to_discard_ = has_dropped ? to_discard_ - (before - backlog_.waiting().messages) : 0;
  }
}

void group_queue::run() {
  was_declared_ = is_declared() || (was_declared_ && !is_unused());
  if (status_->is_stored()) status();
  admit(true);
  const bool has_ended = !was_declared_ && !is_withheld_ && members_.members() == 0;
  if (has_ended && to_discard_ == 0 && backlog_.waiting().messages > 0)
    log::warn("share_queue_ended",
              {{"share", name_.text()},
               {"messages", backlog_.waiting().messages},
               {"hint", "to keep them without members, set filters in topics.shared_groups"}});
  if (has_ended) discard();
  discard_some();

  bool waits_for_members = false;
  for (bool has_news = to_discard_ == 0; has_news;) {
    waits_for_members = members_.serve();
    const size_t before = arrivals_.size();
    admit(true);
    has_news = arrivals_.size() < before;
  }
  const bool is_connected = members_.is_connected();
  if (!pacing_.holds_publishers(is_connected) || arrival_bytes_ > node_.guard.kept.queue_max(true))
    admit(false);
  if (to_discard_ > 0 || (has_ended && length().messages > 0)) changed_();
  backlog_.let_go(is_connected);
  backlog_.write();
  status_->unfinished.store(length().messages > 0 ? 1 : 0);
  count();

  update_base();
  pacing_.update({.queue = {.now_ms = home_.now_ms(),
                            .length = length(),
                            .base = base_.value(),
                            .capacity = capacity(),
                            .sent = members_.sent(),
                            .acknowledged = members_.acknowledged(),
                            .is_away = !is_connected,
                            .lacks_room = !arrivals_.empty()},
                  .arrived = std::exchange(arrived_, {}),
                  .waits_for_members = waits_for_members,
                  .gets_messages = wants_new_messages(false)});
  update_gate(pacing_.holds_publishers(is_connected));
  backlog_.store_sets_rate(pacing_.sets_rate());
  for (const auto& [pause, cost] : std::exchange(rule_costs_, {})) pacing_.pause(pause, cost);
  const bool is_busy = pacing_.has_gate() || gate_.is_listed() || !arrivals_.empty() ||
                       members_.is_busy() || (is_connected && length().messages > 0);
  if (is_busy && !timer_.armed()) home_.timers().set(timer_, home_.now_ms() + 1);
}

void group_queue::on_tick() {
  members_.look();
  changed_();
}

void group_queue::count() {
  using metrics::drop_reason;
  const core::tally t = backlog_.take_tally();
  auto& c = home_.count();
  const uint64_t lost = t.expired + t.refused + t.queue_full + t.memory_full + t.session_ended;
  c.queued.add(t.queued - t.given_back - lost);
  if (lost == 0) return;
  c.expired.add(t.expired);
  c.refused.add(t.refused);
  c.dropped[drop_reason::queue_full].add(t.queue_full);
  c.dropped[drop_reason::memory_full].add(t.memory_full);
  c.dropped[drop_reason::session_ended].add(t.session_ended);
  node_.share_drops.add(name_.share(), lost);
  if (node_.observer) node_.observer->delivered(name_.text(), 0, t);
}

}  // namespace dunlin
