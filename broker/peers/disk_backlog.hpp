// What must reach another node whatever happens to it: messages with QoS 1 and 2, and what a stored
// session has when it moves. Each frame gets a serial, and is kept until that node has confirmed it
// (confirmations.hpp).
//
//   the other node   a new frame                          its publishers get their answer
//   is here          is sent, and stays in memory         from that node
//   is away          goes to the disk, behind those that  when it is on this node's disk
//                    were not confirmed
//   is back          follows all that is on the disk      the same; they may add half as much as
//                                                         that node takes, so that it catches up
//
// A part of the peer, used when both nodes store sessions. It knows no actors, clocks or sockets.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/peers/stored_frames.hpp"

namespace dunlin {

class disk_backlog {
 public:
  struct effects {
    virtual int64_t wall_ms() const = 0;
    virtual void transmit(proto::Frame& header, std::string body) = 0;
    virtual void answer(const proto::Answers& a) = 0;  // in place of the other node
    virtual void lost(uint64_t messages, const char* why) = 0;

   protected:
    ~effects() = default;
  };
  // `incarnation`: of this process. Over `bytes_max` on the disk, new messages are lost.
  disk_backlog(effects& e, std::unique_ptr<peer_disk> d, uint64_t incarnation, uint64_t bytes_max);

  // Calls `safe` when the frame is confirmed, on the disk or given up.
  void add(proto::Frame header, std::string body, std::function<void()> safe = {});
  // Calls f when all that was added by now has been sent; never if the node is forgotten before.
  void when_sent(std::function<void()> f);

  // -- the other node --
  void is_here(uint64_t incarnation, bool follows = false);  // as in from_record()
  void is_away();
  void is_forgotten() { fences_.clear(); }
  void confirm(uint64_t serial);
  // It gets nothing of what has been added.
  void give_up(const char* why);

  // A frame that is not added would overtake none.
  bool is_in_step() const { return here_ && stored_.all_read() && waiting_.empty(); }
  bool has_stored() const { return !stored_.empty(); }
  struct amount {
    uint64_t messages = 0, bytes = 0;
  };
  amount size() const;

 private:
  struct item {
    kept_frame frame;
    std::function<void()> safe;
  };

  void go_on();
  void send(item i);
  uint64_t send_stored(std::string_view record);
  void store(item i);
  void finish(const item& i, bool taken);

  effects& effects_;
  const uint64_t bytes_max_;
  stored_frames stored_;
  std::map<uint64_t, item> sent_;  // by serial
  std::deque<item> waiting_;       // neither sent nor on the disk
  std::vector<item> not_stored_;   // steps that the disk has refused
  std::deque<std::pair<uint64_t, std::function<void()>>> fences_;  // each behind a serial
  uint64_t last_serial_, last_sent_ = 0;
  uint64_t receiver_ = 0;  // its incarnation
  int64_t credit_ = 0;     // bytes that may be stored while the node is back
  bool here_ = false, follows_ = false;
};

}  // namespace dunlin
