#include "broker/modes/disk/session/stored_sessions.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/guard/large_pages.hpp"
#include "broker/modes/disk/session/copy.hpp"
#include "broker/modes/disk/session/orderly_stop.hpp"
#include "broker/modes/disk/session/storage.hpp"
#include "broker/modes/disk/session/stored_exchanges.hpp"
#include "broker/modes/disk/session/stored_groups.hpp"
#include "broker/modes/disk/store/exchange_table.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/shard.hpp"
#include "broker/routing/store/records.hpp"
#include "broker/session/connect/changed_rights.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/ownership/registry.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/shared_return.hpp"

namespace dunlin {
namespace {

constexpr size_t session_bytes = 2000, message_bytes = 50;  // of memory, about

template <class Actor, class Handle>
Actor& actor_of(const Handle& h) {
  return *static_cast<Actor*>(caf::actor_cast<caf::abstract_actor*>(h));
}

// After a crash: how many of the first waiting messages may have been sent, and are sent again as
// such. A QoS 2 message that was sent is not among the waiting ones.
uint32_t maybe_sent_of(const store::stored_session& s, uint32_t window) {
  uint32_t n = 0;
  while (n < window && n < s.waiting.size() && s.waiting[n].qos != 2 &&
         !core::is_page(s.waiting[n].number))
    ++n;
  return n;
}

// Of the messages that precede its backlog.
uint64_t highest_in_front_of(const store::stored_session& s, const store::checkpoint& known) {
  uint64_t highest = 0;
  const auto note = [&highest](uint64_t number) {
    if (core::is_in_log(number)) highest = std::max(highest, number);
  };
  for (const core::delivery& d : s.messages) note(d.msg->number());
  for (const store::checkpoint::item& i : known.items) note(i.number);
  return highest;
}

// All messages here are of shared subscriptions.
core::session_copy copy_of(store::stored_session&& s, const node_context& n, uint64_t now_ms) {
  core::session_copy c{.epoch = s.head.epoch,
                       .expiry_s = s.head.expiry_s,
                       .first_sequence = s.head.sequence_reserved,
                       .user_name = s.head.user_name};
  if (s.head.offline_since_ms)
    c.offline_ms = static_cast<uint64_t>(std::max<int64_t>(
        static_cast<int64_t>(now_ms) + n.disk->clock_ms() - s.head.offline_since_ms, 0));
  for (const auto& [filter, subscription] : s.subscriptions)
    c.subscriptions.emplace_back(core::filter_ptr(filter), subscription);
  for (core::delivery& d : s.messages) c.messages.push_back({std::move(d)});
  return c;
}

session& restore(registry& r, store::stored_session s) {
  // It had left for another node, and was back before the former copy could be deleted.
  if (const registry_entry* former = r.find(s.head.client_id)) r.end(*former, end_reason::expired);
  const registry_entry& e = r.make(s.head.client_id, r.home());
  e.epoch = s.head.epoch;
  e.will_keeper = registry_entry::no_client;
  session& made = *session_of(e.who);
  made.status().queue = s.queue;
  // In a cluster, its client may be served by another node by now.
  made.status().sets_rate = s.head.sets_rate && !r.node().clustered;
  made.state().connected(s.head.expiry_s, s.head.user_name, nullptr);
  if (s.awaits_retained) made.deliveries().note_lost_retained();
  if (s.head.offline_since_ms == 0) {
    // Its expiry counts from now, also after further restarts.
    s.head.offline_since_ms = static_cast<int64_t>(r.home().now_ms()) + r.node().disk->clock_ms();
    r.node().disk->write({.changes = {store::put_head(s.queue, s.head)}});
  }
  store::checkpoint known;
  if (s.exchanges) {
    stored_exchanges::resume(made, *s.exchanges);
    claim_checkpointed(s);
    known = std::move(*s.exchanges);
  }
  if (!s.stopped_in_order) {
    if (!r.node().disk->keeps_exchanges() && store::may_have_qos2(s)) known.out_of_step = true;
    known.maybe_sent = known.out_of_step ? 0 : maybe_sent_of(s, r.node().limits().inflight_max());
  }
  if (s.head.out_of_step) {
    known.out_of_step = true;
    known.maybe_sent = 0;
  }
  const bool purges_p2p = s.head.purges_p2p;
  const auto messages = s.waiting;
  const uint64_t highest_in_front = highest_in_front_of(s, known);
  core::session_copy c = copy_of(std::move(s), r.node(), r.home().now_ms());
  c.out_of_step = known.out_of_step;
  c.qos2 = std::move(known.qos2);
  if (!known.items.empty()) c.first_sequence = known.first_sequence;
  made.begin_with(c, {});
  resume_messages(made, known);
  expiry_sweep::watch_queue(made);
  disk_queue(made, made.deliveries()).restore(messages, known.maybe_sent, highest_in_front);
  r.home().count().published.add(waiting_on_disk(made).size());
  r.home().count().queued.add(waiting_on_disk(made).size());
  if (purges_p2p) {
    drop_p2p_messages(made);
    store_head(made);
  }
  disk_storage::of(made.node()).note_length(made);
  return made;
}

// Makes the sessions of one registry on its reactor, some in each turn. So the shards keep up with
// their subscriptions, and the node does not take the reactor for overloaded.
class restorer : public std::enable_shared_from_this<restorer> {
 public:
  // What all restorers share. Each takes only its own sessions and their messages.
  struct common {
    std::vector<store::stored_session> sessions;
    std::vector<core::long_queue::stored> messages;
    absl::flat_hash_map<uint32_t, core::filter_parts> groups;  // by core::share_of
    std::vector<std::shared_ptr<restorer>> by_registry;        // until all sessions are made
    std::function<void()> done;
    std::optional<guard::large_pages> memory;
    std::atomic<size_t> making, subscribing;  // restorers
  };

