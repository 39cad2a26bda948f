#include "broker/session/shared_return.hpp"

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "broker/mqtt/topic.hpp"
#include "broker/session/group_loans.hpp"
#include "broker/session/session.hpp"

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
  const auto paged = s.storage().shares_in_backlog(s);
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

}  // namespace

void forget_groups_without_messages(session_base& s) {
  if (s.past().are_awaited()) return;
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
    hand_over(s, s.deliveries().take_backlog(known.at(share), 0));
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
  auto backlog = s.deliveries().take_backlog(core::filter_parts(text));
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
