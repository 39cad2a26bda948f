#include "broker/routing/stored_messages.hpp"

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "broker/routing/shard.hpp"

namespace dunlin {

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
      auto& s = *static_cast<shard*>(caf::actor_cast<caf::abstract_actor*>(n.shards[i]));
      s.restore(std::move((*parts)[i].retained), std::move((*parts)[i].delayed));
      if (left->fetch_sub(1) == 1) done();
    });
}

}  // namespace dunlin
