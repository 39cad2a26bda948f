// The session's subscription changes, and the retained messages that follow them.
#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/session/session_link.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/subscriber/subscriptions.hpp"

namespace dunlin::inbox {

bool session_link::subscription_changed(std::string_view filter, const core::subscription* wanted,
                                        bool with_retained) {
  const bool is_shared = mqtt::parse_shared(filter).has_value();
  if ((!stored_ && !is_shared) || phase_.has_ended()) return false;
  if (!wanted) quota_.remove(filter);
  if (!wanted && !is_shared && !session_.connection()) lost_subscription_at_connect_ = true;
  if (!rounds_) {
    rounds_ = std::make_unique<subscription_rounds>(static_cast<effects&>(*this));
    order_.begin_change(wanted != nullptr);
    to_session(self(), events::round_due{});
    watch_for_close();
  }
  change c{.filter = std::string(filter),
           .uses_inbox = stored_ && wanted && wanted->options.qos > 0,
           .with_retained = with_retained && !is_shared};
  if (wanted) c.wanted = *wanted;
  if (!wanted && replay_) replay_->remove(c.filter);
  was_member_ = was_member_ || is_shared;
  if (is_shared && !wanted) {
    ++groups_to_leave_;
    has_left_group_ = true;
    // Without a connection, the client has just returned and lost the permission.
    returns_sent_ = returns_sent_.value_or(true) && !session_.connection();
  }
  rounds_->add(std::move(c));
  return true;
}

void session_link::when_subscribed(subscribed response) {
  rounds_ ? rounds_->add_response(response) : caf::anon_send(self(), response);
}

// -- rounds ---------------------------------------------------------------------------------------

void session_link::on(events::round_due) { continue_rounds(&subscription_rounds::start); }
void session_link::on(events::subscriptions_effective) {
  continue_rounds(&subscription_rounds::stored);
}
void session_link::replied(uint32_t) { continue_rounds(&subscription_rounds::shard_replied); }

void session_link::continue_rounds(void (subscription_rounds::*step)()) {
  if (phase_.has_ended()) return;
  (*rounds_.*step)();
  const bool is_idle = rounds_->is_idle();
  if (is_idle) {
    rounds_.reset();
    order_.end_change();
  }
  // First, so that the shards see the request for retained messages before a held PUBLISH.
  inbox_changed();
  if (is_idle) session_.client_side().resume_held();
}

uint32_t session_link::join_shards(const change& c) {
  return c.wanted ? subscribe_in_shards(session_, c.filter, *c.wanted, {reply_to::part::hook}) : 0;
}

void session_link::store(const std::vector<change>& all) {
  // At the end of a connection, the previous round may still wait for the client's messages.
  requests::change_subscriptions r{
      .stored = stored_,
      .after_publishes = phase_.has_ended() || session_.state().from_client.unanswered() > 0};
  r.changes.reserve(all.size());
  const bool returns_sent = std::exchange(returns_sent_, std::nullopt).value_or(false);
  // A CONNACK clears the mark, so only a revocation since then can have set it.
  awaits_purge_ = stored_ && session_.connects().out_of_step();
  for (const change& c : all) {
    r.changes.push_back({.of = granted_,
                         .filter = c.filter,
                         .wanted = c.wanted,
                         .unsent_from = returns_sent ? cursor_.position() : cursor_.first_unsent(),
                         .is_revoked = awaits_purge_ && !c.wanted});
    if (c.uses_inbox || c.with_retained) r.then = requests::flush_peers{known_end()};
  }
  request(std::move(r));
}

void session_link::finish(const subscription_rounds::round& r) {
  for (const change& c : r.changes) {
    begin_replay(c);
    if (c.wanted || !mqtt::parse_shared(c.filter)) continue;
    --groups_to_leave_;
    cursor_.fetch_again();
  }
  for (const subscribed& response : r.responses) caf::anon_send(self(), response);
  if (session_.state().shares()) offer_room();
}

void session_link::abandon_rounds() {
  if (const auto rounds = std::exchange(rounds_, nullptr))
    for (const change& c : rounds->abandon()) begin_replay(c);
}

// -- retained messages ----------------------------------------------------------------------------

void session_link::begin_replay(const change& c) {
  if (!c.wanted || !c.with_retained || !session_.state().subscriptions().contains(c.filter)) return;
  if (!replay_) replay_ = std::make_unique<retained_replay>();
  replay_->add(c.filter, *c.wanted, known_end());
}

void session_link::continue_replay() {
  const net::connection* c = session_.connection();
  if (!replay_ || !c || cursor_.has_waiting_copies()) return;
  if (replay_->is_complete(cursor_.position())) return replay_.reset();
  const node_context& n = session_.node();
  if (c->closed() || c->unsent() > n.limits().output_low_bytes() ||
      !replay_->wants_page(cursor_.position()))
    return;
  // A message can reach the inbox before its node has replicated it to the shards here.
  if (flushed_end_ < replay_->next_page_since()) {
    if (!std::exchange(awaits_peers_, true))
      request(requests::flush_peers{replay_->next_page_since()});
    return;
  }
  const read_retained r{
      std::make_shared<const std::vector<retained_query>>(replay_->begin_page(n.shards.size())),
      [who = self()](retained_part_page p) {
        to_session(who, events::retained_read{std::move(p)});
      }};
  for (const auto& shard : n.shards) session_.send(shard, r);
}

void session_link::on(events::peers_flushed e) {
  flushed_end_ = std::max(flushed_end_, e.inbox_end);
  awaits_peers_ = false;
  if (!phase_.has_ended()) continue_replay();
}

// After the end of the connection, the next owner reads this page again.
void session_link::on(events::retained_read& e) {
  if (phase_.has_ended()) return;
  auto page = replay_->add_part(std::move(e.page));
  if (!page) return;
  std::vector<core::delivery> for_inbox;
  for (core::delivery& d : page->copies) {
    if (d.qos > 0)
      for_inbox.push_back(std::move(d));
    else
      cursor_.add_qos0(std::move(d), known_end(), page->since);
  }
  if (!for_inbox.empty()) write({.own = std::move(for_inbox)}, events::retained_page_stored{});
  inbox_changed();
}

void session_link::on(events::retained_page_stored) {
  replay_->page_stored(cursor_.next());
  inbox_changed();
}

}  // namespace dunlin::inbox
