#include "broker/routing/shard.hpp"

#include <algorithm>
#include <utility>

#include "broker/routing/cluster/hook.hpp"
#include "broker/routing/control_character_report.hpp"
#include "broker/routing/router.hpp"
#include "runtime/carried.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

// A session's list of messages begins with room for at most so many of a batch.
constexpr size_t expected_max = 256;
constexpr uint64_t look_at_busy_every_ms = 100;

publish_item without_retain(const publish_item& item) {
  const mqtt::message& m = *item.msg;
  const mqtt::message::form f{.properties_size = static_cast<uint32_t>(m.properties().size()),
                              .qos = m.qos(),
                              .expires_ms = m.expires_ms(),
                              .stamp = m.stamp()};
  return {mqtt::message::make(m.bytes(), f), item.slot, item.route};
}

}  // namespace

shard::shard(caf::actor_config& c, routing_context& n)
    : pinned(c),
      node_(n),
      outbox_(home(), n, address()),
      groups_((home().index() + 1) * 0x9e3779b97f4a7c15ull + home().now_ms(), &n.share_drops),
      retained_(home(), n, outbox_, [this](const auto& topics) { repeat_retained(topics); }),
      delayed_(home(), n, retained_.disk(), [this] { publish_delayed(); }),
      next_page_(home(), [this] { feed(); }) {
  if (!n.clustered) return;
  const peer_interests::place here{home().index(), home().index(),
                                   static_cast<uint32_t>(n.reactors.size())};
  const peer_interests::owner calls{
      [this](const std::string& text, peer_target& p, bool wanted) { learn_text(text, p, wanted); },
      [this](dunlin::dispatch_again d) { send(this, std::move(d)); },
      [this](publish_batch& b, const caf::strong_actor_ptr& from) {
        publish(b, from);
        outbox_.flush();
      },
      [this](proto::Interests& i) { retained_.on_compare(i); }, n.inboxes != nullptr};
  peers_ = n.hook ? n.hook->for_shard(home(), outbox_, here, calls)
                  : std::make_unique<peer_routes>(home(), outbox_, here, calls);
  retained_.share(*peers_);
}

shard::behavior_type shard::make_behavior() {
  return {
      [this](publish_batch& b) { take(b); },
      [this](const subscribe_to& s) { subscribe(s); },
      [this](unsubscribe_from& u) { unsubscribe(u); },
      [this](const drained& d) { outbox_.on(d); },
      [this](const bind_rule& b) { bind(b); },
      [this](const more_retained& m) {
        feeds_.credit(m.status, m.page);
        if (feeds_.runnable()) next_page_.ask();
      },
      [this](dunlin::dispatch_again& d) {
        if (node_.inboxes) return_to_inbox(d);
        dispatch_again(d);
      },
      [this](const member_changed& m) { look_at(m); },
      [this](member_absent& m) { absent_.add(std::move(m)); },
      [this](deliver& d) { queues_.take(d); },
      [this](const queue_task& t) { t.run(queues_); },
      [this](dunlin::publish_to_member& p) { publish_to_member(p); },
      [this](const forwarded& f) {
        peers_->on(f);
        retained_.taken(f);
      },
      [this](const announced& a) { peers_->on(a); },
      [this](const learn& l) {
        last_.valid = false;
        learned answer = peers_->on(l);
        answer.lacks_copies = !retained_.send_differences(l);
        answer_peer(current_sender(), answer);
      },
      [this](const peer_joined& p) {
        last_.valid = false;
        retained_.on(p);
        peers_->on(p);
      },
      [this](const peer_silent& p) {
        retained_.on(p);
        peers_->on(p);
      },
      [this](const peer_left& p) {
        last_.valid = false;
        retained_.on(p);
        peers_->on(p);
      },
      [this](const hand_over_delayed& h) { on(h); },
      [this](const got_late& g) { on(g); },
      [this](const read_retained& r) { on(r); },
      [this](const look_for_will& l) {
        if (retained_.messages().is_last(*l.will))
          send(
              l.who,
              disconnect_client{
                  .code = reason::unspecified_error,
                  .why = "its will is the current retained message, so the client must reconnect"});
      }};
}

caf::invoke_message_result shard::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  auto* b = carried<publish_batch>(m);
  if (!b) {
    outbox_.flush();
    return pinned::consume(m);
  }
  current_element_ = &m;
  take(*b);
  return caf::invoke_message_result::consumed;
}

// -- publishing ---------------------------------------------------------------

void shard::use_present_settings() {
  if (settings_.get() == &node_.in_force()) return;
  settings_ = node_.shared_settings();
  last_.valid = false;
}

