// The last two CONNECTs of a session's client, and whether the client knows what its session has.
//
// After a network split a client may have two sessions. The numbers (epochs) of its CONNECTs tell
// which one it used last, and Clean Start tells whether it wants anything of the other one.
#pragma once

#include <cstdint>
#include <utility>

namespace dunlin {

class connect_history {
 public:
  uint32_t epoch() const { return epoch_; }  // of the last CONNECT
  void set_epoch(uint32_t e) { epoch_ = e; }
  void add(uint32_t epoch, bool clean_start) {
    former_epoch_ = std::exchange(epoch_, epoch);
    former_clean_start_ = clean_start_;
    clean_start_ = clean_start;
    says_it_is_here_ = false;
  }
  // The last CONNECT was answered, with or without Session Present.
  void answered(bool session_present) {
    told_present_ = session_present;
    out_of_step_ = false;
    if (!session_present) has_subscribed_ = false;
  }
  // The client has subscribed or unsubscribed since the session began.
  bool has_subscribed() const { return has_subscribed_; }
  void note_subscribing() { has_subscribed_ = true; }

  // The client has published a retained message to the topic of its will.
  void note_presence(uint64_t now_ms, bool differs_from_will) {
    presence_s_ = static_cast<uint16_t>(now_ms / 1000) | 1;
    says_it_is_here_ = differs_from_will;
  }
  bool says_it_is_here() const { return says_it_is_here_; }  // since its last CONNECT
  bool was_present_within(uint16_t s, uint64_t now_ms) const {
    return presence_s_ != 0 && static_cast<uint16_t>(now_ms / 1000 + 1 - presence_s_) <= s;
  }

  // The client does not know what this session has under way: it had another one meanwhile, or it
  // has not heard that this one is new. So its next CONNACK says that there is no session; the
  // subscriptions and the queue stay.
  bool out_of_step() const { return out_of_step_; }
  void set_out_of_step() { out_of_step_ = true; }

  // The session has passed to another user, and the former one's point-to-point messages are still
  // being deleted from the disk. If the node stops before that has ended, it begins again.
  bool purges_p2p() const { return purges_p2p_; }
  void set_purges_p2p(bool purges) { purges_p2p_ = purges; }

  // Whether the client has begun anew since it sent a CONNECT with this epoch to another session
  // [MQTT-3.1.2-4].
  bool has_discarded(uint32_t epoch) const {
    return (clean_start_ && epoch < epoch_) || (former_clean_start_ && epoch < former_epoch_);
  }
  // Another session of the client has had a CONNECT with this epoch. If the client used it after it
  // had used this one, and then believed that it went on with this one, it is out of step: returns
  // true. It may also have missed the CONNACK that began this session. Then it still holds the
  // identifiers of the other one's QoS 2 messages, and would ignore new messages that have them.
  bool note_other_session(uint32_t epoch, bool is_connected, bool has_qos2_in_flight = false) {
    const bool used_last = epoch >= epoch_ && !is_connected;
    const bool may_confuse = (epoch >= former_epoch_ || has_qos2_in_flight) && told_present_;
    if (epoch == 0 || (!used_last && !may_confuse)) return false;
    told_present_ = false;
    out_of_step_ = true;
    return true;
  }

 private:
  uint32_t epoch_ = 0, former_epoch_ = 0;
  uint16_t presence_s_ = 0;  // goes round; 0: never
  // Bits, because a session just fits into a block of the allocator.
  bool clean_start_ : 1 = false, former_clean_start_ : 1 = false, says_it_is_here_ : 1 = false;
  bool told_present_ : 1 = false, out_of_step_ : 1 = false, has_subscribed_ : 1 = false;
  bool purges_p2p_ : 1 = false;
};

}  // namespace dunlin
