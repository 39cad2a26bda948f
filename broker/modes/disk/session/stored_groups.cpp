#include "broker/modes/disk/session/stored_groups.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "broker/routing/queues/group_queues.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin {
namespace {

void restore_parts(node_context& n, store::stored_session& s) {
  std::map<uint32_t, std::shared_ptr<backlog_part>> parts;
  store::request unused{.queue = s.queue};
  for (const auto& [text, subscription] : s.subscriptions) {
    const core::filter_parts of{core::filter_ptr(text)};
    const group_name g{of.filter, of.group};
    if (!n.queues->open(g)) {
      unused.changes.push_back(store::remove_subscription(s.queue, text));
      continue;
    }
    n.queues->hold(s.queue, g);
    auto& part = parts[g.share()] = std::make_shared<backlog_part>(n, g, s.queue);
    part->is_declared = store::is_declared(s.head);
    part->sets_rate = s.head.sets_rate;
  }
  const auto share_of = [](const core::long_queue::stored& m) { return m.share(); };
  if (!std::ranges::is_sorted(s.waiting, {}, share_of))
    std::ranges::stable_sort(s.waiting, {}, share_of);
  // The others were on their way to a session that has ended.
  for (const core::long_queue::stored& m : s.waiting)
    if (!parts.contains(m.share()))
      unused.changes.push_back(store::remove_unread(s.queue, m.number, m.share()));
  std::vector<std::span<core::long_queue::stored>> lists;
  lists.reserve(parts.size());
  for (const auto& [share, part] : parts) {
    const auto own = std::ranges::equal_range(s.waiting, share, {}, share_of);
    lists.emplace_back(own.begin(), own.end());
  }
  for (auto list = lists.begin(); const auto& [share, part] : parts) {
    part->rest->set_highest_in_front(0);
    part->rest->restore(*list++);
  }
  for (const core::delivery& d : s.messages) unused.finished.push_back({d.msg, d.share});
  if (parts.empty())
    unused.changes.push_back(store::remove_head(s.queue));
  else
    n.queues->store_for_groups(s.queue, store::is_declared(s.head));
  n.disk->write(std::move(unused));
  for (const auto& entry : parts)
    caf::anon_send(n.shards[entry.second->group.home_shard(n)],
                   queue_task{[part = entry.second](group_queues& q) { q.restore(part); }});
}

}  // namespace

void restore_group_queues(node_context& n, std::vector<store::stored_session>& all) {
  n.queues = std::make_shared<queue_directory>(n);
  for (store::stored_session& s : all)
    if (store::is_for_groups(s.head)) restore_parts(n, s);
  std::erase_if(all, [](const store::stored_session& s) { return store::is_for_groups(s.head); });
}

}  // namespace dunlin
