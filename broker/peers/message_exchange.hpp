// Messages between this node and another one, and what the clients of both want.
//
// It publishes the messages that come as a client's session would, and answers when all receivers
// have them. A part of the peer (peer.hpp).
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <string_view>

#include "broker/peers/confirmations.hpp"
#include "broker/peers/hook.hpp"
#include "broker/peers/jobs.hpp"
#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"

namespace dunlin {

class message_exchange {
 public:
  message_exchange(const local_parts& p, const peer_events& e, node_link& l, peer_hook& h,
                   confirmations& r)
      : parts_(p), events_(e), link_(l), hook_(h), confirmations_(r) {}

  // -- from the other node --
  bool publish(const proto::Messages& m, std::string_view body, uint64_t serial);
  void came_again(uint64_t serial);
  void missed();  // as in proto::Frame
  void learn(const proto::Interests& i);
  void answered(const proto::Answers& a);
  // This node answers a Fence after it has sent everything that it has for the other node by now.
  void asked(const proto::Fence& f);
  void met(bool again);  // as in node_link::user
  void forgotten();

  // -- from shards and registries --
  void on(forward& f);
  void on(const announce& a);
  void on(accepted& a);
  void on(const learned& l);
  // The end of the peer's turn: the answers to the other node leave.
  void send_answers();

  void describe(operate::peer_facts& f) const;

 private:
  // What a part of the other node has told of its clients.
  struct part_facts {
    uint64_t count = 0;
    bool clients = false;   // it is a registry
    bool told = false;      // it has told everything
    bool complete = false;  // and its retained messages are here
    bool in_step = true;    // the last digest was right
  };

  bool publish_batch_of(const proto::Messages& m, int batch, std::string_view& body,
                        uint64_t serial);
  void finish(const job& j);
  void heard_all_of(const job& j);
  void end_waiting(bool all_told);
  bool begin_lingering();  // as in dunlin::learn. False: there is no need
  void end_lingering();
  void pass_fence(uint64_t number);
  bool all_parts_have(bool part_facts::*what) const;

  const local_parts& parts_;
  const peer_events& events_;
  node_link& link_;
  peer_hook& hook_;
  confirmations& confirmations_;
  proto::Frame answers_;  // that leave at the end of the turn
  jobs jobs_;
  absl::flat_hash_map<uint64_t, int> batches_due_;    // by the serial of their frame
  absl::flat_hash_map<uint32_t, uint32_t> ends_due_;  // parts, by the number of the question
  absl::flat_hash_map<uint32_t, part_facts> their_parts_;
  uint64_t their_sessions_ = 0;
  uint64_t missed_until_ms_ = 0;
  net::member_timer<&message_exchange::end_lingering> linger_timer_{*this};
};

}  // namespace dunlin