  restorer(node_context& n, size_t index, std::shared_ptr<common> all)
      : node_(n), index_(index), all_(std::move(all)) {}

  void add(store::stored_session& s) { own_.push_back(&s); }
  void begin() { when_shard_has_less(2 * per_turn, &restorer::make_some); }

 private:
  static constexpr size_t per_turn = 128;

  // Than so many messages, or is idle.
  void when_shard_has_less(size_t messages, void (restorer::*step)()) {
    node_.reactors[index_]->post([self = shared_from_this(), this, messages, step] {
      auto& mailbox = actor_of<caf::scheduled_actor>(node_.shards[index_]).mailbox();
      if (mailbox.blocked() || mailbox.size() < messages)
        (this->*step)();
      else
        when_shard_has_less(messages, step);
    });
  }
  void make_some() {
    auto& r = actor_of<registry>(node_.registries[index_]);
    if (next_ == 0) {
      r.expect(own_.size());
      node_.disk->long_queues(index_).reserve(std::min(own_.size(), all_->messages.size()));
    }
    for (const size_t end = std::min(next_ + per_turn, own_.size()); next_ < end; ++next_) {
      session& made = restore(r, std::move(*own_[next_]));
      if (!all_->groups.empty()) recall_left_groups(made, all_->groups);
      if (made.state().expires_at_ms() <= made.home().now_ms()) {
        expired_.push_back(caf::actor_cast<session_actor>(&made));
        continue;
      }
      made.wait_for_client();
      announce_absence(made);
      if (made.status().sets_rate) crowded_.push_back(caf::actor_cast<session_actor>(&made));
      if (node_.clustered && made.state().shares())
        members_.push_back(caf::actor_cast<session_actor>(&made));
    }
    if (next_ < own_.size()) return begin();
    if (--all_->making > 0) return;
    // Sessions subscribe in the shards of other reactors, too.
    all_->sessions = std::vector<store::stored_session>();
    all_->messages = std::vector<core::long_queue::stored>();
    for (const auto& r : std::exchange(all_->by_registry, {}))
      r->when_shard_has_less(0, &restorer::end);
  }
  // Now that all members of shared subscriptions are there, they get what others give back: those
  // that have expired, and in a cluster those that are offline.
  void end() {
    auto& r = actor_of<registry>(node_.registries[index_]);
    for (const session_actor& who : expired_)
      if (const registry_entry* e = r.find(session_of(who)->client_id()); e && e->who == who)
        r.end(*e, end_reason::expired);
    for (const session_actor& who : members_)
      for (const core::filter_parts& p : session_of(who)->state().shared_subscriptions())
        caf::anon_send(who, return_unsent{p.filter, p.group});
    for (const session_actor& who : crowded_)
      if (const registry_entry* e = r.find(session_of(who)->client_id()); e && e->who == who)
        session_of(who)->deliveries().resume_pacing();
    if (--all_->subscribing == 0) all_->done();
  }

