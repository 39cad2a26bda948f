#include "broker/modes/postgresql/inbox/claims/claims.hpp"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "broker/modes/postgresql/inbox/groups/groups.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/session/session_link.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"
#include "broker/session/connect/foreign_session.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/observe/presence.hpp"
#include "broker/session/ownership/registry.hpp"
#include "rules/spool_messages.hpp"

namespace dunlin::inbox {
namespace {

// A client may send its packets and close without waiting for CONNACK. One that has waited, and
// then closed, has given up. After this long it may be connected elsewhere.
constexpr uint64_t impatient_after_ms = 1000;

claim_request to_request(const key& id, const pending_connect& c, int64_t known_claim) {
  const connect_request& r = *c.what.request;
  const bool may_resume = r.possible_handover != handover::none;
  return {.id = id,
          .client_id = r.client_id,
          .user_name = r.user_name,
          .clean_start = r.clean_start || c.ends_session,
          .same_user_only = r.role && r.role->enforced(),
          .expiry_s = r.session_expiry_s,
          .will = r.last_will ? pack_will(*r.last_will) : "",
          .presence = c.presence,
          .will_delay_s = r.last_will ? r.last_will->delay_s : 0,
          .known_claim = known_claim,
          .reports_foreign = (r.may_be_foreign || may_resume) && !c.ends_session,
          .replaceable_user = may_resume && !c.has_seen_foreign ? "" : r.replaceable_user,
          .resumed_filters = c.resumed_filters,
          .drops_p2p = r.possible_handover == handover::without_p2p};
}

// Decides whether the next claim resumes or replaces the session. False: the CONNECT is refused.
bool accept_foreign(const node_context& node, pending_connect& c, const claim_result& found) {
  connect_request& r = *c.what.request;
  if (r.may_be_foreign && found.user_name != r.replaceable_user &&
      has_another_role(node, r, found.user_name))
    return false;
  const std::vector<std::string> filters = absl::StrSplit(found.filters, '\0', absl::SkipEmpty());
  r.replaceable_user = found.user_name;
  c.has_seen_foreign = true;
  c.resumed_filters = may_resume_session(node, r, found.user_name, filters) ? found.filters : "";
  return true;
}

void drop_abandoned(pending_connect& c) {
  if (c.what.connection) metrics::count_abandoned(metrics::wait_cause::session);
  drop_connect(std::move(c.what.connection));
}

void supersede(pending_connect& earlier, pending_connect& later) {
  later.ends_session |= earlier.ends_session;
  for (auto& ended : earlier.when_ended) later.when_ended.push_back(std::move(ended));
  drop_abandoned(earlier);
}

void refuse_failed(pending_connect& c, node_context& node) {
  if (c.what.connection)
    refuse_connect(std::move(c.what.connection), node, c.what.request,
                   {mqtt::reason::server_unavailable, "its session has failed in the database"});
}

// Calls `done`, on any thread, when the status rules have spooled the client's events so far.
void when_events_are_spooled(const node_context& node, std::string_view client_id, bool is_urgent,
                             std::function<void()> done) {
  const rules::hold_until_spooled request{completion_guard(std::move(done)), is_urgent};
  node.status_rules.for_each(client_id, [&](const rules::status_actor& rule) {
    caf::anon_send(caf::actor_cast<caf::actor>(rule), request);
  });
}

template <class T>
std::vector<T> take_front(std::vector<T>& all, size_t most) {
  if (all.size() <= most) return std::exchange(all, {});
  const auto end = all.begin() + static_cast<std::ptrdiff_t>(most);
  std::vector<T> front(std::make_move_iterator(all.begin()), std::make_move_iterator(end));
  all.erase(all.begin(), end);
  return front;
}

}  // namespace

// -- CONNECT --------------------------------------------------------------------------------------

void claims::connect(const std::shared_ptr<pending_connect>& c) {
  c->since_ms = co_.home().now_ms();
  if (is_abandoned(*c)) return drop_abandoned(*c);
  if (waiting_connects_ >= waiting_connects_max && c->what.connection)
    return refuse_connect(std::move(c->what.connection), co_.node(), c->what.request,
                          {mqtt::reason::server_busy, "too many CONNECTs wait for the database"});
  const key id = postgresql::key_of(c->what.request->client_id);
  entry& e = entries_[id];
  e.client_id = c->what.request->client_id;
  co_.note_client(e.client_id);
  if (e.waiting)
    supersede(*e.waiting, *c);
  else
    ++waiting_connects_;
  e.waiting = c;
  advance(id);
}

// It waits again, unless a later CONNECT has come.
void claims::requeue(entry& e, std::shared_ptr<pending_connect> c) {
  if (e.waiting) return supersede(*c, *e.waiting);
  e.waiting = std::move(c);
  ++waiting_connects_;
}

// After a pause, a CONNECT with packets behind it looks like a client that publishes and closes.
// It then takes over the client's newer connection, and its will replaces a delayed one.
bool claims::is_abandoned(const pending_connect& c) const {
  const auto& connection = c.what.connection;
  if (!connection || c.ends_session) return false;
  if (co_.node().draining || connection->is_abandoned()) return true;
  if (!connection->has_hung_up()) return false;
  const bool is_patient = connection->has_hung_up_at_once() && co_.store().has_lease();
  return co_.home().now_ms() >=
         c.since_ms + (is_patient ? co_.node().limits().connect_timeout_ms() : impatient_after_ms);
}

// Does what is next for this client ID.
void claims::advance(const key& id) {
  const auto found = entries_.find(id);
  entry& e = found->second;
  if (e.waiting && is_abandoned(*e.waiting)) {
    drop_abandoned(*std::exchange(e.waiting, nullptr));
    --waiting_connects_;
  }
  if (e.release_is_awaited() && !to_release_.empty()) has_awaited_release_ = true;
  switch (e.state.next(e.waiting != nullptr)) {
    case claim_state::action::none:
      return;
    case claim_state::action::claim:
      to_claim_.erase(e.queued_at);
      e.queued_at = to_claim_.push(id, e.waiting->since_ms);
      return;
    case claim_state::action::revoke:
      return to_session(e.who, events::revoked{});
    case claim_state::action::forget:
      to_claim_.erase(e.queued_at);
      blocked_.erase(id);
      entries_.erase(found);
  }
}

// A batch begins when the one before it has ended.
void claims::record_delay(net::concurrency_limit& limit, size_t rows, size_t deferred,
                          uint64_t sent_ms) {
  const uint64_t now_ms = co_.home().now_ms();
  const uint64_t began_ms = std::max(sent_ms, std::exchange(last_reply_ms_, now_ms));
  if (deferred > 0) return limit.record_partial(rows - deferred);
  limit.record(static_cast<double>(rows), static_cast<double>(now_ms - began_ms));
}

void claims::send_claims() {
  const uint64_t now_ms = co_.home().now_ms();
  const auto has_left = [this](const key& id) {
    const entry& e = entries_.at(id);
    return !e.waiting || is_abandoned(*e.waiting);
  };
  std::vector<claim_request> requests;
  requests.reserve(to_claim_again_.size());
  for (const key& id : std::exchange(to_claim_again_, {}))
    requests.push_back(to_request(id, *entries_.at(id).admitted, known_claim_));
  while (!to_claim_.empty() && requests.size() < claim_limit_.value()) {
    const key id = to_claim_.pop(now_ms, has_left).value();
    entry& e = entries_.at(id);
    // The sweep may have claimed it meanwhile.
    if (e.state.next(e.waiting != nullptr) != claim_state::action::claim) continue;
    if (is_abandoned(*e.waiting)) {
      advance(id);
      continue;
    }
    e.admitted = std::exchange(e.waiting, nullptr);
    e.state.begin_claim();
    --waiting_connects_;
    requests.push_back(to_request(id, *e.admitted, known_claim_));
  }
  if (requests.empty()) return;
  std::ranges::sort(requests, {}, &claim_request::id);
  claiming_ = true;
  co_.store().claim(
      std::move(requests),
      co_.reply<std::vector<claim_result>>([this, now_ms](const auto& results) {
        claiming_ = false;
        const auto deferred =
            std::ranges::count(results, claim_outcome::deferred, &claim_result::outcome);
        record_delay(claim_limit_, results.size(), static_cast<size_t>(deferred), now_ms);
        for (const claim_result& r : results) claimed(r);
        co_.reader().forget_early();
      }));
}

void claims::claimed(const claim_result& r) {
  const key id = r.granted.id;
  entry& e = entries_.at(id);
  if (const auto& connection = e.admitted->what.connection;
      r.outcome == claim_outcome::deferred && connection && connection->has_hung_up() &&
      !is_abandoned(*e.admitted))
    return to_claim_again_.push_back(id);
  known_claim_ = std::max(known_claim_, r.granted.claim);
  if (r.outcome == claim_outcome::created || r.outcome == claim_outcome::resumed ||
      r.outcome == claim_outcome::will_first)
    end_release(e);
  e.state.end_claim(r, co_.view().self);
  if (r.outcome == claim_outcome::failed) {
    refuse_failed(*std::exchange(e.admitted, nullptr), co_.node());
    return advance(id);
  }
  if (r.outcome == claim_outcome::foreign) {
    const auto c = std::exchange(e.admitted, nullptr);
    if (accept_foreign(co_.node(), *c, r))
      requeue(e, c);
    else
      refuse_foreign(co_.node(), std::move(c->what));
    return advance(id);
  }
  if (r.outcome == claim_outcome::busy || r.outcome == claim_outcome::outdated ||
      r.outcome == claim_outcome::deferred) {
    requeue(e, std::exchange(e.admitted, nullptr));
    if (e.state.blocked_by() != 0) {
      blocked_.insert(id);
      co_.poke(r.owner);
    }
    return advance(id);
  }
  hold(r.granted);
  if (r.outcome == claim_outcome::will_first)
    requeue(e, std::exchange(e.admitted, nullptr));
  else
    for (const auto& ended : std::exchange(e.admitted->when_ended, {})) ended();
  if (r.outcome == claim_outcome::created)
    loaded({.id = id, .client_id = e.client_id});
  else
    to_load_.push_back(id);
}

void claims::hold(const grant& g) {
  blocked_.erase(g.id);
  ++co_.node().inboxes->unfinished;
  co_.reader().expect(g);
}

void claims::send_loads() {
  loading_ = true;
  co_.store().load(take_front(to_load_, batch_max),
                   co_.reply<std::vector<session_row>>([this](std::vector<session_row> rows) {
                     loading_ = false;
                     for (session_row& row : rows) loaded(std::move(row));
                   }));
}

void claims::loaded(session_row row) {
  if (!row.failed) entries_.at(row.id).client_id = row.client_id;
  co_.when_leased(
      [this, row = std::make_shared<const session_row>(std::move(row))] { open(row->id, row); });
}

void claims::open(const key& id, const std::shared_ptr<const session_row>& row) {
  entry& e = entries_.at(id);
  const auto c = e.state.open() ? std::exchange(e.admitted, nullptr) : nullptr;
  session_link::setup setup{.granted = e.state.held(), .row = row, .resumed = e.state.is_resumed()};
  if (row->failed) {
    if (c) {
      refuse_failed(*c, co_.node());
    } else {  // the will itself is unreadable
      co_.home().count().published.add();
      co_.home().count().dropped[metrics::drop_reason::session_failed].add();
    }
    return release({.of = setup.granted});
  }
  if (c && is_abandoned(*c)) {
    drop_abandoned(*c);
    return release({.of = setup.granted});
  }
  if (c && !c->what.connection) return release({.of = setup.granted, .had_client = true});
  setup.has_client = c != nullptr;
  setup.stored = c && (setup.resumed || c->what.request->session_expiry_s > 0);
  co_.writer().add_publisher(e.client_id, setup.granted.queue, row->receipts);
  const auto make = [c, setup, &shared = co_.shared()](registry& r) {
    DUNLIN_INVARIANT(!r.find(setup.row->client_id));
    const registry_entry& made =
        r.make(setup.row->client_id, c ? c->what.connection->reactor() : r.home());
    r.send(made.who,
           session_task{[setup, &shared](session& s) { session_link::install(s, shared, setup); }});
    shared.post([id = setup.granted.id, who = made.who](coordinator& co) {
      co.claims().installed(id, who);
    });
    if (!c) return;
    auto prepared = r.prepare(c->what);
    prepared.attach.existed = setup.resumed;
    r.attach_when_announced(prepared.entry, std::move(prepared.attach));
  };
  caf::anon_send(co_.node().registry_for(e.client_id), registry_task{make});
}

void claims::installed(const key& id, const session_actor& who) {
  entry& e = entries_.at(id);
  e.who = who;
  e.state.installed();
  co_.reader().attach(e.state.held().queue, who);
  // Only now, so that its release cannot come before this call.
  to_session(who, events::registered{});
  advance(id);
}

// -- release --------------------------------------------------------------------------------------

void claims::release(release_request r, net::connection_ptr closing) {
  entry& e = entries_.at(r.of.id);
  e.state.begin_release();
  co_.note_client(e.client_id);
  e.closing = std::move(closing);
  co_.reader().detach(r.of.queue);
  co_.groups().remove_member(r.of.queue);
  co_.writer().remove_publisher(e.client_id);
  if (std::exchange(e.who, session_actor()))
    caf::anon_send(co_.node().registry_for(e.client_id),
                   registry_task{[client_id = e.client_id](registry& reg) {
                     reg.end(*reg.find(client_id), end_reason::stays_on_disk);
                   }});
  if (!has_status_rule(co_.node(), e.client_id)) return queue_release(std::move(r));
  // The release forgets the connection. Until its tcpclean is in the spool, the session's row is
  // what reports it if this node dies.
  when_events_are_spooled(co_.node(), e.client_id, e.release_is_awaited() || co_.node().draining,
                          [&shared = co_.shared(), this, r = std::move(r)] {
                            shared.post([this, r](coordinator&) { queue_release(r); });
                          });
}

void claims::queue_release(release_request r) {
  if (entries_.at(r.of.id).release_is_awaited()) has_awaited_release_ = true;
  to_release_.push_back(std::move(r));
}

void claims::send_releases() {
  auto requests = take_front(to_release_, release_limit_.value());
  if (to_release_.empty()) has_awaited_release_ = false;
  std::ranges::sort(requests, {}, [](const release_request& r) { return r.of.id; });
  releasing_ = true;
  auto done = co_.reply<release_result>([this, sent_ms = co_.home().now_ms(),
                                         all = std::make_shared<const std::vector<release_request>>(
                                             requests)](const release_result& result) {
    releasing_ = false;
    record_delay(release_limit_, all->size(), result.deferred.size(), sent_ms);
    released(*all, result);
  });
  co_.store().release(std::move(requests), std::move(done));
}

void claims::released(const std::vector<release_request>& all, const release_result& result) {
  const auto later = static_cast<std::ptrdiff_t>(to_release_.size());
  for (const release_request& r : all) {
    entry& e = entries_.at(r.of.id);
    if (std::ranges::binary_search(result.deferred, r.of.id)) {
      queue_release(r);
    } else if (e.state.held().claim == r.of.claim) {
      end_release(e);
      advance(r.of.id);
    }
  }
  std::ranges::rotate(to_release_, to_release_.begin() + later);  // the deferred ones go first
  co_.node().inboxes->unfinished -= all.size() - result.deferred.size();
  for (const int32_t node : result.waiting_nodes) co_.poke(node);
}

// A divided batch has its reply after its last part, so a new grant can be the first sign that a
// release has committed.
void claims::end_release(entry& e) {
  if (!e.state.is_releasing()) return;
  drop_connect(std::exchange(e.closing, nullptr));
  e.state.end_release();
}

void claims::revoke(const grant& g) {
  const auto found = entries_.find(g.id);
  if (found == entries_.end()) return;
  found->second.state.revoke(g.claim);
  advance(g.id);
}

void claims::freed(const key& id) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  found->second.state.freed();
  blocked_.erase(id);
  advance(id);
}

