#include "broker/session/publisher/held_publishes.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/core/prefetch.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/admission/gate_table.hpp"

namespace dunlin {
namespace {

// For one read: publishers repeat their topics.
struct gate_search {
  std::shared_ptr<const gate_table> table;
  std::string topic;
  std::vector<gate_ptr> found;
  std::vector<gate_ptr> for_payload;  // of those, for the last message
};
thread_local gate_search last_gate_search;

// That of its own queue, or of a blocked group of which it is a member.
bool is_own_gate(session_base& s, const gate_status& g) {
  if (g.is_rule) return false;
  return g.name == s.client_id() ||
         (g.is_blocked && s.state().subscriptions().contains(std::string_view(g.name)));
}

size_t hash_of_topic(std::string_view topic) { return std::hash<std::string_view>{}(topic); }

}  // namespace

bool held_publishes::speaks_mqtt5(session_base& s) {
  return s.state().to_client.client().ver == mqtt::version::v5;
}

std::span<const gate_ptr> held_publishes::gates_for(session_base& s, const mqtt::message& m) {
  gate_search& last = last_gate_search;
  if (!last.table || last.topic != m.topic()) {
    if (!last.table) last.table = s.node().admission.table.load();
    last.topic = m.topic();
    last.found.clear();
    if (last.table) last.table->match(m.topic(), s.client_id(), last.found);
    if (speaks_mqtt5(s))
      std::erase_if(last.found,
                    [](const gate_ptr& g) { return !g->holds_mqtt5 && !g->is_blocked; });
  }
  if (last.found.empty() || !last.table->has_conditions()) return last.found;
  last.for_payload = last.found;
  last.table->remove_filtering(m.payload(), last.for_payload);
  return last.for_payload;
}

void held_publishes::forget_gates() {
  last_gate_search.table.reset();
  last_gate_search.found.clear();
  last_gate_search.for_payload.clear();
}

held_publishes::held_publishes(session_base& s)
    : session_(s), ticket_(s.node().admission.next_id()) {}

// -- asking -------------------------------------------------------------------

held_publishes::batch& held_publishes::batch_for(std::span<const gate_ptr> gates) {
  if (std::exchange(is_in_read_, true) && !batches_.empty() &&
      std::ranges::equal(batches_.back().accounts, gates, {}, &account::gate))
    return batches_.back();
  batch& b = batches_.emplace_back(session_.home().now_ms());
  for (const gate_ptr& g : gates)
    b.accounts.push_back(&accounts_.try_emplace(g->id, account{g}).first->second);
  return b;
}

held_publishes::message& held_publishes::add(mqtt::message_ptr&& msg, uint32_t slot,
                                             std::span<const gate_ptr> gates) {
  const core::amount cost{1, msg->footprint()};
  bytes_ += cost.bytes;
  if (topics_) ++(*topics_)[hash_of_topic(msg->topic())];
  batch& b = batch_for(gates);
  ++b.messages;
  for (account* a : b.accounts) {
    a->held += cost;
    if (a->overasked > 0) {
      --a->overasked;
      continue;
    }
    if (a->unasked.messages == 0) unasked_.push_back(a->gate->id);
    a->unasked += cost;
  }
  return all_.emplace_back(std::move(msg), slot + ended_slots_);
}

void held_publishes::ask(account& a) {
  if (a.unasked.messages == 0) return;
  session_.node().admission.post(
      [id = a.gate->id, session = session_.address(), ticket = ticket_,
       cost = std::exchange(a.unasked, {})](admission& to) { to.ask(id, session, ticket, cost); });
}

uint32_t held_publishes::end_read(uint32_t open_slots) {
  // A message that passes its own gate delays that gate's next loan, so a loan must fit in between.
  constexpr uint64_t timer_ms = 2 * core::queue_gate::overdraft_after_ms;
  for (const uint64_t id : unasked_)
    if (const auto a = accounts_.find(id); a != accounts_.end()) ask(a->second);
  unasked_.clear();
  is_in_read_ = false;
  if (all_.empty()) return open_slots;
  const auto needs_timer = [this](const account* a) {
    return a->gate->is_rule ? speaks_mqtt5(session_) : is_own_gate(session_, *a->gate);
  };
  if (!timer_.armed() && std::ranges::any_of(first_batch().accounts, needs_timer))
    session_.home().timers().set(timer_, session_.home().now_ms() + timer_ms);
  const uint32_t first = all_.front().slot;
  return first - std::exchange(ended_slots_, first);
}

// A service may acknowledge nothing until it has its own PUBACKs. Its own queue then earns no
// credit, so one message for that queue passes ahead of its grant.
void held_publishes::look_for_overdue() {
  granted g{.ticket = ticket_};
  if (!all_.empty())
    for (account* a : first_batch().accounts)
      if (a->credit == 0 && is_own_gate(session_, *a->gate)) {
        ++a->credit;
        ++a->overasked;
        g.has_waited = true;
      }
  session_.send(&session_, std::move(g));
}

bool held_publishes::take(const granted& g) {
  if (g.ticket != ticket_) return false;
  for (const granted::part& p : g.parts)
    if (const auto a = accounts_.find(p.gate); a != accounts_.end()) a->second.credit += p.messages;
  return true;
}

void held_publishes::close(account& a) {
  const core::queue_gate::departure d{a.credit, a.unpaid,
                                      !a.gate->is_rule && !a.has_spare.value_or(false)};
  const uint64_t id = a.gate->id;
  if (a.credit > 0 || a.overasked > 0 || a.unpaid.messages > 0)
    session_.node().admission.post(
        [id, ticket = ticket_, d](admission& to) { to.withdraw(id, ticket, d); });
  accounts_.erase(id);
}

// -- what is held -------------------------------------------------------------

bool held_publishes::has_topic(std::string_view topic) {
  if (!topics_) {
    topics_.emplace();
    for (size_t i = 0; i < all_.size(); ++i) ++(*topics_)[hash_of_topic(all_[i].msg->topic())];
  }
  return topics_->contains(hash_of_topic(topic));
}

bool held_publishes::has_qos0() const {
  for (size_t i = 0; i < all_.size(); ++i)
    if (all_[i].msg->qos() == 0) return true;
  return false;
}

bool held_publishes::matches(std::string_view filter, bool only_retained) const {
  for (size_t i = 0; i < all_.size(); ++i) {
    const mqtt::message& m = *all_[i].msg;
    if ((m.retain() || !only_retained) && mqtt::matches(filter, m.topic())) return true;
  }
  return false;
}

bool held_publishes::is_full() {
  constexpr uint64_t bytes_max = 1 << 20, scarce_bytes_max = 16 << 10, round_trip_max_ms = 400;
  const node_context& n = session_.node();
  // Most memory must remain for the queues.
  const bool is_scarce = n.guard.kept.bytes() >= n.guard.kept.max_bytes() / 4;
  if (bytes_ < (is_scarce ? scarce_bytes_max : bytes_max) ||
      all_.size() < n.limits().batches_outstanding_max())
    return false;
  // The socket's buffer limits the rest. A response would make the client's host discard it.
  if (session_.connection()->has_hung_up()) return false;
  const uint64_t now_ms = session_.home().now_ms();
  if (bytes_ >= bytes_max) unread_ms_ = now_ms;
  if (responded_ms_ != 0 && now_ms >= responded_ms_ + round_trip_max_ms)
    present_ms_ = std::exchange(responded_ms_, 0);
  was_full_ = true;
  return true;
}

void held_publishes::note_reading() {
  if (!std::exchange(was_full_, false)) unread_ms_ = session_.home().now_ms();
}

// Only the time in which the client is known to have stayed. While the node does not read, a FIN
// can be stuck behind more data. A response to a client that has left still brings a reset.
uint64_t held_publishes::first_waited_ms() const {
  const uint64_t since_ms = first_batch().since_ms;
  return std::max(session_.home().now_ms() - std::max(since_ms, unread_ms_),
                  present_ms_ - std::min(present_ms_, since_ms));
}

// -- the first message --------------------------------------------------------

bool held_publishes::is_first_admitted() const {
  const auto has_credit = [](const account* a) { return a->credit > 0; };
  return !all_.empty() && (admits_all_ || std::ranges::all_of(first_batch().accounts, has_credit));
}

bool held_publishes::is_first_overdue() const {
  if (all_.empty() || !speaks_mqtt5(session_)) return false;
  const batch& b = first_batch();
  return may_discard_first() &&
         session_.home().now_ms() >= b.since_ms + session_.node().limits().rule_timeout_ms() &&
         std::ranges::any_of(b.accounts,
                             [](const account* a) { return a->credit == 0 && a->gate->is_rule; });
}

bool held_publishes::may_discard_first() const {
  return all_[0].msg->qos() > 0 && !all_[0].has_begun;
}

bool held_publishes::may_forget_first(bool is_taken_over) {
  const batch& b = first_batch();
  bool lacks_room = false, is_blocked = false;
  for (account* a : b.accounts) {
    if (a->credit > 0) continue;
    if (!a->has_spare) a->has_spare = a->gate->take_spare(a->held);
    lacks_room = lacks_room || !*a->has_spare;
    is_blocked = is_blocked || a->gate->is_blocked;
  }
  const uint32_t forget_ms = session_.node().limits().forget_waiting_after_ms();
  const bool has_stayed = is_taken_over && !session_.connection()->has_hung_up();
  const uint64_t waited = has_stayed ? session_.home().now_ms() - b.since_ms : first_waited_ms();
  return forget_ms > 0 && (is_blocked || (lacks_room && waited > forget_ms));
}

held_publishes::message held_publishes::pop(fate f) {
  core::prefetch_message(all_, &message::msg);
  message m = std::move(all_.front());
  all_.pop_front();
  const core::amount cost{1, m.msg->footprint()};
  bytes_ -= cost.bytes;
  if (responded_ms_ == 0) responded_ms_ = session_.home().now_ms();
  if (topics_)
    if (const auto t = topics_->find(hash_of_topic(m.msg->topic())); --t->second == 0)
      topics_->erase(t);
  batch& b = batches_.front();
  for (account* a : b.accounts) {
    if (f == fate::discarded)
      ++a->overasked;
    else if (a->credit > 0)
      --a->credit;
    else
      a->unpaid += cost;
    a->held = a->held - cost;
    if (a->held.messages == 0) close(*a);
  }
  if (--b.messages == 0) batches_.pop_front();
  m.slot = m.msg->qos() > 0 ? m.slot - ended_slots_ : core::incoming::no_slot;
  return m;
}

}  // namespace dunlin