void shard::add_peer(peer_target& p, uint32_t interests) {
  const auto add_to = [&p](std::vector<peer_target*>& all) {
    if (std::ranges::find(all, &p) == all.end()) all.push_back(&p);
  };
  add_to(last_.peers);
  if (node_.inboxes && (interests & interest::all) != 0) add_to(last_.direct_peers);
}

// Not inline, so that it adds nothing to match() on a single node.
[[gnu::noinline]] void shard::match_peers(std::string_view topic) {
  const uint64_t key = topic_key(topic);
  peers_->find_receivers(key, [this](peer_target& p) { add_peer(p, interest::all); });
  if (!node_.inboxes) return;
  peers_->find_receivers(outside_inboxes_key(key),
                         [this](peer_target& p) { add_peer(p, interest::outside_inboxes); });
  peers_->match_filters(topic, slot_of(key),
                        [this](peer_target& p, uint32_t interests) { add_peer(p, interests); });
}

void shard::match(std::string_view topic) {
  last_.entries.clear();
  last_.peers.clear();
  last_.direct_peers.clear();
  index_.match(topic, [&](const entry& e) {
    if (e.to->what == destination::kind::peer) [[unlikely]]
      add_peer(static_cast<peer_target&>(*e.to), e.id);
    else if (e.to->what != destination::kind::rule ||  // several filters of a rule may match
             std::ranges::find(last_.entries, e.to, &entry::to) == last_.entries.end())
      last_.entries.push_back(e);
  });
  if (peers_ && peers_->has_receivers()) match_peers(topic);
  last_.topic.assign(topic);
  last_.valid = true;
  const auto& meters = settings_->topics.meters;
  last_.meters = meters ? meters->match(topic) : 0;
  last_.is_noted = last_.meters != 0;
  last_.control_character = 0;
  if (const auto c = mqtt::find_control_character(topic)) [[unlikely]]
    match_only_rules(*c);
}

// A point-to-point message comes here only for such a character, and no rule gets one.
[[gnu::noinline]] void shard::match_only_rules(char32_t control_character) {
  const bool is_p2p = !node_topology::p2p_target(last_.topic).empty();
  std::erase_if(last_.entries, [is_p2p](const entry& e) {
    return is_p2p || e.to->what != destination::kind::rule ||
           static_cast<rule_target&>(*e.to).to_bridge;
  });
  last_.peers.clear();
  last_.direct_peers.clear();
  last_.control_character = control_character;
  last_.is_noted = true;
}

// For a topic that is measured, or has a control character. `taken` receivers have the message.
[[gnu::noinline]] void shard::note_topic(const publish_item& item, const core::publisher& from,
                                         size_t taken, std::vector<core::refusal>& refusals) {
  if (last_.meters) {
    auto& meters = *settings_->topics.meters;
    meters.published(home().index(), last_.meters, item.msg->payload().size(), taken);
    if (!taken && last_.peers.empty()) meters.dropped(home().index(), last_.meters);
  }
  const bool is_removal = item.msg->retain() && item.msg->payload().empty();
  if (last_.control_character == 0 || is_removal) return;
  report_control_character(home(), from, last_.control_character, character_place::topic);
  // Only the publisher's own node refuses the message.
  if (!taken && item.slot != core::incoming::no_slot && from.what != core::publisher::kind::peer)
    refusals.push_back({item.slot, reason::topic_name_invalid});
}

// True: it has a control character in its topic, and no rule would take it.
bool shard::refuses_delayed(const publish_item& item, const core::publisher& from,
                            std::vector<core::refusal>& refusals) {
  if (!mqtt::find_control_character(item.routed_to())) return false;
  match(item.routed_to());
  if (!last_.entries.empty()) return false;
  note_topic(item, from, 0, refusals);
  nobody_subscribes(item, from);
  return true;
}

void shard::publish(publish_batch& b, const caf::strong_actor_ptr& from) {
  std::vector<core::refusal> refusals;
  batch_ms_ = 0;
  use_present_settings();
  batch_routes_ = b.routes.get();
  size_t left = b.items.size();
  const bool large = index_.is_large();
  for (const publish_item& item : b.items) {
    if (large && (b.items.size() - left) % index_.prefetched_at_once == 0)
      index_.prefetch(left, [&](size_t i) { return (&item)[i].routed_to(); });
    const size_t expected = std::min(left--, expected_max);
    if (b.only_rules) [[unlikely]] {
      publish_to_rules(item, b.from);
    } else if (item.delay_s == 0) {
      publish_one(item, b.from, expected, refusals);
    } else if (!refuses_delayed(item, b.from, refusals) && !delayed_.keep(item, b.from)) {
      home().count().published.add();
      home().count().refused.add();
      if (item.slot != core::incoming::no_slot)
        refusals.push_back({item.slot, reason::quota_exceeded});
    }
  }
  batch_routes_ = nullptr;
  // Copies come from the actor of a peer, or without a sender from the database.
  if (b.from.what == core::publisher::kind::copy && !from) [[unlikely]]
    retained_.committed(b);
  outbox_.set_publisher(b.from);
  outbox_.end_batch(from, b.read, std::move(refusals), b.items, b.read_ns);
}

