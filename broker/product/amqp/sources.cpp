#include "broker/product/amqp/sources.hpp"

#include <algorithm>
#include <utility>

#include "base/completion_guard.hpp"

namespace dunlin::amqp {

struct sources::receiver {
  explicit receiver(source s) : of_topic(std::move(s)) {}

  const source of_topic;
  std::mutex mutex;  // so that a release cannot follow the first call of the next user
  std::weak_ptr<const source> in_use;
};

void sources::put(rule_list rules, queue_ptr queue, const queues_by_topic& receivers) {
  const std::lock_guard lock(mutex_);
  rules_ = std::move(rules);
  queue_ = std::move(queue);
  const auto before = std::exchange(receivers_, {});
  for (const auto& [topic, its_queue] : receivers) {
    const auto known = before.find(topic);
    receivers_[topic] = known != before.end() && known->second->of_topic.queue == its_queue
                            ? known->second
                            : std::make_shared<receiver>(source{its_queue, topic, false});
  }
}

source_ptr sources::find(std::string_view name, std::string_view group) const {
  if (name.empty()) return {};
  const auto is_wanted = [&](const proto::Rule& r) {
    if (name != status_queue)
      return r.type() == proto::Rule::OUTBOUND && r.topic() == name &&
             r.format() == proto::Rule::MESSAGE;
    if (r.type() != proto::Rule::STATUS) return false;
    if (!group.empty()) return r.group() == group;
    return std::find(r.clients().begin(), r.clients().end(), "*") != r.clients().end();
  };
  const std::lock_guard lock(mutex_);
  for (const auto& r : rules_)
    if (is_wanted(r) && std::ranges::none_of(rules_, [&](const proto::Rule& o) {
          return o.type() != proto::Rule::INBOUND && o.queue() == r.queue() && !is_wanted(o);
        }))
      return source_of(r.queue());
  return {};
}

source_ptr sources::source_of(const std::string& topic) const {
  const auto at = receivers_.find(topic);
  if (at == receivers_.end()) return std::make_shared<const source>(source{queue_, topic});
  receiver& r = *at->second;
  const std::lock_guard lock(r.mutex);
  if (auto shared = r.in_use.lock()) return shared;
  const auto release = std::make_shared<completion_guard>([used = at->second] {
    const std::lock_guard releasing(used->mutex);
    if (used->in_use.expired()) used->of_topic.queue->release();
  });
  source_ptr first(release, &r.of_topic);
  r.in_use = first;
  return first;
}

}  // namespace dunlin::amqp
