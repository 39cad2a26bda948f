// One batch of the command service, from its load to its effects.
#include <algorithm>

#include "broker/commands/service.hpp"

namespace dunlin::command {
namespace {

std::string explain(const operation& o, const result& r, const snapshot& from) {
  const auto* s = std::get_if<submission>(&o.what);
  if (!s) return {};
  switch (r.what) {
    case outcome::invalid:
      return s->fault;
    case outcome::conflict:
      return "the client has a command with this ID and other content";
    case outcome::too_old:
      return "it is older than commands.retention_s, so it may have been delivered before";
    case outcome::full:
      return from.has_room ? "the command store has reached commands.bytes_max"
                           : "the disk has less free space than store.reserve_bytes";
    case outcome::busy:
      return "waiting for the client \"" + o.client_id + "\", which has " +
             std::to_string(r.queue_length) + " unacknowledged commands";
    default:
      return {};
  }
}

// After these, the connection is free for another command.
bool asks_for_next(const operation& o) { return o.is<find_next, acknowledge, give_up>(); }

clock::time_point deadline_of(const Record& r, clock::time_point loaded_at, int64_t now_ms) {
  return loaded_at + std::chrono::milliseconds(r.expires_ms() - now_ms - 1);
}

std::vector<awaited_reply> awaited_of(const client_state& c, clock::time_point loaded_at,
                                      int64_t now_ms) {
  std::vector<awaited_reply> all;
  for (const entry& e : c.entries)
    if (const Record& r = e.record; r.wants_reply() && r.attempts() > 0 && !is_final(r))
      all.push_back({r.id(), r.number(), r.reply_source(), deadline_of(r, loaded_at, now_ms),
                     r.state() == Record::AWAITING_REPLY, /*is_inherited=*/true});
  return all;
}

}  // namespace

void service::add_to_batch(operation o, client_work& to) {
  selection& s = to.wanted;
  if (!o.is<find_next>()) s.ids.insert(o.id);
  s.content |= asks_for_next(o);
  s.first |= asks_for_next(o) || o.is<submission>();
  s.session |= o.is<submission, cancel, sweep>();
  s.count |= o.is<submission>();
  if (const auto* n = std::get_if<submission>(&o.what); n && n->record.has_key())
    to.keys.insert(n->record.key());
  s.open = !to.keys.empty();
  if (const auto* f = std::get_if<find_next>(&o.what)) s.awaiting_reply |= f->with_awaited;
  // Commands leave in order, so none before these is deliverable.
  if (const auto* a = std::get_if<acknowledge>(&o.what)) s.after = a->number;
  if (const auto* g = std::get_if<give_up>(&o.what)) s.after = g->number;
  to.operations.push_back(std::move(o));
}

// The clients that only begin an attempt, with the record as it was offered. Every such attempt
// changes the record, so the commit finds out whether it is outdated. The repetition then loads it.
std::vector<client_state> service::recall_offers(const std::vector<client_work>& batch) {
  std::vector<client_state> clients;
  for (const client_work& w : batch) {
    const auto* attempt = std::get_if<begin_attempt>(&w.operations.front().what);
    if (!attempt) continue;
    const auto offered = offered_.extract(w.wanted.client_id);
    if (!offered || offered.mapped().number() != attempt->number || w.operations.size() > 1)
      continue;
    const Record& r = offered.mapped();
    clients.push_back(
        {.client_id = r.client_id(), .entries = {{r, r, version_of(r.SerializeAsString())}}});
  }
  return clients;
}

void service::execute(std::vector<client_work> batch) {
  // For so long, the store's time is derived from that of the last load.
  constexpr std::chrono::milliseconds load_age_max{200};
  const clock::time_point began = clock::now();
  if (auto clients = recall_offers(batch);
      clients.size() == batch.size() && began < last_load_.began + load_age_max) {
    const auto age = std::chrono::floor<std::chrono::milliseconds>(began - last_load_.ended);
    return apply(std::move(batch),
                 {.now_ms = last_load_.now_ms + age.count(), .clients = std::move(clients)},
                 last_load_.began + age, /*confirmed=*/false);
  }
  std::vector<selection> wanted;
  wanted.reserve(batch.size());
  bool confirmed = !store_->is_shared();
  for (const client_work& w : batch) {
    wanted.push_back(w.wanted);
    if (w.wanted.open) keys_.narrow(wanted.back(), w.keys);
    confirmed |= std::ranges::any_of(w.operations, &operation::needs_confirmed_load);
  }
  auto loaded = store_->load(wanted, confirmed);
  if (!loaded.ok()) return fail(std::move(batch), loaded.status());
  // After an outage, deadlines that count from `began` would be early by its length.
  if (clock::now() - began > std::chrono::seconds(1) && !std::exchange(load_was_slow_, true)) {
    for (client_work& w : batch) run_first(std::move(w.operations));
    return;
  }
  load_was_slow_ = false;
  last_load_ = {began, clock::now(), loaded->now_ms};
  apply(std::move(batch), *std::move(loaded), began, confirmed);
}

void service::apply(std::vector<client_work> batch, snapshot from, clock::time_point loaded_at,
                    bool confirmed) {
  batch_output out{host_.receipt_rules()};
  const auto settings = host_.settings();
  const context x{from.now_ms,
                  *settings,
                  out.rules,
                  !from.has_room || std::cmp_greater_equal(from.total.bytes, settings->bytes_max()),
                  host_.limits()->receiver_stall_ms(),
                  std::cmp_greater_equal(from.total.bytes, settings->bytes_max() / 2)};
  for (size_t i = 0; i < batch.size(); ++i)
    perform_all(batch[i], from.clients[i], from, x, loaded_at);
  prune_caches(x.now_ms);

  absl::StatusOr<std::set<size_t>> outdated = std::set<size_t>();
  if (std::ranges::any_of(from.clients, &client_state::has_changes))
    outdated = store_->commit(from.clients);
  if (!outdated.ok()) return fail(std::move(batch), outdated.status());

  for (size_t i = 0; i < batch.size(); ++i) {
    if (outdated->contains(i)) {
      run_first(std::move(batch[i].operations));
      continue;
    }
    announce(from.clients[i], out);
    offer_next(from.clients[i], batch[i], out);
    respond(from.clients[i], batch[i], confirmed);
  }
  send(std::move(out));
}

void service::perform_all(client_work& w, client_state& c, const snapshot& from, const context& x,
                          clock::time_point loaded_at) {
  if (const auto kept = full_queues_.find(c.client_id); kept != full_queues_.end())
    c.full = kept->second;
  if (w.wanted.open) keys_.update(c, x.now_ms);
  w.results.clear();
  for (const operation& o : w.operations) {
    result r{perform(c, o.id, o.what, x)};
    if (const entry* e = c.find(o.id)) r.record = e->record;
    if (r.what == outcome::busy) r.queue_length = c.count_deliverable();
    r.error = explain(o, r, from);
    r.deadline = deadline_of(r.record, loaded_at, x.now_ms);
    if (const auto* f = std::get_if<find_next>(&o.what); f && f->with_awaited)
      r.awaited = awaited_of(c, loaded_at, x.now_ms);
    w.results.push_back(std::move(r));
  }
  if (c.full) full_queues_[c.client_id] = *c.full;
}

// A stalled client is remembered beyond its first deadline, or it would pause the rule again.
void service::prune_caches(int64_t now_ms) {
  constexpr int64_t interval_ms = 60'000;
  if (now_ms < prune_at_ms_) return;
  prune_at_ms_ = now_ms + interval_ms;
  keys_.forget_unused_since(now_ms - interval_ms);
  std::erase_if(full_queues_,
                [now_ms](const auto& q) { return q.second.expires_ms + interval_ms < now_ms; });
}

void service::fail(std::vector<client_work> batch, const absl::Status& why) {
  const bool is_damage = absl::IsInternal(why);
  if (is_damage && batch.size() > 1) {  // it must cost only its own client
    const auto middle = std::make_move_iterator(batch.begin() + std::ssize(batch) / 2);
    execute({std::make_move_iterator(batch.begin()), middle});
    return execute({middle, std::make_move_iterator(batch.end())});
  }
  report(why);
  std::vector<operation> again;
  for (client_work& w : batch)
    for (operation& o : w.operations) {
      if (!is_damage && !o.is_from_backend())
        again.push_back(std::move(o));
      else if (o.done)
        o.done({.error = std::string(why.message()), .is_damaged = is_damage});
    }
  run_first(std::move(again));
}

void service::announce(const client_state& c, batch_output& out) {
  for (const entry& e : c.entries) {
    const Record& r = e.record;
    if (!e.stored) host_.observe(event::submitted, r);
    if (e.stored && r.attempts() > e.stored->attempts()) host_.observe(event::sent, r);
    if (is_final(r) && !(e.stored && is_final(*e.stored))) {
      host_.observe(event::finished, r);
      if (store_->is_shared()) out.finished.push_back(c.client_id);
      while (const auto waiter = waiting_.extract({c.client_id, r.id()}))
        waiter.mapped().done({outcome::unchanged, r});
    }
    if (e.sends_receipt && r.owes_receipt())
      for (const receipt_rule& rule : out.rules)
        if (rule.is_owed(r)) out.receipts[rule.id].push_back(r);
  }
}

void service::offer_next(const client_state& c, const client_work& w, batch_output& out) {
  bool submitted = false, swept = false;
  for (size_t i = 0; i < w.operations.size(); ++i) {
    if (w.results[i].what != outcome::applied || !is_deliverable(w.results[i].record)) continue;
    submitted |= w.operations[i].is<submission>() && c.session.connected;
    swept |= w.operations[i].is<sweep>() && c.session.connected;
  }
  // The connection may be holding this one back, or it was loaded in place of its successor.
  const bool has_lost_one = (c.session.connected || w.wanted.content) &&
                            std::ranges::any_of(c.entries, [&w](const entry& e) {
                              return e.was_deliverable() && !is_deliverable(e.record) &&
                                     e.record.number() > w.wanted.after;
                            });
  if (c.session.other_node != 0) {
    if (submitted || swept || has_lost_one) out.wakes[c.session.other_node].push_back(c.client_id);
    return;
  }
  if (has_lost_one) return run({.client_id = c.client_id, .what = find_next{}});
  const entry* first = c.first_deliverable();
  // A connection that has an earlier command asks for the next one when that has ended.
  if (!first || (!w.wanted.content && !swept && !(submitted && !first->stored))) return;
  if (!first->content) return run({.client_id = c.client_id, .what = find_next{}});
  auto o = std::make_shared<offer>(offer{first->record, {}});
  if (!o->content.ParseFromString(*first->content))
    return report(absl::InternalError("the content of a command is damaged; it will expire"));
  constexpr size_t offers_max = 4096;  // not every offer leads to an attempt
  if (offered_.size() >= offers_max) offered_.clear();
  if (store_->is_shared()) offered_[c.client_id] = first->record;
  host_.offer_to_session(std::move(o));
}

void service::respond(client_state& c, client_work& w, bool confirmed) {
  std::vector<operation> again;
  for (size_t i = 0; i < w.operations.size(); ++i) {
    operation& o = w.operations[i];
    result& r = w.results[i];
    const entry* e = c.find(o.id);
    if (o.is<query>() && e) r = {outcome::unchanged, e->record};
    if (o.is<query>() && e && !is_final(e->record) && clock::now() < o.wait_until) {
      o.needs_confirmed_load = false;
      std::pair name(o.client_id, o.id);
      waiting_.emplace(std::move(name), std::move(o));
    } else if (o.is_from_backend() && !confirmed && e && !e->changed) {
      o.needs_confirmed_load = true;  // a failover could still take this record back
      again.push_back(std::move(o));
    } else if (o.done) {
      o.done(r);
    }
  }
  if (!again.empty()) run_first(std::move(again));
}

void service::send(batch_output out) {
  for (auto& [node, client_ids] : out.wakes) host_.wake_node(node, std::move(client_ids));
  if (!out.finished.empty()) host_.report_finished(std::move(out.finished));
  // Well below the smallest spool, which rejects a request as a whole.
  constexpr int64_t request_bytes = 64 << 10;
  for (const auto& [rule, all] : out.receipts)
    for (auto next = all.begin(); next != all.end();) {
      const auto first = next;
      std::vector<operation> notes;
      for (int64_t bytes = 0; next != all.end() && bytes < request_bytes; ++next) {
        bytes += stored_bytes(*next);
        notes.push_back({next->client_id(), next->id(), note_spooled{next->number(), rule}});
      }
      host_.send_receipts(rule, {first, next}, [this, notes = std::move(notes)] {
        for (const operation& o : notes) run_soon(o);
      });
    }
}

}  // namespace dunlin::command
