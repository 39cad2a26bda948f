// How fast a client acknowledges the messages of its queue or inbox. Pure.
//
// Only the time counts in which delivery waits for the client, so a slow store does not make a
// client look slow. Each acknowledged message excuses a little of that time.
//
// A service may acknowledge only after its own PUBACK, so the time in which the node delays those
// is excused. If the client publishes to its own queue, that excuse would sustain itself. It then
// holds only for a pause that ends after such a PUBACK.
//
// A slow client can escape this measure by reconnecting every 2 s, or by publishing to another
// client's long queue. It then holds its publishers below the minimum rate.
//
//   pace.update({.now_ms = now, .acked = 20, .sent = 40, .message_bytes = 100, .waits = true});
//   if (pace.is_slow()) ...
#pragma once

#include <cstdint>

namespace dunlin::core {

class client_pace {
 public:
  // As much as one append writes.
  static constexpr uint32_t ahead_messages_max = 8192, ahead_bytes_max = 4 << 20;
  // A client keeps up with one message in a millisecond, or with this many bytes.
  static constexpr uint64_t bytes_per_ms_min = 4096;

  struct sample {
    uint64_t now_ms = 0;
    uint64_t acked = 0, sent = 0;     // messages so far
    uint32_t message_bytes = 1;       // on average
    bool waits = false;               // from now on, delivery waits for the client
    uint64_t turns = 0, busy_ns = 0;  // the counters of the session's reactor
    bool may_set_pace = true;         // false: its messages excuse nothing (limits.back_pressure)
    // Of what the client itself publishes: whether it awaits acknowledgements, and a number that
    // changes when it gets some.
    bool awaits_own = false;
    uint32_t own_progress = 0;
    bool feeds_itself = false;  // its own queue may be what delays them
    uint32_t stall_ms = 0;      // limits.receiver_stall_ms
  };
  void update(const sample& s);
  // A message of the client has been admitted or stored. `was_paced`: a long queue has delayed it.
  // True: the wait up to now may be excused, so update() must precede the acknowledgement.
  bool note_response(bool was_paced) {
    if (was_paced) paced_ms_ = 1000;
    return paced_ms_ > 0;
  }
  // The node withholds the client's own acknowledgements, for which a service may be waiting.
  bool is_excused() const { return is_excused_; }

  bool is_slow() const { return is_slow_; }
  // Time alone would change is_slow(), so update() is due a few times a second.
  bool is_changing() const { return waits_ != is_slow_; }
  // How many messages to read ahead: what the client takes in a quarter of a second.
  uint32_t ahead() const { return static_cast<uint32_t>(ahead_); }

 private:
  uint64_t round_trip_ms(const sample& s, uint64_t messages);
  void update_excuse(const sample& s, uint64_t passed_ms);
  uint64_t settle_pause(const sample& s, uint64_t excused_ms, bool has_acknowledged);

  uint64_t at_ms_ = 0, acked_ = 0, sent_ = 0;
  uint32_t turns_ = 0, busy_ms_ = 0;  // when it last had acknowledged everything; both wrap around
  float ahead_ = 0;
  uint32_t unanswered_ms_ = 0;  // since own_progress_ changed
  uint32_t pause_ms_ = 0;       // excused since its last acknowledgement
  uint16_t late_ms_ = 0, paced_ms_ = 0;
  uint8_t own_progress_ = 0;
  uint8_t releases_ = 0;  // delayed PUBACKs that no acknowledgement has followed yet
  bool is_excused_ = false, waits_ = false, is_slow_ = false;
};

}  // namespace dunlin::core
