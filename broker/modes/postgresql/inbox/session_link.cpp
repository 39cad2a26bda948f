#include "broker/modes/postgresql/inbox/session_link.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/modes/postgresql/inbox/claims.hpp"
#include "broker/modes/postgresql/inbox/groups.hpp"
#include "broker/modes/postgresql/inbox/pack.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/modes/postgresql/inbox/writer.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/session/subscriptions.hpp"

namespace dunlin::inbox {

using mqtt::packet_type;
using mqtt::reason;

// -- from the claim to the connection -------------------------------------------------------------

session_link::session_link(session& s, const service& shared, const setup& how)
    : session_(s),
      shared_(shared),
      granted_(how.granted),
      stored_(how.stored),
      has_client_(how.has_client),
      resumed_(how.resumed),
      cursor_(how.resumed ? how.row->at : positions{}, (how.row->flags & sent_is_estimate) != 0) {}

void session_link::install(session& s, const service& shared, const setup& how) {
  s.set_hook(std::make_unique<session_link>(s, shared, how));
  if (how.resumed) of(s)->resume(*how.row);
  if (how.has_client) return;
  s.state().connected(0, how.row->user_name, unpack_will(how.row->will));
  s.state().disconnected(s.home().now_ms());
}

void session_link::resume(const session_row& row) {
  core::session_copy c{.expiry_s = row.expiry_s,
                       .first_sequence = row.at.acked,
                       .out_of_step = (row.flags & out_of_step) != 0,
                       .user_name = row.user_name};
  for (const auto& [filter, subscription] : row.subscriptions) {
    c.subscriptions.emplace_back(core::filter_ptr(filter), subscription);
    if (mqtt::parse_shared(filter)) join_group(filter, subscription);
  }
  // The repetition of an unrouted message passes as a new one, and the writer skips the inboxes.
  for (const receipt& r : row.receipts) (r.routed ? c.qos2 : unrouted_).push_back(r.packet_id);
  session_.status().queue = static_cast<uint64_t>(granted_.queue);
  session_.begin_with(c, {});
  if ((row.flags & awaits_retained) != 0) session_.deliveries().note_lost_retained();
}

void session_link::registered() {
  registered_ = true;
  if (!has_client_) return disconnected();
  inbox_changed();
  release_if_done();
}

void session_link::connecting(const attach_connection& a) {
  phase_ = phase::connected;
  row_has_will_ = a.request->last_will.has_value();
  if (a.existed &&
      session_.connects().out_of_step()) {  // the client is told that it has no session
    std::vector<uint16_t> all = session_.state().from_client.stored_qos2();
    all.insert(all.end(), unrouted_.begin(), unrouted_.end());
    unrouted_.clear();
    write({.forget = std::move(all)}, {});
  }
  if (revoked_) to_session(self(), [](session_link& s) { s.revoke(); });
}

void session_link::connected() {
  if (stored_) session_.status().queue = static_cast<uint64_t>(granted_.queue);
}

void session_link::write(session_write w, std::function<void(session_link&)> done) const {
  w.of = granted_;
  w.client_id = session_.status().client_id;
  shared_.post([who = self(), w = std::move(w), done = std::move(done)](coordinator& co) mutable {
    co.writer().write(who, std::move(w), [who, done = std::move(done)] {
      if (done) to_session(who, done);
    });
  });
}

// -- subscriptions --------------------------------------------------------------------------------

bool session_link::admits(std::string_view filter, const core::subscription& wanted) {
  return quota_.admits(session_, shared_, stored_, filter, wanted);
}

void session_link::join_group(std::string_view filter, const core::subscription& s) {
  const auto shared = mqtt::parse_shared(filter);
  was_member_ = true;
  shared_.post([of = granted_, text = std::string(filter),
                options = pack_member(s, core::share_of(shared->group, shared->filter))](
                   coordinator& co) { co.groups().join(of, text, options); });
}

bool session_link::subscription_changed(std::string_view filter, const core::subscription* wanted,
                                        bool with_retained) {
  const bool is_shared = mqtt::parse_shared(filter).has_value();
  if ((!stored_ && !is_shared) || phase_ > phase::connected) return false;
  if (!wanted) quota_.remove(filter);
  subscription_change change{.of = granted_, .filter = std::string(filter)};
  if (wanted) change.wanted = *wanted;
  shared_.post([change, is_shared, stored = stored_](coordinator& co) {
    if (is_shared && !change.wanted) co.groups().leave(change.of.queue, change.filter);
    co.subscriptions().change(change, stored);
  });
  if (is_shared && wanted) {
    join_group(filter, *wanted);
    window_changed();
  }
  if (is_shared || !with_retained) return false;
  // What is retained before the barrier has passed would otherwise be missed.
  ++retained_requests_;
  shared_.post([who = self(), text = std::move(change.filter)](coordinator& co) {
    co.subscriptions().when_effective([who, text] {
      to_session(who, [text](session_link& s) {
        --s.retained_requests_;
        request_retained(s.session_, text);
      });
    });
  });
  return true;
}

void session_link::when_subscribed(subscribed response) {
  shared_.post([who = self(), response](coordinator& co) {
    co.subscriptions().when_effective([who, response] { caf::anon_send(who, response); });
  });
}

// -- messages to the client -----------------------------------------------------------------------

bool session_link::intercept(deliver& d) {
  if (!stored_) return false;
  // Retained messages, and those of groups that the shards serve, need a position too.
  std::vector<core::delivery> own;
  const size_t removed = std::erase_if(d.items, [&](core::delivery& i) {
    if (i.qos == 0) return false;
    if (i.exempt || i.share != 0) own.push_back(std::move(i));
    return true;
  });
  session_.home().count().published.sub(removed);  // they count when they leave the inbox
  session_.status().arriving.fetch_sub(static_cast<uint32_t>(removed));
  if (own.empty() || phase_ > phase::connected) return false;
  ++own_writes_;
  write({.own = std::move(own)}, [](session_link& s) {
    --s.own_writes_;
    s.inbox_changed();
  });
  return false;
}

// Retained messages are exempt from the queue limits, so only this keeps them from filling the
// database.
bool session_link::holds_retained() const {
  return stored_ && (own_writes_ > 0 || backlog() > shared_store::page_messages);
}

void session_link::announced(const chunk& c) {
  cursor_.announce(c, shared_.store->wall_clock_offset_ms());
  inbox_changed();
}

void session_link::fetched(const std::vector<chunk>& found) {
  cursor_.end_fetch(found, shared_.store->wall_clock_offset_ms());
  inbox_changed();
}

void session_link::inbox_changed() {
  if (!session_.connection()) return;
  refill();
  session_.deliveries().update_flow();
}

void session_link::refill() {
  net::connection* c = session_.connection();
  if (!c || !registered_ || awaits_lease_) return;
  if (cursor_.has_fetched() && !shared_.store->has_lease()) {
    awaits_lease_ = true;
    return shared_.post([who = self()](coordinator& co) {
      co.when_leased([who] {
        to_session(who, [](session_link& s) {
          s.awaits_lease_ = false;
          s.inbox_changed();
        });
      });
    });
  }
  if (stored_) {
    const proto::Limits& limits = session_.node().limits();
    std::string& out = c->out();
    cursor::policy p{
        .now_ms = session_.home().now_ms(),
        .out_bytes_max = out.size() - c->unsent() + session_.deliveries().output_max()};
    if (limits.queue_full() == proto::Limits::DROP_OLDEST)
      p.backlog_max = limits.queue_messages_max();
    core::tally t;
    cursor_.send(session_.state().to_client, p, out, t);
    session_.home().count().published.add(t.queued);
    session_.deliveries().count(t);
    if (c->unsent() > 0) c->changed();
  } else if (deliver d{.items = cursor_.take_all()}; !d.items.empty()) {
    session_.home().count().published.add(d.items.size());
    session_.status().arriving.fetch_add(static_cast<uint32_t>(d.items.size()));
    session_.take(d);
    report();
  }
  if (const auto from = cursor_.begin_fetch())
    shared_.post(
        [queue = granted_.queue, from](coordinator& co) { co.reader().fetch(queue, *from); });
}

void session_link::report() {
  if (phase_ != phase::connected) return;
  const auto due = cursor_.report(outgoing());
  if (!due) return;
  if (!due->urgent)
    return shared_.post(
        [of = granted_, done = due->done, caught_up = stored_ && due->done.acked == cursor_.next()](
            coordinator& co) { co.writer().report(of, done, caught_up); });
  shared_.post([of = granted_, done = due->done, who = self()](coordinator& co) {
    co.writer().report_urgent(
        of, done, [who, done] { to_session(who, [done](session_link& s) { s.committed(done); }); });
  });
}

// An unknown identifier may be that of a message that is not fetched yet. A PUBREL would make the
// client forget it, and take the retransmission for a new message.
bool session_link::defers_pubrel(bool known) {
  if (stored_ && known) cursor_.note_pubrec();
  return stored_ && (known || cursor_.has_retransmissions());
}

void session_link::committed(const progress& done) {
  net::connection* c = session_.connection();
  if (!c) return;
  const size_t pubrels = cursor_.committed(done, session_.state().to_client, c->out());
  session_.home().count().packets_sent[packet_type::pubrel].add(pubrels);
  if (pubrels > 0) c->changed();
  inbox_changed();
}

void session_link::window_changed() {
  if (phase_ != phase::connected || !session_.connection()) return;
  const core::outgoing& o = session_.state().to_client;
  const size_t window = std::min<size_t>(o.client().window, group_window_max);
  const size_t used = std::min(window, o.in_flight() + o.queued_messages());
  const uint64_t limit = cursor_.position() + window - used;
  if (std::exchange(offered_limit_, limit) != limit)
    shared_.post([queue = granted_.queue, next = cursor_.next(), limit](coordinator& co) {
      co.groups().set_room(queue, next, limit);
    });
}

// -- messages from the client ---------------------------------------------------------------------

// An MQTT 5 client reuses the identifier of a refused message, so its receipt has to be gone first.
// An older client is disconnected and repeats the message, which the receipt keeps out of inboxes.
bool session_link::intercept(accepted& a) {
  if (!stored_ || a.refusals.empty() || passes_response_ || phase_ != phase::connected ||
      session_.state().to_client.client().ver != mqtt::version::v5)
    return false;
  auto ids = session_.state().from_client.rejected_qos2(a.read, a.refusals);
  if (ids.empty()) return false;
  for (const uint16_t id : ids) std::erase(unrouted_, id);
  write({.forget = std::move(ids)}, [a = std::move(a)](session_link& s) mutable {
    s.passes_response_ = true;
    s.session_.take(a);
    s.passes_response_ = false;
  });
  return true;
}

bool session_link::has_receipt(uint16_t packet_id) const {
  return std::ranges::find(unrouted_, packet_id) != unrouted_.end();
}

bool session_link::defers_pubcomp(uint16_t packet_id, bool known) {
  known = std::erase(unrouted_, packet_id) > 0 || known;
  if (!stored_ || !known) return false;
  write({.forget = {packet_id}}, [packet_id](session_link& s) {
    net::connection* c = s.session_.connection();
    if (!c) return;
    mqtt::encode_ack(packet_type::pubcomp, packet_id, reason::success,
                     s.session_.state().to_client.client().ver, c->out());
    s.session_.home().count().packets_sent[packet_type::pubcomp].add();
    c->changed();
  });
  return true;
}

bool session_link::reads_ahead(size_t bytes_read) {
  read_ahead_bytes_ += std::max(bytes_read, read_bytes_min);
  return read_ahead_bytes_ < read_ahead_bytes_max;
}

void session_link::accepted_by_receivers() {
  if (session_.state().from_client.unanswered() <
      session_.node().limits().batches_outstanding_max())
    read_ahead_bytes_ = 0;
  release_if_done();
}

// -- from the end of the connection to the release ------------------------------------------------

void session_link::revoke() {
  revoked_ = true;
  session_.disconnect(departure::taken_over, reason::session_taken_over,
                      "the client connected again");
  release_if_done();
}

// Until the release commits, a failure of this node would publish the will. MQTT does not
// acknowledge DISCONNECT, so the close is the only confirmation that a client can get.
bool session_link::defers_close() {
  if (!row_has_will_) return false;
  closing_ = session_.connection();
  closing_->detach();
  closing_->changed();
  return true;
}

void session_link::will_changed() {
  if (!session_.state().has_will()) row_has_will_ = false;
}

void session_link::will_is_due() {
  publish_will(session_);
  published_will_ = true;
}

void session_link::disconnected() {
  core::session_state& state = session_.state();
  phase_ = phase::flushing;
  if (state.has_will() && (state.expiry_s() == 0 || state.last_will().delay_s == 0)) will_is_due();
  // Later, because a read that is being handled has not sent its messages yet.
  to_session(self(), [](session_link& s) { s.flush(); });
}

void session_link::flush() {
  shared_.post([who = self(), w = session_write{.of = granted_, .is_last = true}](coordinator& co) {
    co.writer().write(who, w, [&co, who] {
      co.subscriptions().when_written([who] {
        to_session(who, [](session_link& s) {
          s.phase_ = phase::flushed;
          s.release_if_done();
        });
      });
    });
  });
}

void session_link::release_if_done() {
  core::session_state& state = session_.state();
  if (phase_ != phase::flushed || !registered_) return;
  // A new CONNECT does not wait for slow subscribers or rules: the inboxes have the will.
  if (published_will_ && state.from_client.unanswered() > 0 && !revoked_) return;
  phase_ = phase::released;
  const bool misses_retained = retained_requests_ > 0 || session_.deliveries().awaits_retained();
  release_request r{.of = granted_,
                    .keeps_will = row_has_will_,
                    .had_client = has_client_,
                    .expiry_s = stored_ ? state.expiry_s() : 0,
                    .flags = (session_.connects().out_of_step() ? out_of_step : 0) |
                             (misses_retained ? awaits_retained : 0) |
                             (cursor_.sent_is_estimate() ? sent_is_estimate : 0) |
                             (row_has_will_ && !state.has_will() ? will_is_soft : 0),
                    .at = cursor_.at_release(outgoing()),
                    .routed = state.from_client.stored_qos2()};
  // The limit stops growth. It ends no session that has been offline before or is changing nodes.
  const node_context& n = session_.node();
  if (r.expiry_s > 0 && !resumed_ && !revoked_ && !n.draining &&
      n.inboxes->offline_sessions >= n.limits().offline_sessions_max())
    r.expiry_s = 0;
  shared_.post([r = std::move(r), c = std::move(closing_)](coordinator& co) mutable {
    co.claims().release(std::move(r), std::move(c));
  });
}

}  // namespace dunlin::inbox