  node_context& node_;
  const size_t index_;
  const std::shared_ptr<common> all_;
  std::vector<store::stored_session*> own_;
  size_t next_ = 0;                     // of own_
  std::vector<session_actor> expired_;  // with the node, or while it was down
  std::vector<session_actor> members_;  // of shared subscriptions
  std::vector<session_actor> crowded_;  // whose gates have ended with the last process
};

// Calls `done` when all sessions have subscribed.
void restore_sessions(node_context& n, const std::function<void()>& done) {
  const auto all = std::make_shared<restorer::common>();
  all->sessions = n.disk->load();
  for (const store::stored_session& s : all->sessions)
    for (const auto& [stored, subscription] : s.subscriptions) {
      const std::string_view withheld = withheld_group(stored);
      const std::string_view text = withheld.empty() ? std::string_view(stored) : withheld;
      if (const auto shared = mqtt::parse_shared(text))
        all->groups.try_emplace(core::share_of(shared->group, shared->filter),
                                core::filter_ptr(text));
    }
  if (!n.clustered) restore_group_queues(n, all->sessions);
  all->messages = std::exchange(n.disk->kept().waiting, {});
  all->memory.emplace(all->sessions.size() * session_bytes + all->messages.size() * message_bytes);
  all->done = done;
  // No client may change what the checkpoint says until the disk has deleted it.
  if (std::ranges::any_of(all->sessions, &store::stored_session::stopped_in_order))
    all->done = [&n, done] { n.disk->write({}, [&n, done](bool) { n.reactors[0]->post(done); }); };
  all->making = all->subscribing = n.registries.size();
  std::vector<std::shared_ptr<restorer>> by_registry(n.registries.size());
  for (size_t i = 0; i < by_registry.size(); ++i)
    by_registry[i] = std::make_shared<restorer>(n, i, all);
  for (store::stored_session& s : all->sessions)
    by_registry[n.registry_of(s.head.client_id)]->add(s);
  all->by_registry = by_registry;
  for (const auto& r : by_registry) r->begin();
}

void restore_messages(routing_context& n, const std::function<void()>& done) {
  struct part {
    std::vector<mqtt::message_ptr> retained;
    std::vector<store::delayed_message> delayed;
  };
  const auto parts = std::make_shared<std::vector<part>>(n.shards.size());
  store::kept_messages& kept = n.disk->kept();
  for (mqtt::message_ptr& m : std::exchange(kept.retained, {}))
    (*parts)[n.shard_of(m->topic())].retained.push_back(std::move(m));
  for (store::delayed_message& d : std::exchange(kept.delayed, {}))
    (*parts)[n.shard_of(d.msg->topic())].delayed.push_back(std::move(d));
  const auto left = std::make_shared<std::atomic<size_t>>(n.shards.size());
  for (size_t i = 0; i < n.shards.size(); ++i)
    n.reactors[i]->post([&n, i, parts, left, done] {
      auto& s = actor_of<shard>(n.shards[i]);
      s.restore(std::move((*parts)[i].retained), std::move((*parts)[i].delayed));
      if (left->fetch_sub(1) == 1) done();
    });
}

}  // namespace

void restore_from_disk(node_context& n, const std::function<void()>& done) {
  // Sessions come first, so that they get the delayed messages that have become due meanwhile.
  restore_sessions(
      n, [&n, done] { apply_queue_settings(n, [&n, done] { restore_messages(n, done); }); });
}

}  // namespace dunlin
