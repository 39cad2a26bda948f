// What the store tells of its topics: their state, and why a topic is full.
#include <algorithm>
#include <tuple>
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
    if (!g.second.holds_back()) continue;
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

std::vector<topic_status> embedded_store::describe(time_point now) const {
  std::vector<topic_status> all;
  for (const auto& [topic, t] : topics_) {
    if (!t.exists()) continue;
    auto& to = all.emplace_back();
    to.name = topic;
    to.messages = t.next - t.first;
    to.bytes = t.bytes;
    to.expired = t.expired;
    const auto last = std::ranges::min_element(t.groups, {}, [](const auto& g) {
      return std::tuple(!g.second.established, g.second.low, g.second.away);
    });
    const bool has_group = last != t.groups.end() && last->second.established;
    const bool has_reader =
        std::ranges::any_of(t.groups, [](const auto& g) { return g.second.holds_back(); });
    const auto [unread, age_ms] = backlog_of(topic, has_group ? last->first : "", now);
    if (has_group && last->second.away && unread > 0) {
      const uint64_t kept = t.next - std::max(last->second.low, t.first);
      const auto left_of = [](uint64_t most, uint64_t used) { return most - std::min(most, used); };
      to.expired_group = last->first;
      to.room_messages = left_of(limits_.messages_max(), kept);
      to.room_bytes = left_of(limits_.bytes_max(), t.bytes / to.messages * kept);
    }
    // Groups that are away lose their old messages when the topic is full.
    const bool fills =
        to.messages > limits_.messages_max() / 2 || to.bytes > limits_.bytes_max() / 2;
    const auto keeps = [&](const auto& g) {
      return retention_.keeps_unread(g.second) && (has_reader || !fills);
    };
    to.retention_s = std::ranges::any_of(t.groups, keeps) ? 0 : limits_.retention_s();
    to.unread = unread;
    to.unread_age_s = static_cast<uint64_t>(std::max<int64_t>(age_ms, 0)) / 1000;
    for (const auto& [name, g] : t.groups)
      if (!g.away || (retention_.keeps_unread(g) && g.low < t.next))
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
