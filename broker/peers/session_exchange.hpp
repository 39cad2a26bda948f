// What this node and another one give each other of their clients: sessions that move, wills, and
// delayed messages of a node that shuts down. A part of the peer (peer.hpp).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/peers/absence.hpp"
#include "broker/peers/confirmations.hpp"
#include "broker/peers/fences.hpp"
#include "broker/peers/kept_wills.hpp"
#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"

namespace dunlin {

class session_exchange {
 public:
  session_exchange(const local_parts& p, node_link& l, absence& a, confirmations& r)
      : parts_(p), link_(l), absence_(a), confirmations_(r) {}

  // -- from the other node --
  void take(node_link::half& h, const proto::Transfer& t, std::string_view messages,
            uint64_t serial);
  // False: the message is damaged.
  bool take(const proto::Will& w, std::string_view message);
  bool take(const proto::Delayed& d, std::string_view message);
  void passed(const proto::Fence& f);

  // -- about the other node --
  void met(bool again);  // as in node_link::user
  void forgotten();
  void silence_changed();
  void stand(const peer_standing& s);

  // -- from shards and registries --
  void on(transfer& t);
  void on(want_fence& w);
  void on(const keep_will& w);
  void on(const client_came& c);
  void on(const hand_over_wills& h);
  void on(const keep_delayed& d);

 private:
  uint64_t now_ms() const { return parts_.self.home().now_ms(); }
  // A new process may greet this node before the gossip tells of it.
  bool is_leaving() const { return leaving_ != 0 && leaving_ >= link_.their_process(); }
  void tell_leaving();
  void count_as_missed(bool missed);  // in node_context::nodes_missed
  void return_wills(bool again);
  void ask_fence();
  void end_fences(const std::vector<want_fence>& who);
  void publish_orphans();
  void orphans_changed();

  const local_parts& parts_;
  node_link& link_;
  absence& absence_;
  confirmations& confirmations_;
  fences fences_;
  kept_wills wills_;             // of the other node's clients
  uint64_t leaving_ = 0;         // its process that shuts down or has ended; 0: none
  int64_t silent_since_ms_ = 0;  // time of day; 0: it is not silent
  uint64_t counted_orphans_ = 0;
  bool is_missed_ = false;
  net::member_timer<&session_exchange::publish_orphans> orphans_timer_{*this};
};

}  // namespace dunlin