// Inline: a call for each message would cost a hundredth of its whole way.
[[gnu::always_inline]] inline void shard::publish_one(const publish_item& item,
                                                      const core::publisher& from, size_t expected,
                                                      std::vector<core::refusal>& refusals) {
  // What comes from another node stays here, and so does what this node says of itself.
  const bool leaves = peers_ && (from.what == core::publisher::kind::client ||
                                 from.what == core::publisher::kind::rule);
  if (leaves && item.msg->retain()) [[unlikely]]
    peers_->stamp_retained(*item.msg, retained_.last_stamp(item.msg->topic()), from);
  else if (leaves && item.msg->qos() > 0) [[unlikely]]
    peers_->stamps().put_on(*item.msg);
  const bool kept = !item.msg->retain() || retained_.keep(item, from, refusals);
  if (from.what == core::publisher::kind::copy) [[unlikely]]
    return;
  const std::string_view topic = item.routed_to();
  if (!last_.valid || topic != last_.topic) match(topic);
  size_t taken = 0;
  for (const entry& e : last_.entries) {
    if (!takes(e, from)) continue;
    ++taken;
    route(e, item, from, expected);
  }
  if (last_.is_noted) [[unlikely]]
    note_topic(item, from, taken, refusals);
  const bool for_all = item.msg->retain() && kept;
  if (leaves && for_all && retained_.fence().withhold(item)) [[unlikely]] {
    if (!taken && !peers_->none()) return;
  } else if (leaves && (!last_.peers.empty() || (for_all && !peers_->none()))) [[unlikely]] {
    // What this node refuses to keep, no other one keeps.
    peers_->send(item.for_inboxes ? last_.direct_peers : last_.peers,
                 kept ? item : without_retain(item), !last_.entries.empty());
    if (!taken) return;
  }
  // An inbox follows its session, and the detour would let later packets overtake the message.
  if ((!taken || from.is_late) && item.may_be_passed_on() && !last_.peers.empty() && !node_.inboxes)
      [[unlikely]] {
    for (peer_target* p : last_.peers) p->add(item.passed_on(), false);
    return;
  }
  if (!taken) {
    nobody_subscribes(item, from);
    if (kept && item.slot != core::incoming::no_slot)
      refusals.push_back({item.slot, reason::no_matching_subscribers});
    return;
  }
  if (item.msg->retain() && !feeds_.empty()) [[unlikely]]
    tell_feeds(item, from);
}

// Every shard has the filters of all rules.
void shard::publish_to_rules(const publish_item& item, const core::publisher& from) {
  if (!last_.valid || item.routed_to() != last_.topic) match(item.routed_to());
  for (const entry& e : last_.entries)
    if (e.to->what == destination::kind::rule && takes(e, from))
      route_to_rule(static_cast<rule_target&>(*e.to), item, from);
}

void shard::nobody_subscribes(const publish_item& item, const core::publisher& from) {
  // What the node says of itself is no message that somebody misses.
  if (item.msg->topic().starts_with("$SYS/")) return;
  if (item.for_inboxes && !item.msg->is_unmatched_after(mqtt::message::searched::memory)) return;
  home().count().published.add();
  home().count().dropped[metrics::drop_reason::no_subscriber].add();
  // The node of its publisher may have had a subscriber.
  if (node_.observer && from.what != core::publisher::kind::peer)
    observe_no_subscriber(node_, item);
  if (from.traced) [[unlikely]]
    trace_no_subscriber(node_, from, item, home().now_ms());
}

// Whether somebody gets a message of this publisher by the entry.
[[gnu::always_inline]] inline bool shard::takes(const entry& e, const core::publisher& from) {
  using from_kind = core::publisher::kind;
  if (e.to->what == destination::kind::session)  // [MQTT-3.8.3-3]
    return !e.options.no_local ||
           !from.is_client(static_cast<session_target&>(*e.to).status->client_id.view());
  // The publisher's node chooses who of a shared subscription gets it.
  if (e.to->what == destination::kind::shared_group) return from.what != from_kind::peer;
  // Rules get what this node's clients publish; the rules of another node have had what comes from
  // there. What a rule published enters a rule only if exactly one of the two is a bridge, so no
  // message goes round. Of the inbound rules, only bridges have a client ID.
  return from.what == from_kind::client ||
         (from.what == from_kind::rule &&
          static_cast<rule_target&>(*e.to).to_bridge == from.client_id.empty());
}

