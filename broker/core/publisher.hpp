// Who published a message. A value: it goes with every batch of messages and with every message
// that waits for its time.
//
//   publisher p{.what = publisher::kind::client, .client_id = shared_text("lamp-1")};
//   p.is_client("lamp-1")  // true
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "broker/core/shared_text.hpp"

namespace dunlin {
class delivery_report;
}

namespace dunlin::core {

struct publisher {
  // peer: another node of the cluster, which has the message from one of its own publishers.
  // copy: another node brings a message that it retains: nobody gets it but the store.
  enum class kind : uint8_t { node, rule, client, peer, copy };
  kind what = kind::node;
  bool traced = false;       // an operator watches this client
  bool is_answered = false;  // by a node that has shut down since, so no limit may refuse it
  bool is_late = false;      // a peer that may not have known all who want the message
  // With retained messages of a client that was silent: it has hung up, or says how it is.
  bool may_have_left = false;
  // A client that was idle before this batch, so a later acknowledgement does not slow it down.
  bool was_idle = false;
  // Its QoS 1 and 2 messages have passed the gates of their receivers (admission.hpp).
  bool is_admitted = false;
  uint32_t source = 0;         // distinguishes the publishers that share a sending actor
  shared_text client_id = {};  // empty unless a client or a bridge published the message
  std::shared_ptr<delivery_report> report = {};  // null unless an inbound rule waits for it
  shared_text user_name = {};  // for rules; empty unless the client is authenticated
  uint64_t queue = 0;          // of its session in the store; 0: none
  shared_text author = {};     // of a delayed message that waits: as in publish_item

  bool is_client(std::string_view id) const { return !client_id.empty() && client_id.view() == id; }
};

}  // namespace dunlin::core
