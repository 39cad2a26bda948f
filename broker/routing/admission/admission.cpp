#include "broker/routing/admission/admission.hpp"

#include <utility>

#include "broker/mqtt/topic.hpp"
#include "broker/routing/admission/gate_table.hpp"
#include "runtime/carried.hpp"

namespace dunlin {

admission::behavior_type admission::make_behavior() {
  return {[this](const admission_task& t) { t.run(*this); }};
}

caf::invoke_message_result admission::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  const auto* t = carried<admission_task>(m);
  if (!t) return pinned::consume(m);
  t->run(*this);
  return caf::invoke_message_result::consumed;
}

listed_gate* admission::find(uint64_t id) {
  const auto found = gates_.find(id);
  return found == gates_.end() ? nullptr : &found->second;
}

// -- from receivers -----------------------------------------------------------

listed_gate& admission::list(const gate_ptr& status, core::queue_gate::sample first,
                             const receiver_status* session) {
  first.now_ms = home().now_ms();
  if (session) sessions_[session] = status->id;
  is_table_stale_ = true;
  return gates_.try_emplace(status->id, status, first, session).first->second;
}

listed_gate& admission::list(const std::string& name, const core::queue_gate::sample& first) {
  return list(gate_ptr(new gate_status{node_.admission.next_id(), name}), first);
}

void admission::unlist(uint64_t id) {
  listed_gate& g = gates_.at(id);
  set_interests(id, {});
  g.end();
  if (g.session) sessions_.erase(g.session);
  gates_.erase(id);
}

void admission::set_interests(uint64_t id, const gate_interests& i) {
  listed_gate& g = gates_.at(id);
  groups_.move_member(g, std::exchange(g.interests, i));
  if (g.session) remote_.note_change(true);
  is_table_stale_ = true;
}

void admission::report(uint64_t id, core::queue_gate::sample s) {
  listed_gate& g = gates_.at(id);
  s.now_ms = home().now_ms();
  if (g.session) {
    s.nodes = remote_.nodes();
    remote_.note_change(false);
  }
  g.update(s);
  groups_.report(g);
  note_waiters(g);
}

void admission::note_waiters(listed_gate& g) {
  g.show_waiters(groups_.is_awaited(g) || remote_.is_awaited(g));
}

void admission::hold(uint64_t id, const std::shared_ptr<core::held_rule>& rule) {
  listed_gate& g = gates_.at(id);
  g.gate.hold(rule);
  note_waiters(g);
}

// -- from publishers ----------------------------------------------------------

void admission::ask(uint64_t id, const caf::actor_addr& session, uint64_t ticket,
                    const core::amount& cost) {
  const auto grant = [this, id, session, ticket](uint64_t messages, bool) {
    due_grant& d = due_[ticket];
    d.session = session;
    d.what.has_waited |= !is_asking_;
    if (d.what.parts.empty() || d.what.parts.back().gate != id) d.what.parts.push_back({id, 0});
    d.what.parts.back().messages += messages;
  };
  is_asking_ = true;
  if (listed_gate* g = find(id)) {
    g->gate.ask(ticket, cost, grant);
    note_waiters(*g);
  } else {
    grant(cost.messages, true);
  }
  is_asking_ = false;
}

void admission::withdraw(uint64_t id, uint64_t ticket, const core::queue_gate::departure& d) {
  if (listed_gate* g = find(id)) g->gate.withdraw(ticket, d);
}

void admission::charge(uint64_t id, uint64_t source, const core::amount& cost, when_paid then) {
  constexpr uint64_t unlike_tickets = uint64_t{1} << 63;
  listed_gate* g = find(id);
  if (!g) return then(false);
  is_asking_ = true;
  g->gate.ask(source | unlike_tickets, cost,
              [this, then = std::move(then)](uint64_t, bool is_last) {
                if (is_last) then(!is_asking_);
              });
  is_asking_ = false;
  note_waiters(*g);
}

void admission::charge(const receiver_status* session, uint64_t source, const core::amount& cost,
                       when_paid then) {
  const auto found = sessions_.find(session);
  charge(found == sessions_.end() ? 0 : found->second, source, cost, std::move(then));
}

// -- the end of a turn --------------------------------------------------------

void admission::handled() {
  // Thousands of gates must not be listed anew for each change. Their reports bring more turns.
  constexpr size_t gates_per_ms = 64;
  if (is_table_stale_ && home().now_ms() >= table_ms_ + gates_.size() / gates_per_ms) share_table();
  remote_.tell();
  for (auto& [ticket, d] : std::exchange(due_, {})) {
    d.what.ticket = ticket;
    if (const auto session = caf::actor_cast<caf::actor>(d.session))
      caf::anon_send(session, std::move(d.what));
  }
}

void admission::share_table() {
  const auto table = gates_.empty() ? nullptr : std::make_shared<gate_table>();
  for (const auto& [id, g] : gates_) {
    if (g.interests.gets_p2p) table->add_client(g.status);
    if (g.interests.condition) table->add_condition(id, g.interests.condition);
    for (const gate_interests::filter& f : g.interests.filters)
      if (!mqtt::parse_shared(f.text)) table->add(g.status, f.text, f.no_local);
  }
  if (table) groups_.add_to(*table);
  node_.admission.table.store(table);
  node_.admission.gates = gates_.size();
  is_table_stale_ = false;
  table_ms_ = home().now_ms();
}

}  // namespace dunlin
