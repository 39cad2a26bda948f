// Makes the packets of a connection take effect in their order, where messages have two paths: the
// shards, and the inboxes of the postgresql mode. Pure.
//
// - A PUBLISH waits until the earlier SUBSCRIBEs and UNSUBSCRIBEs are effective, and an UNSUBSCRIBE
//   until the earlier SUBSCRIBEs are.
// - A QoS 0 message waits until the client's earlier messages on its topic have committed.
// - Every later packet waits behind them, except acknowledgements and PINGREQ.
//
//   if (order.must_wait(f.type)) order.hold(packet); else handle(f);
//   while (auto next = order.take_next(packet_bytes_max)) handle(*next);  // when a wait has ended
#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/mqtt/decode.hpp"
#include "broker/mqtt/message.hpp"

namespace dunlin::core {

class packet_order {
 public:
  // At this size QoS 0 stops waiting. If that frees nothing, the client is not read.
  static constexpr size_t held_bytes_max = 1 << 20;
  // More SUBSCRIBEs and UNSUBSCRIBEs than these wait for the responses to the earlier ones.
  static constexpr uint32_t changes_max = 2000;

  // -- subscriptions --
  void begin_change(bool subscribes) {
    ++changes_;
    subscribing_ = subscribing_ || subscribes;
  }
  void end_change() {
    if (--changes_ == 0) subscribing_ = false;
  }

  // -- QoS 0 behind QoS 1 and 2 --
  // A message of this read (core::incoming) may go to inboxes. Reads before `first_open_read` have
  // been acknowledged.
  void note_uncommitted(std::string_view topic, uint32_t read, uint32_t first_open_read);
  bool has_uncommitted() const { return !uncommitted_.empty(); }
  bool qos0_must_wait(std::string_view topic, uint32_t first_open_read) const;
  // Returns the number for committed().
  uint32_t hold_qos0(mqtt::message_ptr m);
  // Everything that the client had published before this QoS 0 message has committed.
  void committed(uint32_t number);
  // The same for all its messages; or the database is down, so that QoS 0 must not wait for them.
  void forget_uncommitted() { uncommitted_.clear(); }
  // The held QoS 0 message, if it need not wait any longer.
  mqtt::message_ptr take_qos0();
  bool holds_qos0() const { return static_cast<bool>(qos0_); }

  // -- held packets --
  bool must_wait(mqtt::packet_type type) const {
    return (changes_ > 0 || holds()) && !passes(type) && (holds() || waits_for_changes(type));
  }
  // A whole packet, or everything from a malformed one on.
  void hold(std::string_view bytes);
  // The first held packet, if it need not wait any longer. It is valid until the next hold().
  std::optional<mqtt::frame_result> take_next(size_t packet_bytes_max);
  // Whether take_qos0() or take_next() has something.
  bool may_resume(size_t packet_bytes_max) const;
  std::string_view held() const { return std::string_view(held_).substr(taken_); }
  // Frees the memory of the packets that were taken.
  void shrink();
  bool holds() const { return qos0_ || taken_ < held_.size(); }
  bool is_full() const { return held_.size() - taken_ >= held_bytes_max; }

  // -- the end of the connection, which also waits for the held packets --
  enum class ending : uint8_t { none, malformed, closed, taken_over };
  void end_after_held(ending e) { ending_ = std::max(ending_, e); }
  ending pending_end() const { return ending_; }
  bool stops_reading() const { return is_full() || ending_ != ending::none; }

 private:
  static bool passes(mqtt::packet_type type);
  bool waits_for_changes(mqtt::packet_type type) const;

  std::string held_;
  size_t taken_ = 0;  // bytes of held_
  mqtt::message_ptr qos0_;
  absl::flat_hash_map<size_t, uint32_t> uncommitted_;  // the last read, by the hash of the topic
  uint32_t prune_at_ = 0;                              // a size of uncommitted_
  uint32_t qos0_number_ = 0, changes_ = 0;
  bool subscribing_ = false;  // one of the changes is a SUBSCRIBE
  bool overflowed_ = false;   // held_ has been full since it was last empty
  ending ending_ = ending::none;
};

}  // namespace dunlin::core