// -- time -----------------------------------------------------------------------------------------

void claims::on_beat() {
  const auto is_live = [this](int32_t node) {
    return std::ranges::any_of(co_.view().nodes, [&](const auto& row) {
      return row.id == node && !row.expelled && !row.fenced;
    });
  };
  std::vector<key> unblocked;
  for (const key& id : blocked_)
    if (!is_live(entries_.at(id).state.blocked_by())) unblocked.push_back(id);
  for (const key& id : unblocked) freed(id);
}

void claims::tick() {
  const uint64_t now_ms = co_.home().now_ms();
  gauge_.set(waiting_connects_,
             to_claim_.stands(now_ms) ||
                 (has_awaited_release_ && to_release_.size() > release_limit_.value()),
             now_ms);
  if (now_ms >= next_sweep_ms_ && co_.view().due.sweep) {
    next_sweep_ms_ = now_ms + sweep_interval_ms;
    send_sweep();
  }
  if (now_ms < next_check_ms_) return;
  next_check_ms_ = now_ms + sweep_interval_ms;
  // Drops the CONNECTs whose clients have given up.
  std::vector<key> waiting(blocked_.begin(), blocked_.end());
  to_claim_.for_each([&](const key& id) {
    if (const auto& c = entries_.at(id).waiting; !c || is_abandoned(*c)) waiting.push_back(id);
  });
  for (const key& id : waiting)
    if (entries_.contains(id)) advance(id);
}

void claims::send_sweep() {
  // A will must find the subscribers on all nodes.
  if (sweeping_ || co_.node().starting || co_.node().draining || !co_.store().has_lease()) return;
  sweeping_ = true;
  co_.store().sweep(co_.reply<sweep_result>([this](const sweep_result& result) {
    sweeping_ = false;
    for (const grant& g : result.claimed) {
      entry& e = entries_[g.id];
      end_release(e);
      e.state.swept(g);
      hold(g);
      to_load_.push_back(g.id);
    }
    if (result.more) next_sweep_ms_ = 0;
  }));
}

void claims::flush() {
  if (!releasing_ && !to_release_.empty() &&
      release_pace_.try_start(to_release_.size(),
                              has_awaited_release_ || to_release_.size() >= full_batch))
    send_releases();
  if (!claiming_ && (!to_claim_again_.empty() ||
                     (!to_claim_.empty() && co_.store().has_lease() &&
                      claim_pace_.try_start(to_claim_.size(), to_claim_.size() >= full_batch))))
    send_claims();
  if (!loading_ && !to_load_.empty()) send_loads();
}

}  // namespace dunlin::inbox
