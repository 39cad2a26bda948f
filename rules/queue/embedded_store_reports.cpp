// What the store tells of its topics: their state, what expired unread, and why a topic is full.
#include <algorithm>
#include <utility>

#include "rules/queue/embedded_store.hpp"
#include "rules/queue/stored_message.hpp"

namespace dunlin::rules {

absl::Status embedded_store::full(const std::string& topic, const topic_state& t) const {
  const auto text = "the embedded queue's topic " + topic +
                    " is full (embedded_queue.messages_max, embedded_queue.bytes_max): ";
  const std::pair<const std::string, group_state>* behind = nullptr;
  int groups = 0;
  for (const auto& g : t.groups) {
    if (!holds_back(g.second)) continue;
    ++groups;
    if (behind == nullptr || g.second.low < behind->second.low) behind = &g;
  }
  if (behind == nullptr)
    return absl::ResourceExhaustedError(text +
                                        "no consumer group has acknowledged any of its messages. A "
                                        "backend must read and acknowledge them");
  const std::string of_group = topic + " --group " + behind->first;
  return absl::ResourceExhaustedError(
      text + "the consumer group " + behind->first + " has not acknowledged " +
      std::to_string(t.next - behind->second.low) + " messages. " +
      (groups > 1 ? "If nobody uses it any more, remove it: dunlin queue remove-group " + of_group
                  : "If nobody needs them, drop them: dunlin queue get " + of_group +
                        " --max 1000 --ack"));
}

// How many messages before this one are missing to the group that has acknowledged the fewest.
uint64_t embedded_store::unread(const topic_state& t, uint64_t before) const {
  uint64_t most = 0;
  bool has_reader = false;
  for (const auto& [name, g] : t.groups) {
    if (!holds_back(g) && !keeps_unread(g)) continue;
    has_reader = true;
    const auto acked = std::distance(g.acked.begin(), g.acked.lower_bound(before));
    const auto from = std::max(g.low, t.first);
    if (from < before) most = std::max(most, before - from - static_cast<uint64_t>(acked));
  }
  return has_reader ? most : before - t.first;
}

std::vector<topic_status> embedded_store::describe(time_point now) const {
  std::vector<topic_status> all;
  for (const auto& [topic, t] : topics_) {
    if (!t.exists()) continue;
    auto& to = all.emplace_back();
    to.name = topic;
    to.messages = t.next - t.first;
    to.bytes = t.bytes;
    to.expired = t.expired;
    const auto is_behind = [](const auto& a, const auto& b) {
      return std::pair(!holds_back(a.second), a.second.low) <
             std::pair(!holds_back(b.second), b.second.low);
    };
    const auto last = std::ranges::min_element(t.groups, is_behind);
    const bool has_reader = last != t.groups.end() && holds_back(last->second);
    const auto [unread, age_ms] = backlog_of(topic, has_reader ? last->first : "", now);
    // Groups that are away lose their old messages when the topic is full.
    const bool fills =
        to.messages > limits_.messages_max() / 2 || to.bytes > limits_.bytes_max() / 2;
    const auto keeps = [&](const auto& g) {
      return keeps_unread(g.second) && (has_reader || !fills);
    };
    to.retention_s = std::ranges::any_of(t.groups, keeps) ? 0 : limits_.retention_s();
    to.unread = unread;
    to.unread_age_s = static_cast<uint64_t>(std::max<int64_t>(age_ms, 0)) / 1000;
    for (const auto& [name, g] : t.groups)
      if (!g.away || (keeps_unread(g) && g.low < t.next))
        to.groups.push_back({.name = name,
                             .lag = t.next - g.low - g.acked.size(),
                             .delivered = g.out.size(),
                             .damaged = g.damaged,
                             .idle_s = std::chrono::duration<double>(now - g.used).count()});
  }
  return all;
}

std::pair<uint64_t, int64_t> embedded_store::backlog_of(const std::string& topic,
                                                        const std::string& group,
                                                        time_point now) const {
  const auto found = topics_.find(topic);
  if (found == topics_.end()) return {};
  const topic_state& t = found->second;
  const auto g = t.groups.find(group);
  const bool known = g != t.groups.end();
  const uint64_t low = known ? std::max(g->second.low, t.first) : t.first;
  if (low >= t.next) return {};
  const auto at = iterate(message_key(topic, low), message_key(topic, t.next));
  return {
      t.next - low - (known ? g->second.acked.size() : 0),
      at.it->Valid() ? clock_ms(now) - decode_head(at.it->value().ToStringView()).stored_ms : 0};
}

absl::StatusOr<std::vector<queue_message>> embedded_store::peek(const std::string& topic,
                                                                uint64_t offset, size_t max) {
  constexpr size_t peek_bytes_max = 4 << 20;  // the message that reaches it is the last one
  const auto found = topics_.find(topic);
  if (found == topics_.end() || !found->second.exists())
    return absl::NotFoundError("there is no queue \"" + topic + '"');
  if (faulty()) return db_.fault();
  const topic_state& t = found->second;
  std::vector<queue_message> all;
  if (offset >= t.next - t.first) return all;
  const auto at = iterate(message_key(topic, t.first + offset), message_key(topic, t.next));
  for (size_t bytes = 0; all.size() < max && bytes < peek_bytes_max && at.it->Valid();
       at.it->Next()) {
    bytes += at.it->value().size();
    if (queue_message m; decode(at.it->value().ToStringView(), m)) all.push_back(std::move(m));
  }
  if (!at.it->status().ok()) return db_.read_error("cannot be read", at.it->status());
  return all;
}

embedded_store::time_point embedded_store::next_visible(const std::string& topic,
                                                        const std::string& group) const {
  auto t = topics_.find(topic);
  if (t == topics_.end()) return time_point::max();
  auto g = t->second.groups.find(group);
  if (g == t->second.groups.end() || g->second.by_time.empty()) return time_point::max();
  return g->second.by_time.begin()->first;
}

}  // namespace dunlin::rules
