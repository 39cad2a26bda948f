// Additional receivers of a shard's messages, because sessions may have moved unnoticed during a
// network partition or a pause:
//
//   subscribers are     this node                       who else gets the message
//   on one other node   -                               that node forwards it if it arrives late,
//                                                       or has no subscriber there
//   on several nodes    cannot reach one of them        all unreachable nodes
//                       has just resumed from a pause,  all nodes
//                       or learns that it missed moves
//
// A node counts as unreachable until hearing_ms after its return. A partition or a pause is
// detected only after messages have left, so a message for several nodes is buffered until each
// confirms it.
#pragma once

#include <absl/container/inlined_vector.h>

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "broker/modes/takeover/pause_detector.hpp"
#include "broker/routing/cluster/peer_routes.hpp"

namespace dunlin {

class partition_routes final : public peer_routes {
 public:
  partition_routes(net::reactor& home, outbox& o, const place& p, owner w)
      : peer_routes(home, o, p, std::move(w)), reactor_(home), out_(o) {}

  // If the publisher may have left during a pause, its message replaces nothing newer than that.
  void stamp_retained(const mqtt::message& m, uint64_t kept, const core::publisher& from) override;
  void note_retained() override { pauses_.note_work(); }

  using peer_routes::on;
  void on(const peer_joined& p) override;
  void on(const peer_silent& s) override;
  void on(const forwarded& f) override;
  learned on(const learn& l) override;

 private:
  // Beyond this it forgets the oldest messages, and a client that moves may miss them.
  static constexpr size_t sent_bytes_max = 64 << 20;

  struct sent {
    publish_item item;
    uint64_t at_ms = 0;
    uint64_t after_batch = 0;
    absl::InlinedVector<uint32_t, 4> to = {};  // numbers of peers
    bool is_unheard = false;                   // one of them has become unresponsive without it
  };

  void sent_retained(const std::vector<peer_target*>& wanting, const publish_item& item) override;
  void sent_to_several(const std::vector<peer_target*>& wanting, const publish_item& item) override;
  void add(sent& m, peer_target& p);
  void add_unheard(sent& m);
  void add_all(sent& m);
  bool has_arrived(const sent& m, uint32_t peer) const;
  bool has_arrived(const sent& m) const;
  bool was_missed() const;
  void repeat_for_all();
  void forget_oldest();
  void check();
  void send_added();
  size_t count() const;  // of the other nodes, with those that are down

  net::reactor& reactor_;
  outbox& out_;
  std::deque<sent> sent_;
  size_t sent_bytes_ = 0;
  uint64_t silence_ms_ = 0;  // when a node has last become unresponsive
  uint64_t missed_until_ms_ = 0;
  pause_detector pauses_{reactor_, pause_detector::noticed_elsewhere_ms};
  net::member_timer<&partition_routes::check> timer_{*this};
};

}  // namespace dunlin
