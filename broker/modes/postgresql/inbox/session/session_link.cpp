#include "broker/modes/postgresql/inbox/session/session_link.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/invariant.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/ownership/wills.hpp"

namespace dunlin::inbox {

using mqtt::packet_type;
using mqtt::reason;

constexpr uint8_t resume_state_version = 1;

// -- from the claim to the connection -------------------------------------------------------------

session_link::session_link(session& s, const service& shared, const setup& how)
    : session_(s),
      shared_(shared),
      granted_(how.granted),
      stored_(how.stored),
      has_client_(how.has_client),
      resumed_(how.resumed),
      cursor_(how.resumed ? how.row->at : positions{}, (how.row->flags & sent_is_estimate) != 0,
              how.stored) {
  order_of_packets_ = &order_;
  if (stored_) reported_end_.emplace(shared.positions, granted_.queue);
}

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
    if (!mqtt::parse_shared(filter)) continue;
    was_member_ = true;
    request(requests::join_group{granted_, filter, subscription});
  }
  // The repetition of an unrouted message passes as a new one, and the writer skips the inboxes.
  for (const receipt& r : row.receipts) (r.routed ? c.qos2 : unrouted_).push_back(r.packet_id);
  session_.status().queue = static_cast<uint64_t>(granted_.queue);
  session_.begin_with(c, {});
  cursor_.set_stored_messages(row.messages);
  cursor_.set_inherited_end(row.inherited_end);
  has_left_group_ = (row.flags & has_left_group) != 0;
  if (unpack_resume_state(row.resume) || (row.flags & awaits_retained) == 0) return;
  // Version 0.4 has not stored how far the retained messages had come.
  for (const auto& [filter, s] : row.subscriptions)
    begin_replay({.filter = filter,
                  .wanted = s,
                  .with_retained = s.options.retain_handling != 2 && !mqtt::parse_shared(filter)});
}

// A version byte, the finished ranges, then the retained replay if there is one. Empty: neither.
std::string session_link::pack_resume_state(const std::vector<position_range>& finished) {
  if (replay_ && replay_->is_complete(cursor_.position())) replay_.reset();
  std::string out;
  if (!stored_ || (finished.empty() && !replay_)) return out;
  put_number(out, resume_state_version);
  put_number(out, static_cast<uint32_t>(finished.size()));
  for (const auto& [from, to] : finished) {
    put_number(out, from);
    put_number(out, to);
  }
  if (replay_) replay_->pack(out);
  return out;
}

// False: there is none, or it is damaged. That costs only duplicates.
bool session_link::unpack_resume_state(std::string_view bytes) {
  byte_reader in(bytes);
  if (in.number<uint8_t>() != resume_state_version) return false;
  std::vector<position_range> finished;
  for (auto left = in.number<uint32_t>(); left > 0 && in.whole(); --left) {
    const auto from = in.number<uint64_t>();
    finished.emplace_back(from, in.number<uint64_t>());
  }
  if (!in.whole()) return false;
  cursor_.set_finished(std::move(finished));
  if (in.rest().empty()) return true;
  auto replay = std::make_unique<retained_replay>();
  if (!replay->unpack(in, cursor_.next())) return false;
  replay->keep_only([this](const std::string& filter) {
    return session_.state().subscriptions().contains(filter);  // an owner may have crashed since
  });
  replay_ = std::move(replay);
  return true;
}

void session_link::on(events::registered) {
  phase_.note_registered();
  cursor_.resolve_unknown_positions();
  if (!has_client_) return disconnected();
  inbox_changed();
  release_if_done();
}

void session_link::connecting(const attach_connection& a) {
  phase_.connect();
  is_discarded_ = a.connection->closed();
  row_has_will_ = a.request->last_will.has_value();
  if (a.existed &&
      session_.connects().out_of_step()) {  // the client is told that it has no session
    std::vector<uint16_t> all = session_.state().from_client.stored_qos2();
    all.insert(all.end(), unrouted_.begin(), unrouted_.end());
    unrouted_.clear();
    write({.forget = std::move(all)}, {});
  }
  if (phase_.is_revoked()) to_session(self(), events::revoked{});
}

void session_link::connected() {
  if (stored_) session_.status().queue = static_cast<uint64_t>(granted_.queue);
}

void session_link::write(session_write w, std::optional<session_event> then) const {
  w.of = granted_;
  w.client_id = session_.status().client_id;
  request(requests::write_in_order{std::move(w), std::move(then)});
}