[[gnu::always_inline]] inline void shard::route(const entry& e, const publish_item& item,
                                                const core::publisher& from, size_t expected) {
  switch (e.to->what) {
    case destination::kind::session:
      return outbox_.add(static_cast<session_target&>(*e.to), item.msg,
                         std::min(e.options.qos, item.msg->qos()),
                         e.options.retain_as_published && item.msg->retain(), e.id, expected);
    case destination::kind::shared_group:
      return route_to_group(static_cast<group&>(*e.to), item, from, expected, false);
    case destination::kind::rule:
      if (!item.skips_rules) route_to_rule(static_cast<rule_target&>(*e.to), item, from);
      return;
    case destination::kind::peer:
      return;
  }
}

void shard::on(const hand_over_delayed& h) {
  delayed_.give_away([&](core::delayed::entry e, uint64_t wait_ms) {
    send(h.to, keep_delayed{std::move(e), static_cast<uint32_t>((wait_ms + 999) / 1000)});
  });
}

void shard::publish_delayed() {
  batch_ms_ = 0;
  use_present_settings();
  router& to_clients = router::of_this_thread();
  std::vector<core::refusal> nobody_waits;
  bool all_here = true;  // this shard knows every receiver
  for (auto& e : delayed_.take_due()) {
    publish_item item{std::move(e.msg), core::incoming::no_slot, {}};
    if (const auto c = router::split_control_properties(item))
      report_control_character(home(), e.publisher, *c, character_place::property);
    if (node_topology::p2p_target(item.msg->topic()).empty()) {
      publish_one(item, e.publisher, 1, nobody_waits);
    } else {
      to_clients.add(node_, std::move(item));
      all_here = false;
    }
  }
  outbox_.end_batch_with(all_here && outbox_.only_sessions() ? delayed_.take_removals()
                                                             : std::vector<store::change>{});
  to_clients.send_unanswered(node_, {});
  outbox_.flush();
}

// -- subscriptions ------------------------------------------------------------

void shard::subscribe(const subscribe_to& s) {
  last_.valid = false;
  session_target& t = outbox_.target_of(s.who, s.status, s.generation);
  if (t.uses == 0) t.has_inbox = node_.inboxes && s.status->is_stored();
  if (s.group.empty()) {
    const entry wanted{&t, s.id, s.options};
    const auto [e, added] = index_.add(s.filter, wanted);
    announce(s.filter, wanted, true);
    if (added)
      ++t.uses;
    else
      announce(s.filter, std::exchange(e, wanted), false);
  } else {
    bool created = false;
    use_present_settings();
    group& g = groups_.join(s, t, settings_->topics, created);
    if (created) index_.add(s.filter, {&g});
    group::member& m = *g.find(t.status);
    queues_.join(g, m);
    // One that the store has restored keeps its messages until another member connects.
    const bool is_restored = node_.queues && m.readiness() == core::readiness::offline;
    m.keeps |= is_restored;
    announce_member(g, m);
    if (!is_restored) release_kept_messages(g, t.status);
  }
  if (!peers_) return confirm(s);
  peers_->when_told([this, s] { confirm(s); }, s.has_moved);
}

// Answers the session when the other nodes know the subscription, which may have ended by then. Its
// retained messages follow.
void shard::confirm(const subscribe_to& s) {
  if (s.reply) send(s.who, subscribed{s.reply});
  if (!s.send_retained || !s.group.empty() || !retained_.messages().may_match(s.filter.view()))
    return;
  if (!index_.contains(s.filter.view(), outbox_.find(s.status))) return;
  feeds_.add(s.status, {s.filter, {s.options.qos, s.id}});
  next_page_.ask();
}

std::optional<std::vector<std::string>> shard::subscribers_of(std::string_view topic,
                                                              size_t most) const {
  std::vector<std::string> ids;
  size_t count = 0;
  const auto add = [&](const destination* to) {
    if (to && to->what == destination::kind::session)
      ids.emplace_back(static_cast<const session_target*>(to)->status->client_id.view());
  };
  index_.match_filters(topic, [&](const auto& entries) {
    count += entries.size();
    if (count > most) return;
    for (const entry& e : entries) {
      add(e.to);
      if (e.to->what != destination::kind::shared_group) continue;
      const auto& members = static_cast<group*>(e.to)->of.members();
      count += members.size();
      if (count > most) return;
      for (const group::member& m : members) add(m.to);
    }
  });
  if (count > most) return std::nullopt;
  return ids;
}

