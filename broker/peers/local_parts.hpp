// The shards and registries of this node, as a peer speaks to them. Their answers come back to the
// peer's actor.
//
//   local_parts parts{*this, node, number};
//   parts.tell_all(peer_left{parts.peer});  parts.tell(3, announced{...});
#pragma once

#include <cstdint>
#include <utility>

#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

struct local_parts {
  pinned<peer_actor::base>& self;  // the peer's actor
  routing_context& node;
  const uint32_t peer;  // its number

  uint32_t count() const {
    return static_cast<uint32_t>(node.shards.size() + node.registries.size());
  }
  template <class Message>
  void tell_all(const Message& m) const {
    for (const auto& s : node.shards) self.send(s, m);
    for (const auto& r : node.registries) self.send(r, m);
  }
  template <class Message>
  void tell(uint32_t part, Message m) const {
    const size_t shards = node.shards.size();
    if (part < shards)
      self.send(node.shards[part], std::move(m));
    else if (part - shards < node.registries.size())
      self.send(node.registries[part - shards], std::move(m));
  }
};

}  // namespace dunlin
