#include "broker/session/subscriber/shared_return.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "broker/mqtt/topic.hpp"
#include "broker/routing/queues/group_backlog.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/observe/events.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/group_loans.hpp"
#include "broker/session/subscriber/queue_watch.hpp"

namespace dunlin {
namespace {

// Calls f(delivery) for each shared message that another member may get [MQTT-4.8.2-5].
template <class F>
void for_each_returnable(session_base& s, const F& f) {
  s.state().to_client.for_each_from(
      0, [&](const core::delivery& d, core::outgoing::stage at, bool in_flight) {
        if (d.share && at == core::outgoing::stage::published && !(in_flight && d.qos == 2)) f(d);
        return true;
      });
}

std::set<uint32_t> returnable_shares(session_base& s) {
  const auto paged = waiting_on_disk(s).shares();
  std::set<uint32_t> shares(paged.begin(), paged.end());
  for_each_returnable(s, [&](const core::delivery& d) { shares.insert(d.share); });
  return shares;
}

// The last persistent member has left while the messages were on their way to the shard. The store
// still has them for this session.
std::function<void()> take_back_later(session& s, std::vector<core::delivery> messages) {
  for (core::delivery& d : messages) d.exempt = d.kept_offline = true;
  const auto count = static_cast<uint32_t>(messages.size());
  const session_task task{
      [messages = std::move(messages), generation = s.past().generation()](session& self) {
        deliver d{.items = messages, .generation = generation};
        self.take(d);
        announce_absence(self);
      }};
  return [task, count, who = caf::actor_cast<session_actor>(&s)] {
    status_of(who)->arriving.fetch_add(count);
    caf::anon_send(who, task);
  };
}

// By core::share_of.
std::map<uint32_t, core::filter_parts> withheld_groups(session_base& s) {
  std::map<uint32_t, core::filter_parts> all;
  for (const auto& [text, subscription] : s.state().subscriptions())
    if (const std::string_view shared = withheld_group(text.view()); !shared.empty()) {
      const core::filter_parts p{core::filter_ptr(shared)};
      all.emplace(core::share_of(p.group.view(), p.filter.view()), p);
    }
  return all;
}

void return_to_groups(client_host& s, std::vector<core::delivery> messages,
                      const std::vector<core::filter_parts>& shared) {
  return_loans(s, messages);
  if (messages.empty()) return;
  const node_context& n = s.node();
  uint64_t gone = messages.size();
  const auto withheld = withheld_groups(s);
  for (const auto& g : shared) {
    const uint32_t share = core::share_of(g.group.view(), g.filter.view());
    // The shard of the group's queue is the first to know that no member is left to take them.
    const bool by_topic =
        node_context::in_every_shard(g.filter.view()) && !(n.queues && withheld.contains(share));
    const size_t home = group_name{g.filter, g.group}.home_shard(n);
    std::vector<std::vector<mqtt::message_ptr>> by_shard(n.shards.size());
    for (auto& d : messages)
      if (d.share == share) {
        by_shard[by_topic ? n.shard_of(d.msg->topic()) : home].push_back(std::move(d.msg));
        d.share = 0;
        --gone;
      }
    for (size_t i = 0; i < by_shard.size(); ++i)
      if (!by_shard[i].empty())
        caf::anon_send(n.shards[i], dispatch_again{g.filter, g.group, std::move(by_shard[i]), true,
                                                   s.status().queue});
  }
  // The subscription of the others has ended since.
  if (gone && n.observer) observe_session_end(s, messages);
  if (gone) s.home().count().dropped[metrics::drop_reason::session_ended].add(gone);
  core::tally rest;
  for (auto& d : messages)
    if (d.msg && d.stored) rest.finished.push_back({std::move(d.msg), d.share});
  if (s.status().is_stored()) s.storage().progress(s, rest);
}

std::vector<core::delivery> take_unsent(client_host& s, uint32_t share) {
  core::tally t;
  auto messages = s.state().to_client.take_unsent_shared(share, t);
  if (queue_watch* w = s.deliveries().watch()) w->take_waiting_shared(share, messages);
  s.deliveries().count(t);
  return messages;
}

}  // namespace

void return_all_shared(client_host& s, const std::vector<core::filter_parts>& shared) {
  s.deliveries().forget_retained();
  const auto all = s.past().shared(shared);
  std::vector<std::shared_ptr<backlog_part>> backlogs;
  backlogs.reserve(all.size());
  for (const core::filter_parts& group : all) backlogs.push_back(take_backlog(s, group));
  core::tally t;
  return_to_groups(s, s.state().to_client.take_shared(t), all);
  s.deliveries().count(t);
  for (auto& b : backlogs) hand_over(s, std::move(b));  // behind those in flight
}

void return_unsent_shared(client_host& s, uint32_t share) {
  return_to_groups(s, take_unsent(s, share), s.state().shared_subscriptions());
}

void return_unsent_shared(client_host& s, const return_unsent& request) {
  const std::string_view group = request.group.view(), filter = request.filter.view();
  const core::filter_ptr text(mqtt::shared_filter{group, filter}.text());
  const core::filter_parts parts(text);
  hand_over(s, take_backlog(s, parts));
  return_to_groups(s, take_unsent(s, core::share_of(group, filter)), {parts});
}

void return_unsent_loans(client_host& s, uint32_t share) {
  if (!s.node().queues || core::loan_of(share) == 0) return;
  auto unsent = take_unsent(s, core::loan_of(share));
  return_loans(s, unsent);
}

std::shared_ptr<backlog_part> take_backlog(client_host& s, const core::filter_parts& of,
                                           size_t paged_min) {
  queue_directory* queues = s.node().queues.get();
  const group_name g{of.filter, of.group};
  if (!queues || waiting_on_disk(s).of_share(g.share()).messages < paged_min || !queues->open(g))
    return nullptr;
  auto part = std::make_shared<backlog_part>(s.node(), g, s.status().queue.load());
  queues->hold(part->queue, g);
  core::tally t;
  std::vector<core::delivery> unstored, late;
  for (core::delivery& d : s.state().to_client.take_unsent_shared(g.share(), t))
    d.stored ? part->first.push_back(std::move(d)) : unstored.push_back(std::move(d));
  disk_queue(s, s.deliveries()).take_shared(g.share(), *part->rest);
  t.given_back += part->rest->length().messages;
  if (queue_watch* w = s.deliveries().watch()) w->take_waiting_shared(g.share(), late);
  for (core::delivery& d : late)
    d.stored ? part->rest->add(std::move(d)) : unstored.push_back(std::move(d));
  s.deliveries().count(t);
  return_to_groups(s, std::move(unstored), {of});
  return part;
}

void return_past(client_host& s, std::vector<core::delivery>& items) {
  return_to_groups(s, std::exchange(items, {}), s.past().shared());
}

void return_late(client_host& s, std::vector<core::delivery>& items) {
  if (!s.state().shares() && s.past().groups() == 0) return;
  for (core::delivery& d : items)
    if (d.share && !d.kept_offline && d.qos > 0) d.kept_offline = d.exempt = true;
  const auto stays = [](const core::delivery& d) { return !d.share || d.kept_offline; };
  const auto from = std::stable_partition(items.begin(), items.end(), stays);
  std::vector<core::delivery> back(std::make_move_iterator(from),
                                   std::make_move_iterator(items.end()));
  items.erase(from, items.end());
  return_to_groups(s, std::move(back), s.past().shared(s.state().shared_subscriptions()));
}

void return_to_withheld_groups(client_host& s, std::vector<core::delivery>& items) {
  const bool has_left = s.past().groups() > 0;
  const auto may_return = [has_left](const core::delivery& d) {
    return d.share != 0 && (has_left || d.kept_offline);
  };
  if (std::ranges::none_of(items, may_return)) return;
  for (const auto& [share, parts] : withheld_groups(s)) {
    // The client may have subscribed again before the session has seen the correction.
    if (s.state().subscriptions().contains(group_name{parts.filter, parts.group}.text())) continue;
    const auto stays = [of = share](const core::delivery& d) {
      return d.share == 0 || core::group_share(d.share) != of;
    };
    const auto from = std::stable_partition(items.begin(), items.end(), stays);
    std::vector<core::delivery> back(std::make_move_iterator(from),
                                     std::make_move_iterator(items.end()));
    items.erase(from, items.end());
    return_to_groups(s, std::move(back), {parts});
  }
}

void forget_groups_without_messages(client_host& s) {
  const queue_watch* w = s.deliveries().watch();
  if (s.past().are_awaited() || (w && w->has_waiting())) return;
  s.past().keep_only(s.past().groups() > 0 ? returnable_shares(s) : std::set<uint32_t>());
}

void recall_left_groups(session& s,
                        const absl::flat_hash_map<uint32_t, core::filter_parts>& known) {
  std::set<uint32_t> left = returnable_shares(s);
  if (left.empty()) return;
  for (const core::filter_parts& p : s.state().shared_subscriptions())
    left.erase(core::share_of(p.group.view(), p.filter.view()));
  // Another group may have the same hash, and must not get topics that it did not subscribe to.
  std::erase_if(left, [&](uint32_t share) { return !known.contains(share); });
  for_each_returnable(s, [&](const core::delivery& d) {
    if (!left.contains(d.share)) return;
    if (!mqtt::matches(known.at(d.share).filter.view(), d.msg->topic())) left.erase(d.share);
  });
  for (const uint32_t share : left) {
    s.past().add_groups({known.at(share)}, 0);
    hand_over(s, take_backlog(s, known.at(share), 0));
  }
  forget_groups_without_messages(s);
}

void announce_absence(session_base& s) {
  if (!s.state().shares() && s.past().groups() == 0) [[likely]]
    return;
  const node_context& n = s.node();
  if (s.connection() || !s.status().is_stored()) return;
  std::set<uint32_t> held = returnable_shares(s);
  for (const core::filter_parts& p : s.past().shared(s.state().shared_subscriptions())) {
    if (held.erase(core::share_of(p.group.view(), p.filter.view())) == 0) continue;
    const bool everywhere = node_context::in_every_shard(p.filter.view());
    s.send(n.shards[everywhere ? 0 : n.shard_of(p.filter.view())],
           member_absent{p.filter, p.group, caf::actor_cast<session_actor>(&s), &s.status()});
  }
}

void return_overdue(session& s, const return_unsent& request) {
  const node_context& n = s.node();
  // The client has been back since the request, or the delay was raised.
  const uint64_t delay_ms = n.in_force().topics.shared_return_after_ms;
  if (s.state().offline_ms(s.home().now_ms()) < delay_ms) return announce_absence(s);
  const std::string_view filter = request.filter.view();
  const bool everywhere = node_context::in_every_shard(filter);
  const core::filter_ptr text(mqtt::shared_filter{request.group.view(), filter}.text());
  auto backlog = take_backlog(s, core::filter_parts(text));
  core::tally t;
  std::map<size_t, std::vector<core::delivery>> by_shard;
  for (core::delivery& d :
       s.state().to_client.take_shared(t, core::share_of(request.group.view(), filter)))
    by_shard[n.shard_of(everywhere ? d.msg->topic() : filter)].push_back(std::move(d));
  for (auto& [shard, all] : by_shard) {
    dispatch_again again{request.filter, request.group, {}, true, s.status().queue};
    for (const core::delivery& d : all) again.messages.push_back(d.msg);
    again.keep_instead = take_back_later(s, std::move(all));
    s.send(n.shards[shard], std::move(again));
  }
  s.deliveries().count(t);
  hand_over(s, std::move(backlog));
}

}  // namespace dunlin