// -- subscriptions --------------------------------------------------------------------------------

bool session_link::admits(std::string_view filter, const core::subscription& wanted) {
  return quota_.admits(session_, shared_, stored_, filter, wanted);
}

// -- messages from the client ---------------------------------------------------------------------

void session_link::await_commit(uint32_t number) {
  write({.is_urgent = true}, events::qos0_may_follow{number});
  check_later();
}

void session_link::on(events::qos0_may_follow e) {
  order_.committed(e.number);
  session_.client_side().resume_held();
}

void session_link::check_later() {
  if (!check_timer_.armed())
    session_.home().timers().set(check_timer_, session_.home().now_ms() + check_interval_ms);
}

// The end of a connection waits for the packets behind a subscription change, which a dead node can
// hold up for seconds. A will delay runs meanwhile, until the client returns. In an outage
// no client can return, so the delay starts again.
void session_link::watch_for_close() {
  const core::session_state& state = session_.state();
  if (!rounds_ || !state.has_will() || state.last_will().delay_s == 0) return;
  check_later();
  if (order_.pending_end() != core::packet_order::ending::closed) return;
  if (closed_at_ms_ == 0 || !shared_.store->has_lease()) closed_at_ms_ = session_.home().now_ms();
  closed_for_ms_ = session_.home().now_ms() - closed_at_ms_;
}

void session_link::check_waits() {
  if (std::exchange(awaits_copies_, false)) {
    cursor_.stop_awaiting_copies();
    inbox_changed();
    session_.end_call();
  }
  watch_for_close();
  measure_pace();
  if (session_.state().shares()) offer_room();
  // QoS 0 does not wait for a database that is down.
  const bool client_waits = order_.holds_qos0() && session_.connection();
  if (!client_waits && !cursor_.has_waiting() && !phase_.will_waits()) return;
  if (shared_.store->has_lease()) return check_later();
  order_.forget_uncommitted();
  session_.client_side().resume_held();
  inbox_changed();
  on(events::will_may_follow{});
  session_.end_call();
}

void session_link::note_response(bool was_paced) {
  if (pace_.note_response(was_paced)) measure_pace();
}

// An MQTT 5 client reuses the identifier of a refused message, so its receipt has to be gone first.
// An older client is disconnected and repeats the message, which the receipt keeps out of inboxes.
// But it gets an acknowledgement for an invalid topic.
bool session_link::intercept(accepted& a) {
  if (!stored_ || a.refusals.empty() || passes_response_ || !phase_.is_connected()) return false;
  std::vector<core::refusal> told = a.refusals;
  if (session_.state().to_client.client().ver != mqtt::version::v5)
    std::erase_if(told, [](const auto& r) { return r.code != mqtt::reason::topic_name_invalid; });
  auto ids = session_.state().from_client.rejected_qos2(a.read, told);
  if (ids.empty()) return false;
  for (const uint16_t id : ids) std::erase(unrouted_, id);
  write({.forget = std::move(ids)}, events::refusals_stored{std::move(a)});
  return true;
}

void session_link::on(events::refusals_stored& e) {
  passes_response_ = true;
  session_.take(e.response);
  passes_response_ = false;
}

bool session_link::has_receipt(uint16_t packet_id) const {
  return std::ranges::find(unrouted_, packet_id) != unrouted_.end();
}

bool session_link::defers_pubcomp(uint16_t packet_id, bool known) {
  known = std::erase(unrouted_, packet_id) > 0 || known;
  if (!stored_ || !known) return false;
  write({.forget = {packet_id}}, events::receipt_deleted{packet_id});
  return true;
}

void session_link::on(events::receipt_deleted e) {
  net::connection* c = session_.connection();
  if (!c) return;
  mqtt::encode_ack(packet_type::pubcomp, e.packet_id, reason::success,
                   session_.state().to_client.client().ver, c->out());
  session_.home().count().packets_sent[packet_type::pubcomp].add();
  c->changed();
}

void session_link::accepted_by_receivers() {
  if (session_.state().from_client.unanswered() == 0 && !order_.holds_qos0())
    order_.forget_uncommitted();
  release_if_done();
}

// -- from the end of the connection to the release ------------------------------------------------

void session_link::on(events::revoked) {
  phase_.note_revoked();
  if (session_.connection() && order_.holds()) {
    order_.end_after_held(core::packet_order::ending::taken_over);
    report_leaving();
    return session_.connection()->pause_reading();
  }
  session_.disconnect(departure::taken_over, reason::session_taken_over,
                      "the client connected again");
  report_leaving();
  release_if_done();
}

