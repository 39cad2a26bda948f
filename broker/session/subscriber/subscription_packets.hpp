// A client's SUBSCRIBE and UNSUBSCRIBE packets, until they have their responses. A part of
// `client`.
#pragma once

#include <cstdint>

#include "broker/mqtt/decode.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/subscriber/pending_answers.hpp"

namespace dunlin {

class client;

class subscription_packets {
 public:
  // False: the connection has ended.
  bool on_subscribe(client& c, const mqtt::frame& f);
  bool on_unsubscribe(client& c, const mqtt::frame& f);
  // A shard has handled its part of a packet, or the store has. True: the packet has its response.
  bool shard_answered(client& c, uint32_t token);

  bool is_full() const { return answers_.is_full(); }
  bool empty() const { return answers_.empty(); }
  void clear() { answers_.clear(); }

 private:
  bool answer_later(client& c, reply_to token, pending_answers::answer a);

  [[no_unique_address]] pending_answers answers_;
};

}  // namespace dunlin
