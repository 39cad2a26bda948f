// Which other nodes get a message of a shard: those that subscribe to it, or all if it is retained.
// The cluster hook (hook.hpp) may add more.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "broker/routing/cluster/peer_interests.hpp"

namespace dunlin {

class peer_routes : public peer_interests {
 public:
  using peer_interests::peer_interests;
  virtual ~peer_routes() = default;

  // A message that was published at this node, and is retained or has subscribers on other nodes.
  void send(const std::vector<peer_target*>& wanting, const publish_item& item, bool wanted_here) {
    if (item.msg->retain()) {
      for_each([&](peer_target& p) { p.add(item, false); });
      return sent_retained(wanting, item);
    }
    const bool alone = !wanted_here && wanting.size() == 1;
    for (peer_target* p : wanting) p->add(item, alone);
    if (!alone && item.msg->qos() > 0) sent_to_several(wanting, item);
  }

  // Versions a retained message that was published at this node, and replaces version `kept`.
  virtual void stamp_retained(const mqtt::message& m, uint64_t kept, const core::publisher&) {
    stamps().put_on_retained(m, kept);
  }
  // The shard has received a retained message from any node.
  virtual void note_retained() {}

  using peer_interests::on;
  virtual void on(const peer_joined& p) { peer_interests::on(p); }
  virtual void on(const peer_silent& s) { peer_interests::on(s); }
  virtual void on(const forwarded& f) { peer_interests::on(f); }
  virtual learned on(const learn& l) { return peer_interests::on(l); }

 private:
  virtual void sent_retained(const std::vector<peer_target*>&, const publish_item&) {}
  // A QoS 1 or 2 message has subscribers on more than one node.
  virtual void sent_to_several(const std::vector<peer_target*>&, const publish_item&) {}
};

}  // namespace dunlin