void session_link::report_leaving() const {
  if (phase_.is_released() || (session_.state().from_client.unanswered() == 0 && !order_.holds()))
    return;
  request(requests::note_leaving{.id = granted_.id,
                                 .is_stored = stored_,
                                 .is_member = was_member_,
                                 .is_awaited = phase_.is_revoked(),
                                 .has_ended = phase_.has_ended()});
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
  if (phase_.has_deferred_will()) return;
  if (session_.state().last_will().msg->qos() == 0 && order_.has_uncommitted() &&
      shared_.store->has_lease())
    return phase_.defer_will();
  publish_will(session_);
  phase_.note_will_published();
}

void session_link::disconnected() {
  core::session_state& state = session_.state();
  phase_.disconnect();
  if (state.has_will() &&
      (state.expiry_s() == 0 || state.last_will().delay_s <= closed_for_ms_ / 1000))
    will_is_due();
  core::tally t;
  t.queued = t.not_connected = cursor_.drop_waiting() + (order_.holds_qos0() ? 1 : 0);
  session_.home().count().published.add(t.queued);
  if (t.queued > 0) session_.deliveries().count(t);
  to_session(self(), events::connection_ended{});
}

void session_link::on(events::connection_ended) {
  abandon_rounds();
  report_leaving();
  if (phase_.end_reading()) return request(requests::flush_session{granted_, phase_.is_revoked()});
  write({.is_urgent = true}, events::will_may_follow{});
  check_later();
}

void session_link::on(events::will_may_follow) {
  if (!phase_.end_will_wait()) return;
  if (session_.state().has_will()) {  // unless the node shuts down
    publish_will(session_);
    phase_.note_will_published();
  }
  request(requests::flush_session{granted_, phase_.is_revoked()});
}

void session_link::on(events::flushed) {
  phase_.end_flush();
  release_if_done();
}

void session_link::release_if_done() {
  core::session_state& state = session_.state();
  if (aside_writes_ > 0) return;
  if (!phase_.release(state.from_client.unanswered() > 0 || command_writes_ > 0)) return;
  // A client that has returned in time must not lose the race against the rest of its will delay.
  const bool has_returned = order_.pending_end() == core::packet_order::ending::taken_over;
  const uint64_t will_waited_s = has_returned ? 0 : closed_for_ms_ / 1000;
  release_request r{.of = granted_,
                    .keeps_will = row_has_will_,
                    .had_client = has_client_,
                    .expiry_s = stored_ && (resumed_ || !is_discarded_) ? state.expiry_s() : 0,
                    .at = cursor_.at_release(state.to_client),
                    .routed = state.from_client.stored_qos2(),
                    .finished = cursor_.finished_ranges(state.to_client),
                    .will_waited_s = static_cast<uint32_t>(will_waited_s)};
  DUNLIN_INVARIANT(r.at.acked <= r.at.sent && r.at.sent <= r.at.next);
  r.resume = pack_resume_state(r.finished);
  // The next owner would not know that the rest of the inbox has to be filtered.
  const bool leaves_forbidden = lost_subscription_at_connect_ && cursor_.is_filtering();
  r.flags = (session_.connects().out_of_step() || leaves_forbidden ? out_of_step : 0) |
            (awaits_purge_ || leaves_forbidden ? awaits_purge : 0) |
            (replay_ && replay_->has_unread() ? awaits_retained : 0) |
            (cursor_.sent_is_estimate() ? sent_is_estimate : 0) |
            (row_has_will_ && !state.has_will() ? will_is_soft : 0) |
            (r.resume.empty() ? 0 : has_resume_state) |
            (has_left_group_ && r.at.acked < r.at.sent ? has_left_group : 0);
  // They count again when they leave the database.
  const size_t returned = cursor_.withdraw(state.to_client);
  session_.home().count().published.sub(returned);
  session_.home().count().queued.sub(returned);
  // The limit stops growth, so it ignores a session that was offline before or is changing nodes.
  const node_context& n = session_.node();
  if (r.expiry_s > 0 && !resumed_ && !phase_.is_revoked() && !n.draining &&
      n.inboxes->offline_sessions >= n.limits().offline_sessions_max()) {
    r.is_over_limit = r.at.acked < known_end();
    if (!r.is_over_limit) r.expiry_s = 0;
  }
  request(requests::release_session{std::move(r), std::move(closing_)});
}

}  // namespace dunlin::inbox
