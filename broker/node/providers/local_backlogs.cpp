// Each reactor describes its longest queues and those at risk, and the store adds their age.
#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "base/wall_clock.hpp"
#include "broker/node/providers/local_topics.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/control/visit_session.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/backlog_census.hpp"
#include "broker/session/subscriber/disk_queue.hpp"

namespace dunlin {
namespace {

using operate::receiver_backlog;

struct long_queue {
  receiver_backlog figures;
  core::stored_message oldest;
  std::vector<std::string> members = {};  // of a group that ends with the last of them
};

struct reactor_queues {
  std::vector<long_queue> listed;
  operate::queues_at_risk others;
};

std::optional<uint64_t> seconds_to_expiry(const core::stored_message& m, uint64_t now_ms) {
  if (m.msg && m.msg->expires_ms() != mqtt::message::never)
    return (std::max(m.msg->expires_ms(), now_ms) - now_ms) / 1000;
  if (m.expires_s != 0) return std::max<int64_t>(m.expires_s - wall_clock_ms() / 1000, 0);
  return std::nullopt;
}

long_queue describe_queue(session& s) {
  const core::outgoing& o = s.state().to_client;
  const auto first_from = [&](uint64_t position) {
    core::stored_message m;
    o.for_each_from(position, [&](const core::delivery& d, auto, bool) {
      if (d.stored || !s.status().is_stored()) m.msg = d.msg;
      return !m.msg;
    });
    return m.msg ? m : waiting_on_disk(s).oldest();
  };
  receiver_backlog b = backlog_census::measure(s);
  b.name = s.client_id();
  b.dropped = s.facts().drops.count;
  b.message_expires_in_s =  // messages in flight do not expire
      seconds_to_expiry(first_from(o.end_sequence() - o.first_sequence()), s.home().now_ms());
  return {std::move(b), first_from(0)};
}

long_queue describe_group(node_context& n, const group_queue& q, uint64_t now_ms) {
  const bool may_end = !q.is_declared() && !q.is_connected();
  return {{.of = receiver_backlog::kind::group,
           .name = q.name().text(),
           .is_connected = q.is_connected(),
           .blocks = q.blocks(),
           .drops_oldest = n.limits().queue_full() == proto::Limits::DROP_OLDEST && !q.blocks(),
           .length = q.length(),
           .room = q.room_left(),
           .dropped = n.share_drops.of(q.name().share()),
           .message_expires_in_s = seconds_to_expiry(q.oldest(), now_ms)},
          q.oldest(),
          may_end ? q.members().member_ids() : std::vector<std::string>()};
}

api::task<receiver_backlog> measure_member(node_context& n, std::string client_id) {
  registry* const all = co_await visit_registry(n, client_id);
  const registry_entry* const e = all->find(client_id);
  receiver_backlog found{.expires_in_s = 0};
  if (e)  // the guard also ends if the session has
    co_await api::callback<>([&](auto& done) {
      caf::anon_send(e->who, session_task{[&found, guard = completion_guard(done)](session& s) {
                       found = backlog_census::measure(s);
                     }});
    });
  co_return found;
}

api::task<> add_deadline(node_context& n, long_queue& group) {
  const auto members = co_await api::when_all(
      group.members, [&](const std::string& id) { return measure_member(n, id); });
  const receiver_backlog& last = *std::ranges::max_element(
      members, {}, [](const receiver_backlog& m) { return m.expires_in_s.value_or(UINT64_MAX); });
  group.figures.expires_in_s = last.expires_in_s;
  group.figures.lifetime_s = last.lifetime_s;
}

api::task<reactor_queues> long_queues_on(node_context& n, size_t reactor) {
  constexpr int steps_max = 16;  // a round through more sessions takes several measurements
  backlog_census& census = registry_on(n, reactor).census();
  for (int step = 0; step < steps_max; ++step) {
    co_await api::on_reactor(*n.reactors[reactor]);
    if (census.step()) break;
  }
  reactor_queues all{{}, census.others()};
  for (session* s : census.leaders()) all.listed.push_back(describe_queue(*s));
  if (n.queues && reactor < n.shards.size())
    shard_on(n, reactor).queues().for_each([&](const group_queue& q) {
      if (q.is_declared() || !q.is_connected() ? q.length().messages > 0
                                               : q.length().exceeds(receiver_backlog::length_min))
        all.listed.push_back(describe_group(n, q, n.reactors[reactor]->now_ms()));
    });
  for (long_queue& q : all.listed)
    if (!q.members.empty()) co_await add_deadline(n, q);
  co_return all;
}

}  // namespace

api::task<operate::backlog_survey> find_local_backlogs(node_context& n) {
  auto by_reactor = co_await api::when_all(std::views::iota(0uz, n.reactors.size()),
                                           [&](size_t i) { return long_queues_on(n, i); });
  // Only the store's thread knows the number of a message in memory.
  if (n.disk && !std::ranges::all_of(by_reactor, [](const auto& r) { return r.listed.empty(); }))
    co_await api::hop(
        [&n](const std::function<void()>& f) { n.disk->write({}, [f](bool) { f(); }); });
  operate::backlog_survey all;
  for (reactor_queues& r : by_reactor) {
    all.others.add(r.others);
    for (auto& [figures, oldest, members] : r.listed) {
      if (const uint64_t number = oldest.msg ? oldest.msg->number() : oldest.number;
          number && n.disk)
        figures.oldest_age_s =
            std::max<int64_t>(wall_clock_ms() - n.disk->arrival_ms(number), 0) / 1000;
      all.listed.push_back(std::move(figures));
    }
  }
  co_return all;
}

}  // namespace dunlin
