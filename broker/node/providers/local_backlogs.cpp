// The reactors name their longest queues, each queue describes itself, and the store adds its age.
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
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {
namespace {

using operate::receiver_backlog;

struct long_queue {
  receiver_backlog figures;
  core::stored_message oldest;
};

std::optional<long_queue> describe_queue(session& s) {
  const core::amount length = queue_length(s);
  if (!s.status().is_stored() || length.messages == 0) return std::nullopt;
  receiver_backlog b{.name = std::string(s.client_id()),
                     .is_connected = s.connection() != nullptr,
                     .length = length,
                     .room = core::room_left_of(length, s.deliveries().base(), queue_capacity(s),
                                                s.storage().space(s)),
                     .lifetime_s = s.state().expiry_s(),
                     .dropped = s.facts().drops.count};
  if (!b.is_connected)
    b.expires_in_s =
        b.lifetime_s - std::min(b.lifetime_s, s.state().offline_ms(s.home().now_ms()) / 1000);
  core::stored_message oldest;
  s.state().to_client.for_each_from(0, [&](const core::delivery& d, auto, bool) {
    if (d.stored) oldest.msg = d.msg;
    return !oldest.msg;
  });
  if (!oldest.msg) oldest = waiting_on_disk(s).oldest();
  return long_queue{std::move(b), std::move(oldest)};
}

api::task<std::optional<long_queue>> ask_for_queue(node_context& n, std::string client_id) {
  registry* const all = co_await visit_registry(n, client_id);
  const registry_entry* const e = all->find(client_id);
  std::optional<long_queue> found;
  if (e)  // the guard also ends if the session has
    co_await api::callback<>([&](auto& done) {
      caf::anon_send(e->who, session_task{[&found, guard = completion_guard(done)](session& s) {
                       found = describe_queue(s);
                     }});
    });
  co_return found;
}

// On the reactor.
std::vector<std::string> clients_with_longest_queues(node_context& n, size_t reactor) {
  std::vector<std::pair<uint64_t, const core::shared_text*>> by_size;
  for (const auto& [queue, listed] : n.disk->listed_backlogs(reactor))
    by_size.emplace_back(listed.bytes, &listed.client_id);
  const size_t most = std::min(by_size.size(), receiver_backlog::listed_max);
  std::ranges::partial_sort(by_size, by_size.begin() + static_cast<ptrdiff_t>(most),
                            std::greater());
  std::vector<std::string> ids;
  ids.reserve(most);
  for (size_t i = 0; i < most; ++i) ids.emplace_back(by_size[i].second->view());
  return ids;
}

api::task<std::vector<long_queue>> long_queues_on(node_context& n, size_t reactor) {
  co_await api::on_reactor(*n.reactors[reactor]);
  std::vector<long_queue> all;
  if (n.queues && reactor < n.shards.size())
    shard_on(n, reactor).queues().for_each([&](const group_queue& q) {
      const core::amount length = q.length();
      if (q.is_declared() ? length.messages > 0 : length.exceeds(receiver_backlog::length_min))
        all.push_back({{.of = receiver_backlog::kind::group,
                        .name = q.name().text(),
                        .is_connected = q.is_connected(),
                        .blocks = q.blocks(),
                        .length = length,
                        .room = q.room_left(),
                        .dropped = n.share_drops.of(q.name().share())},
                       q.oldest()});
    });
  const bool drops_oldest = n.limits().queue_full() == proto::Limits::DROP_OLDEST;
  auto of_sessions =
      co_await api::when_all(clients_with_longest_queues(n, reactor),
                             [&](const std::string& id) { return ask_for_queue(n, id); });
  for (std::optional<long_queue>& q : of_sessions)
    if (q) all.push_back(*std::move(q));
  for (long_queue& q : all) q.figures.drops_oldest = drops_oldest && !q.figures.blocks;
  co_return all;
}

}  // namespace

api::task<std::vector<receiver_backlog>> find_local_backlogs(node_context& n) {
  auto by_reactor = co_await api::when_all(std::views::iota(0uz, n.reactors.size()),
                                           [&](size_t i) { return long_queues_on(n, i); });
  std::vector<receiver_backlog> all;
  if (std::ranges::all_of(by_reactor, &std::vector<long_queue>::empty)) co_return all;
  // Only the store's thread knows the number of a message in memory.
  co_await api::hop(
      [&n](const std::function<void()>& f) { n.disk->write({}, [f](bool) { f(); }); });
  for (auto& [figures, oldest] : by_reactor | std::views::join) {
    if (const uint64_t number = oldest.msg ? oldest.msg->number() : oldest.number)
      figures.oldest_age_s =
          std::max<int64_t>(wall_clock_ms() - n.disk->arrival_ms(number), 0) / 1000;
    all.push_back(std::move(figures));
  }
  co_return all;
}

}  // namespace dunlin
