// Which other nodes get a message of a shard.
//
// They are those that want it, unless sessions may have moved without this node hearing of it:
//
//   the message is wanted  this node                    who else gets it
//   by one node alone      -                            that node passes it on if it comes late,
//                                                       or if nobody there wants it
//   in several places      does not hear one of them    all nodes that it does not hear
//                          has just stood still, or     all nodes
//                          hears that it was missed
//
// "Does not hear" lasts until hearing_ms after a node is back. A node finds out that it is cut off,
// or has stood still, when some messages have left. So it remembers a message for several places
// until each of them has it.
#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "broker/routing/cluster/peer_interests.hpp"
#include "runtime/standstill.hpp"

namespace dunlin {

class peer_routes : public peer_interests {
 public:
  peer_routes(net::reactor& home, outbox& o, const place& p, owner w)
      : peer_interests(home, o, p, std::move(w)), reactor_(home), out_(o) {}

  // A message that was published at this node, and is retained or wanted by other nodes.
  void send(const std::vector<peer_target*>& wanting, const publish_item& item, bool wanted_here);

  // Stamps a retained message that was published at this node (stamps::put_on_retained). If its
  // client may have left while this node stood still, it replaces nothing that came since.
  void stamp_retained(const mqtt::message& m, uint64_t kept, const core::publisher& from);
  // The shard has got a retained message from anywhere: a standstill begins after that.
  void note_retained() { standstill_.note_work(); }

  using peer_interests::on;
  void on(const peer_joined& p);
  void on(const peer_silent& s);
  void on(const forwarded& f);
  learned on(const learn& l);

 private:
  // Beyond this it forgets the oldest messages, and a client that moves may miss them.
  static constexpr size_t sent_bytes_max = 64 << 20;

  struct sent {
    publish_item item;
    uint64_t at_ms = 0;
    uint64_t after_batch = 0;
    absl::InlinedVector<uint32_t, 4> to = {};  // numbers of peers
    bool is_unheard = false;                   // one of them has fallen silent without it
  };

  void add(sent& m, peer_target& p);
  void add_unheard(sent& m);
  void add_all(sent& m);
  bool has_arrived(const sent& m, uint32_t peer) const;
  bool has_arrived(const sent& m) const;
  bool was_missed() const;
  void repeat_for_all();
  void forget_oldest();
  void look();
  void send_added();
  size_t count() const;  // of the other nodes, with those that are away

  net::reactor& reactor_;
  outbox& out_;
  std::deque<sent> sent_;
  size_t sent_bytes_ = 0;
  uint64_t silence_ms_ = 0;  // when a node has last fallen silent
  uint64_t missed_until_ms_ = 0;
  standstill standstill_{reactor_, standstill::noticed_elsewhere_ms};
  net::member_timer<&peer_routes::look> timer_{*this};
};

}  // namespace dunlin
