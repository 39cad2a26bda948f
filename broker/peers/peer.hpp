// A peer: the actor that speaks with one other node of the cluster (link.hpp). It gives each frame
// and each message to the part that carries such things:
//
//   message_exchange   messages, and what the clients of both nodes want
//   session_exchange   sessions that move, wills, delayed messages
//   operator_exchange  requests to the API, bans
//   absence, confirmations  what has to outlive a crash of either node
#pragma once

#include <string_view>

#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"
#include "broker/peers/message_exchange.hpp"
#include "broker/peers/operator_exchange.hpp"
#include "broker/peers/session_exchange.hpp"

namespace dunlin {

class peer : public pinned<peer_actor::base>, private node_link::user {
 public:
  peer(caf::actor_config& c, node_context& n, peer_options o);
  const char* name() const override { return "peer"; }
  behavior_type make_behavior() override;
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

 private:
  // -- from the link --
  bool take(node_link::half& h, std::string_view header, std::string_view body) override;
  void all_taken() override { handled(); }
  void met(bool again) override;
  void forgotten() override;
  void silence_changed() override;
  void our_connection_ended() override { operators_.connection_ended(); }
  peer_actor self() override { return caf::actor_cast<peer_actor>(this); }

  void handled() override { messages_.send_answers(); }

  const peer_options options_;
  const local_parts parts_;
  node_link link_;
  proto::Frame received_;
  absence absence_;
  confirmations confirmations_;
  message_exchange messages_;
  session_exchange sessions_;
  operator_exchange operators_;
};

}  // namespace dunlin
