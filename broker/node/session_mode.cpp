#include "broker/node/session_mode.hpp"

#include <memory>

#include "broker/modes/disk/session/storage.hpp"
#include "broker/modes/takeover/peer_ownership.hpp"
#include "broker/modes/takeover/peer_protocol.hpp"

namespace dunlin {

void use_node_local_sessions(node_context& n) {
  n.ownership =
      n.clustered ? std::make_shared<peer_ownership>() : std::make_shared<session_ownership>();
  if (n.clustered) n.hook = std::make_shared<peer_protocol>();
  n.storage = n.disk ? std::make_shared<disk_storage>(n) : std::make_shared<session_storage>();
}

}  // namespace dunlin
