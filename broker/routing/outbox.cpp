#include "broker/routing/outbox.hpp"

#include <iterator>

#include "broker/routing/admission/admission.hpp"
#include "runtime/counters.hpp"

namespace dunlin {
namespace {

void answer(const caf::strong_actor_ptr& publisher, accepted a) {
  caf::anon_send(caf::actor_cast<publisher_actor>(publisher), std::move(a));
}

bool is_for_inbox(const core::delivery& d) { return d.qos > 0 && d.share == 0; }

// The session gets these from the database. If it left the node before a copy arrived, that copy
// would count as dropped.
void omit_inbox_messages(const session_target& t, deliver& d, net::reactor& home) {
  const size_t omitted = std::erase_if(d.items, is_for_inbox);
  home.count().published.sub(omitted);
  t.status->arriving.fetch_sub(static_cast<uint32_t>(omitted));
}

// Of the last `count` deliveries, those that have not passed the session's gate.
core::amount unpaid_cost(const session_target& t, size_t count, bool is_admitted) {
  core::amount sum;
  for (const core::delivery& d : std::span(t.pending).last(count))
    if (!is_admitted || d.msg->qos() == 0 || (d.share && t.is_unlisted_member))
      sum += {1, d.msg->footprint()};
  return sum;
}

}  // namespace

uint64_t batch_end::add_obligation() {
  if (!publisher_) return 0;
  if (id_ == 0) {
    id_ = ++outbox_.last_id_;
    outbox::waiting& w = outbox_.waiting_[id_];
    w.publisher = publisher_;
    w.source = outbox_.source_;
    w.is_of_rule = is_of_rule(report_);
    w.is_admitted = outbox_.is_admitted_;
  }
  ++outbox_.waiting_[id_].obligations;
  return id_;
}

bool batch_end::is_admitted() const { return outbox_.is_admitted_; }

uint64_t batch_end::publisher_queue() const { return outbox_.publisher_queue_; }

uint32_t batch_end::source() const {
  constexpr uint32_t multiplier = 0x9E3779B1;  // Fibonacci hashing
  return publisher_ ? static_cast<uint32_t>(publisher_->id()) * multiplier + outbox_.source_ : 0;
}

void batch_end::note_stored_id(uint16_t id) {
  outbox_.waiting_[id_].answer.stored_ids.push_back(id);
}

// -- receivers ----------------------------------------------------------------

session_target& outbox::target_of(const session_actor& who, receiver_status* status,
                                  uint16_t generation) {
  auto& t = targets_[status];
  if (!t) t = std::make_unique<session_target>(who, status, generation);
  return *t;
}

session_target* outbox::find(const receiver_status* status) const {
  const auto it = targets_.find(status);
  return it == targets_.end() ? nullptr : it->second.get();
}

void outbox::forget_if_unused(session_target& t) {
  // What waits for its chunk leaves before the session hears that the subscription is gone.
  if (t.in_chunk && !t.pending.empty()) send_pending(t, 0, 0);
  if (t.uses > 0) return;
  const receiver_status* status = t.status;
  targets_.erase(status);
  session_drained(status);  // a session that ends will not say so itself
}

void outbox::add_id(core::shared_text& ids, uint32_t id) {
  char bytes[6] = {0x0B};
  size_t size = 1;
  do {
    const char b = static_cast<char>(id & 127);
    id >>= 7;
    bytes[size++] = id ? static_cast<char>(b | 0x80) : b;
  } while (id);
  const std::string_view encoded(bytes, size);
  if (ids.empty())
    ids = core::shared_text(encoded);
  else
    ids.append(encoded);
}

// -- the end of a batch -------------------------------------------------------

void outbox::report_to(const std::shared_ptr<delivery_report>& report) {
  report_ = report;
  for (session_target* t : sessions_) t->reports.push_back(report);
  // Only the nodes of the postgresql mode report to each other.
  const auto is_peer = [](const relay* r) { return r->what == destination::kind::peer; };
  if (behind_chunks_ || (!node_.inboxes && std::ranges::any_of(relays_, is_peer)))
    report->note_all_taken();
}

void outbox::end_batch(const caf::strong_actor_ptr& publisher, uint32_t read,
                       std::vector<core::refusal> refusals, std::span<const publish_item> items,
                       uint64_t read_ns) {
  batch_end b(*this, publisher);
  b.report_.swap(report_);
  b.may_wait_ = std::exchange(may_wait_, false);
  to_store_.end_batch(b, items);
  if (read_ns)
    for (session_target* t : sessions_) t->read_ns = read_ns;
  if (std::exchange(behind_chunks_, false) ||
      sessions_.size() > node_.limits().receivers_at_once_max()) [[unlikely]]
    queue_chunks(b);
  else
    for (session_target* t : sessions_) end_batch_of(*t, b);
  sessions_.clear();
  for (relay* r : relays_) {
    r->in_batch_ = false;
    r->end_batch(b);
    if (!std::exchange(r->due_, true)) due_.push_back({r});
  }
  relays_.clear();
  is_admitted_ = false;
  if (!publisher) return;
  if (!b.id_) due_.emplace_back().publisher = publisher;
  accepted& a = b.id_ ? waiting_[b.id_].answer : due_.back().answer;
  a.read = read;
  a.refusals = std::move(refusals);
  a.read_ns = read_ns;
}

void outbox::end_batch_with(std::vector<store::change> changes) {
  for (store::change& c : changes) to_store_.add(std::move(c));
  end_batch(nullptr, 0, {});
  to_store_.send_changes();
}

void outbox::end_batch_of(session_target& t, batch_end& b) {
  t.in_batch = false;
  const auto n = static_cast<uint32_t>(t.unfinished());
  home_.count().published.add(n);
  t.status->arriving.fetch_add(n);
  if (t.finished == 0) due_.push_back({&t});
  t.finished += n;
  if (holds_publishers(t)) [[unlikely]]
    if (const uint64_t id = b.add_obligation()) wait_for(t, id, n);
  t.is_unlisted_member = false;
  if (t.finished >= deliveries_max) send(t);
}

bool outbox::holds_publishers(const session_target& t) {
  return t.status->is_full(node_.arriving_max()) || has_gate(t.status->flow.load());
}

// A full session says `drained` when it has room, or gets a gate. An inbound rule pays with a pause
// before its next batch (session/subscriber/paused_rules.hpp).
void outbox::wait_for(session_target& t, uint64_t id, size_t count) {
  const waiting& w = waiting_.at(id);
  // The writers' gates keep that queue long, so it would never drain.
  if (t.has_inbox && w.is_admitted && !t.status->lacks_room.load() &&
      std::ranges::all_of(std::span(t.pending).last(count), is_for_inbox))
    return met_.push_back(id);
  const blocked_batch b{id, w.is_of_rule ? core::amount{} : unpaid_cost(t, count, w.is_admitted)};
  const uint32_t most = node_.arriving_max();
  if (t.status->is_full(most)) {
    t.status->publishers_wait.store(true);
    if (t.status->is_full(most)) return full_[t.status].push_back(b);
  }
  if (b.cost.messages > 0 || t.status->lacks_room.load()) return charge(t, b);
  met_.push_back(id);
}

void outbox::charge(const session_target& t, const blocked_batch& b) {
  const waiting& w = waiting_.at(b.id);
  node_.admission.post([session = t.status, source = w.publisher->id() << 32 | w.source, b,
                        owner = owner_](admission& a) {
    a.charge(session, source, b.cost, [owner, id = b.id](bool has_waited) {
      if (const auto to = caf::actor_cast<caf::actor>(owner))
        caf::anon_send(to, drained{nullptr, id, has_waited});
    });
  });
}

void outbox::obligation_met(uint64_t id, const std::vector<core::refusal>& refused) {
  const auto it = waiting_.find(id);
  if (it == waiting_.end()) return;
  waiting& w = it->second;
  w.answer.refusals.insert(w.answer.refusals.end(), refused.begin(), refused.end());
  if (--w.obligations > 0) return;
  answer(w.publisher, std::move(w.answer));
  waiting_.erase(it);
}

void outbox::session_drained(const receiver_status* status) {
  const auto it = full_.find(status);
  if (it == full_.end()) return;
  const auto batches = std::move(it->second);
  full_.erase(it);
  const session_target* t = find(status);
  for (const blocked_batch& b : batches) {
    const bool owes =
        t && has_gate(status->flow.load()) && (b.cost.messages > 0 || status->lacks_room.load());
    owes ? charge(*t, b) : obligation_met(b.id);
  }
}

void outbox::on(const drained& d) {
  if (d.receiver) return session_drained(d.receiver);
  waiting_.at(d.obligation).answer.was_paced |= d.has_waited;
  obligation_met(d.obligation);
}

// -- sending ------------------------------------------------------------------

void outbox::flush() {
  for (due& d : due_) {
    if (!d.to) {
      answer(d.publisher, std::move(d.answer));
    } else if (d.to->what == destination::kind::session) {
      if (auto& t = static_cast<session_target&>(*d.to); t.finished > 0) send(t);
    } else {
      auto& r = static_cast<relay&>(*d.to);
      r.due_ = false;
      r.send();
    }
  }
  due_.clear();
  for (const uint64_t id : met_) obligation_met(id);
  met_.clear();
}

// Sends the deliveries of finished batches. Those of a batch in chunks stay.
void outbox::send(session_target& t) {
  to_store_.send();
  deliver d{};
  d.items.swap(t.pending);
  d.read_ns = std::exchange(t.read_ns, 0);
  d.generation = t.generation;
  d.reports.swap(t.reports);
  t.usual = t.finished;
  if (d.items.size() > t.finished) {
    t.reports = d.reports;
    const auto rest = d.items.begin() + t.finished;
    t.pending.assign(std::make_move_iterator(rest), std::make_move_iterator(d.items.end()));
    d.items.erase(rest, d.items.end());
  }
  t.finished = 0;
  send(t, std::move(d));
}

void outbox::send_pending(session_target& t, uint64_t page, uint32_t shard) {
  to_store_.send();
  forget_batch();
  const auto n = static_cast<uint32_t>(t.pending.size());
  home_.count().published.add(n);
  t.status->arriving.fetch_add(n);
  if (page == 0) t.usual = n;
  deliver d{{}, page, shard, t.generation, std::exchange(t.read_ns, 0)};
  d.items.swap(t.pending);
  d.reports.swap(t.reports);
  send(t, std::move(d));
}

void outbox::send(const session_target& t, deliver&& d) {
  if (t.has_inbox) omit_inbox_messages(t, d, home_);
  t.who ? caf::anon_send(t.who, std::move(d))
        : caf::anon_send(node_.shards[t.queue_shard], std::move(d));
}

void outbox::forget_batch() {
  for (session_target* t : sessions_) t->in_batch = false;
  sessions_.clear();
  behind_chunks_ = false;
  to_store_.forget_batch();
}

// -- chunks -------------------------------------------------------------------

void outbox::queue_chunks(batch_end& b) {
  const uint64_t id = b.add_obligation();
  for (session_target* t : sessions_) {
    t->in_batch = false;
    t->in_chunk = true;
    chunks_.push_back({t->status, id});
  }
  chunks_.push_back({nullptr, id});
  next_chunk_.ask();
}

void outbox::send_chunk() {
  const net::reactor::bulk_scope in_bulk(home_);
  const size_t at_once = node_.limits().receivers_at_once_max();
  for (size_t n = 0; n < at_once && !chunks_.empty(); ++n) {
    const chunk_entry c = chunks_.front();
    chunks_.pop_front();
    if (!c.status) {
      if (c.id) obligation_met(c.id);
      continue;
    }
    session_target* t = find(c.status);
    if (!t) continue;  // it has gone
    t->in_chunk = false;
    if (const auto w = waiting_.find(c.id); w != waiting_.end() && holds_publishers(*t)) {
      ++w->second.obligations;
      wait_for(*t, c.id, t->pending.size());
    }
    t->is_unlisted_member = false;
    if (!t->pending.empty()) send_pending(*t, 0, 0);
  }
  for (const uint64_t id : std::exchange(met_, {})) obligation_met(id);
  if (!chunks_.empty()) next_chunk_.ask();
}

}  // namespace dunlin
