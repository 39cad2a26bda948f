#include "broker/modes/takeover/move.hpp"

#include <absl/container/flat_hash_map.h>

#include <utility>

#include "base/checked_cast.hpp"
#include "base/log.hpp"
#include "broker/modes/disk/session/copy.hpp"
#include "broker/modes/takeover/peer_protocol.hpp"
#include "broker/modes/takeover/peer_registry.hpp"
#include "broker/session/connect/changed_rights.hpp"
#include "broker/session/ownership/wills.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/shared_return.hpp"
#include "broker/session/subscriber/subscriptions.hpp"

namespace dunlin {

using mqtt::reason;
using proto::Transfer;

namespace {

// How long the other node waits for a message of the client that is still on its way to a rule or
// to a slow subscriber. After that the client has to send it again.
constexpr uint64_t answers_max_ms = 500;
constexpr uint64_t late_max_ms = 60'000;  // a message may come again for so long

// Only the registry knows whether the other node still waits.
void return_take(session& s, transfer t) {
  t.is_returned = true;
  caf::anon_send(s.node().registry_for(s.client_id()), std::move(t));
}

void send_subscriptions_ahead(session& s, const peer_actor& to) {
  if (s.state().expiry_s() == 0 || s.state().subscriptions().empty()) return;
  s.send(to,
         transfer{{}, moving::subscriptions_for_later_session(s.client_id(), s.take_state()).what});
}

}  // namespace

session_move::session_move(session& s) : session_(s), side_(*this, s.client_id()) {}

session_move* session_move::of(session& s) { return checked_cast<session_move>(s.hook()); }

session_move& session_move::attach_to(session& s) {
  if (!s.hook()) s.set_hook(std::make_unique<session_move>(s));
  return *of(s);
}

session_task session_move::task(transfer t) {
  return {[t = std::move(t)](session& s) { take_step(s, t); }};
}

std::function<void()> session_move::notifier(session_actor who, moving::question q) {
  const auto notify = [q](session& s) {
    if (s.hook()) s.hook()->replied(q);
  };
  return [who = std::move(who), notify] { caf::anon_send(who, session_task{notify}); };
}

// The other node gets the queue from memory.
void session_move::delivered() {
  if (is_transferring()) disk_queue(session_, session_.deliveries()).when_all_is_in_memory([] {});
}

void session_move::accepted_by_receivers() {
  if (is_transferring()) go_on();
}

void session_move::take_step(session& s, const transfer& t) {
  const Transfer::Step step = t.what->step();
  // At once: a later step that takes the session away must not overtake these messages.
  if (step == Transfer::STATE && (t.what->merge() || !s.is_transferring())) return merge(s, t);
  if (step == Transfer::CLAIM && t.what->more()) return send_subscriptions_ahead(s, t.other);
  // The step comes again when the whole queue is in memory.
  const auto again = [&s, t] {
    if (t.what->step() == Transfer::TAKE) return return_take(s, t);
    caf::anon_send(caf::actor_cast<session_actor>(&s), task(t));
  };
  const bool needs_queue = !t.what->clean_start() && step != Transfer::GONE;
  if (needs_queue && disk_queue(s, s.deliveries()).when_all_is_in_memory(again)) {
    if (step == Transfer::TAKE)
      s.send(t.other, transfer{{}, moving::make_step(s.client_id(), Transfer::WAIT).what});
    return;
  }
  if (step == Transfer::TAKE || step == Transfer::CLAIM) return give_up_client(s, t);
  if (step == Transfer::OFFER && !s.is_transferring()) begin(s, t.other);
  if (of(s) && !t.what->merge()) of(s)->on(t);
}

// A session that moves on at once still knows what must not come again.
session_move& session_move::begin(session& s, const peer_actor& other) {
  session_move& m = attach_to(s);
  m.other_ = other.address();
  m.end_timer_.cancel();
  return m;
}

void session_move::on(const transfer& t) {
  session& s = session_;
  const bool came = side_.comes();
  if (came) steps_.push_back(t.what);
  if (!side_.on({t.what, t.messages}, s.home().now_ms()))
    log::error("session_damaged", {{"client_id", s.client_id()}});
  if (t.what->step() == Transfer::RELEASE) {
    wait_for_answers();
    return go_on();
  }
  if (is_transferring()) return;
  release_held();
  if (came || s.present_phase() == session::phase::offline) s.wait_for_client();
  // No shard here knows that it keeps messages for a member that comes back.
  if (came && s.state().shares()) return_unsent_shared(s, 0);
  if (came && t.what->step() == Transfer::END)
    s.send(s.node().registry_for(s.client_id()),
           peer_registry::task(
               [id = std::string(s.client_id())](peer_registry& r) { r.takeovers().arrived(id); }));
}

// -- the session goes ---------------------------------------------------------

// The client has connected to another node, which takes the session or has a later one.
void session_move::give_up_client(session& s, const transfer& t) {
  const bool taken = t.what->step() == Transfer::TAKE;
  if (!taken) drop_will(s);  // the client came back there some time ago
  if (t.what->clean_start() && !taken) {
    s.home().count().sessions.sub();
    return s.end(end_reason::elsewhere);
  }
  if (t.what->clean_start()) {
    s.past().add({}, 1);  // the session lives until everybody has its client's will
    s.end(end_reason::elsewhere);
    session_move& m = begin(s, t.other);
    m.side_.end();
    m.wait_for_answers();
    return m.go_on();
  }
  // The session ends with its connection, so there is nothing to offer: the client begins anew.
  const bool ends = s.present_phase() == session::phase::closing || s.state().expiry_s() == 0;
  if (ends && taken) {
    Transfer anew;
    anew.set_clean_start(true);
    return return_take(s, {t.other, moving::make_step(s.client_id(), Transfer::TAKE, anew).what});
  }
  s.disconnect(departure::taken_over, reason::session_taken_over,
               "the client has connected to another node");
  if (s.present_phase() == session::phase::closing) {  // the registry has forgotten it already
    s.home().count().sessions.sub();
    return s.end(end_reason::expired);
  }
  // The will of a lost client stays behind, and the registry may not have answered for it yet.
  if (s.state().has_will() && s.state().will_due_ms() <= s.home().now_ms()) publish_will(s);
  session_move& m = begin(s, t.other);
  if (taken) return m.side_.offer(s.take_state());
  if (!m.side_.join_later_session(s.take_state()))
    log::error("subscriptions_lost",
               {{"client_id", s.client_id()},
                {"why", "its two sessions were merged, and their subscriptions are too large"}});
  m.wait_for_answers();
  m.go_on();
}

void session_move::wait_for_answers() {
  session_.wake_at(session_.home().now_ms() + answers_max_ms);
}

bool session_move::on_timer() {
  if (!side_.leaves()) return false;
  side_.stop_waiting();
  wait_for_answers();
  go_on();
  return true;
}

void session_move::replied(uint32_t question) {
  if (question == moving::step_is_safe) --unsafe_steps_;
  side_.answered(question);
  go_on();
}

void session_move::go_on() {
  session& s = session_;
  const bool ended = side_.at() == moving::session_side::state::ending;
  side_.go_on(s.state().from_client.unanswered(), s.home().now_ms());
  if (side_.at() != moving::session_side::state::gone || unsafe_steps_ > 0) return;
  if (ended) s.past().shard_answered();
  end_storing(s);
  core::tally not_dropped;
  s.state().clear(not_dropped);
  s.home().count().sessions.sub();
  s.moved_away();  // ends this object
}

void session_move::send(moving::step m, uint64_t messages) {
  session_.home().count().published.sub(messages);
  session_.home().count().queued.sub(messages);
  transfer t{{}, std::move(m.what), std::move(m.messages)};
  if (t.what->step() == Transfer::STATE && session_.status().is_stored()) {
    ++unsafe_steps_;
    t.safe = notifier(caf::actor_cast<session_actor>(&session_), moving::step_is_safe);
  }
  session_.send(caf::actor_cast<peer_actor>(other_), std::move(t));
}

void session_move::ask_other() {
  session_.send(caf::actor_cast<peer_actor>(other_),
                want_fence{notifier(caf::actor_cast<session_actor>(&session_), moving::taken)});
}

uint32_t session_move::leave_shards() {
  return dunlin::leave_shards(session_, {reply_to::part::hook, moving::left_shards}, answers::all);
}

void session_move::return_shared() {
  return_all_shared(session_, session_.state().shared_subscriptions());
}

// -- the session comes --------------------------------------------------------

uint32_t session_move::begin_with(core::session_copy& c) {
  const uint32_t answers = session_.begin_with(c, {reply_to::part::hook, moving::joined_shards});
  steps_.clear();
  if (!side_.comes() || !session_.status().is_stored()) return answers;
  when_stored(session_, subscribed{{reply_to::part::hook, moving::joined_shards}});
  return answers + 1;
}

bool session_move::intercept(deliver& d) {
  if (side_.comes()) {
    held_.push_back(std::move(d));
    return true;
  }
  // A page has retained messages, which a new subscription gets again.
  if (d.page || !side_.looks_for_known()) return false;
  const auto all = session_.status().is_stored() ? d.items : std::vector<core::delivery>();
  const uint32_t twice = side_.drop_known(d.items);
  if (twice > 0) store_dropped(session_, all, d.items);
  session_.home().count().published.sub(twice);
  session_.status().arriving.fetch_sub(twice);
  return false;
}

void session_move::release_held() {
  end_later();
  for (deliver& d : std::exchange(held_, {})) session_.take(d);
}

void session_move::session_ends() {
  if (!is_transferring()) return;
  if (side_.comes()) side_.go_on_alone();
  release_held();
}

void session_move::expect_another() {
  side_.expect_another();
  awaits_node_ = session_.node().disk != nullptr;
  end_later();
}

void session_move::end_later() {
  session_.home().timers().set(end_timer_, session_.home().now_ms() + late_max_ms);
}

void session_move::end() {
  if (!awaits_node_) return session_.set_hook(nullptr);
  awaits_node_ = peer_protocol::of(session_.node()).nodes_down > 0;
  side_.save_memory();
  end_later();
}

// -- two sessions of one client -----------------------------------------------

// The client may have got a later one of these topics already, and must not end with the older one.
void session_move::ask_for_later_retained(session& s, const std::vector<core::delivery>& merged) {
  absl::flat_hash_map<std::string_view, mqtt::message_ptr> last;
  for (const core::delivery& d : merged)
    if (d.msg->retain() && !d.share && !(of(s) && of(s)->side_.knows(*d.msg)))
      last[d.msg->topic()] = d.msg;
  for (const auto& [topic, msg] : last)
    s.send(s.node().shards[s.node().shard_of(topic)], got_late{msg, &s.status()});
}

// Adds what waited for the client in another session, whatever it wants now.
void session_move::merge(session& s, const transfer& t) {
  const uint32_t epoch = t.what->epoch();  // of the CONNECT that the other one saw last
  if (s.connects().has_discarded(epoch)) return;
  const auto may_have = may_inherit(s.client_side(), t.what->user_name());
  if (!may_have) return;
  // The subscriptions return only if no confirmed SUBSCRIBE or UNSUBSCRIBE says otherwise.
  if (!s.connects().has_subscribed() && t.what->subscription_size() > 0) {
    for (const auto& [filter, subscription] : moving::subscriptions_of(*t.what))
      if (may_have(filter.view()) && s.state().subscribe(filter, subscription)) {
        s.home().count().subscriptions.add();
        store_subscription(s, filter.view(), &subscription);
      }
    subscribe_again(s, {});
  }
  if (t.what->more()) {  // they have come ahead, and for a moment both get the same messages
    if (!s.is_transferring()) attach_to(s).expect_another();
    return;
  }
  std::string_view rest = t.messages;
  deliver d;
  bool has_qos2_in_flight = false;
  for (core::copied c; !rest.empty();) {
    if (!core::take_copied(rest, s.home().now_ms(), c)) {
      log::error("session_damaged", {{"client_id", s.client_id()}});
      break;
    }
    has_qos2_in_flight |= c.in_flight && c.d.qos == 2 && c.at != core::outgoing::stage::done;
    if (c.d.msg && may_have(c.d.msg->topic())) d.items.push_back(std::move(c.d));
  }
  ask_for_later_retained(s, d.items);
  s.home().count().published.add(d.items.size());
  s.status().arriving.fetch_add(static_cast<uint32_t>(d.items.size()));
  s.take(d);
  if (!s.connection() && s.state().shares()) return_unsent_shared(s, 0);
  if (s.connects().note_other_session(epoch, s.connection() != nullptr, has_qos2_in_flight))
    s.disconnect(departure::by_server, reason::unspecified_error,
                 "the client had two sessions, and must reconnect");
}

}  // namespace dunlin