void shard::look_at_busy_members() {
  for (const member_changed& c : std::exchange(busy_, {})) {
    group* g = groups_.find(c.group, c.filter);
    group::member* m = g ? g->find(c.status) : nullptr;
    if (!m) continue;
    m->watched = false;
    announce_member(*g, *m);
  }
  handled();
}

// -- what the other nodes know ------------------------------------------------

bool shard::announces(const core::filter_ptr& filter) const {
  return peers_ && (home().index() == 0 || !node_topology::in_every_shard(filter.view()));
}

void shard::announce(const core::filter_ptr& filter, const entry& e, bool wanted) {
  if (!announces(filter)) return;
  own_interests& own = peers_->own();
  const bool uses_inbox = static_cast<session_target*>(e.to)->has_inbox && e.options.qos > 0;
  if (mqtt::has_wildcard(filter.view())) {
    std::string text(filter.view());
    if (uses_inbox) text += outside_inboxes_suffix;
    wanted ? own.add_text(text) : own.remove_text(text);
  } else {
    uint64_t key = topic_key(filter.view());
    if (uses_inbox) key = outside_inboxes_key(key);
    wanted ? own.add(key) : own.remove(key);
  }
}

// The other nodes choose among all members, and prefer those that can take messages now.
void shard::announce_member(group& g, group::member& m) {
  const core::readiness now = m.readiness();
  if (announces(g.filter)) peers_->own().remove_text(g.text_of(m).to_text());
  m.uses_inbox = m.to->has_inbox && m.options.qos > 0;
  if (announces(g.filter)) {
    m.told = now;
    peers_->own().add_text(g.text_of(m).to_text());
    const bool busy = now != core::readiness::offline && now != core::readiness::ready;
    if (busy && !std::exchange(m.watched, true)) {
      busy_.push_back({g.filter, g.name, m.to->status});
      if (!busy_timer_.armed())
        home().timers().set(busy_timer_, home().now_ms() + look_at_busy_every_ms);
    }
  }
  g.set_told(m, now);
  if (g.is_listed()) report_members(g);
}

// What the clients of another node want, or do not want any more.
void shard::learn_text(const std::string& text, peer_target& p, bool wanted) {
  last_.valid = false;
  const auto m = member_text::parse(text);
  if (!m) {
    const std::string_view filter = std::string_view(text).substr(0, text.find('\0'));
    const uint32_t bit = filter == text ? interest::all : interest::outside_inboxes;
    uint32_t& interests = index_.add(core::filter_ptr(filter), {&p}).first.id;
    interests = wanted ? interests | bit : interests & ~bit;
    if (interests == 0) index_.remove(filter, &p);
  } else if (wanted) {
    bool created = false;
    group& g = groups_.join(*m, p, created);
    if (created) index_.add(m->filter, {&g});
    if (m->state != core::readiness::offline) release_kept_messages(g, nullptr);
  } else if (group* g = groups_.find(m->group, m->filter)) {
    const group::member* known = g->find(m->client_hash, &p);
    if (known && known->told == m->state && known->uses_inbox == m->uses_inbox) leave(*g, *known);
  }
}

void shard::unsubscribe(unsubscribe_from& u) {
  last_.valid = false;
  session_target* t = outbox_.find(u.status);
  if (!t) {  // the session has ended while its subscription waited for the database
    if (u.reply) send(caf::actor_cast<session_actor>(current_sender()), subscribed{u.reply});
    return;
  }
  const session_actor who = t->who;
  if (u.group.empty()) {
    if (const entry* e = index_.get(u.filter.view(), t)) {
      announce(u.filter, *e, false);
      index_.remove(u.filter.view(), t);
      --t->uses;
    }
    feeds_.stop(u.status, u.filter.view());
  } else if (group* g = groups_.find(u.group, u.filter)) {
    group::member* m = g->find(u.status);
    if (m && m->is_withheld != u.is_withheld) m = nullptr;
    if (m && announces(g->filter)) peers_->own().remove_text(g->text_of(*m).to_text());
    if (m) --t->uses;
    if (m) leave(*g, *m);
  }
  if (t->uses == 0) feeds_.forget(u.status);
  outbox_.forget_if_unused(*t);
  if (u.reply) send(who, subscribed{u.reply});
}

}  // namespace dunlin
