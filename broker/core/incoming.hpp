// The receiving half of a session: which acknowledgements it owes to its client, in the order in
// which the packets came [MQTT-4.6.0], and which QoS 2 packet identifiers await their PUBREL.
//
// Pure. The session sends the messages of one socket read to the shards in batches, and each shard
// answers its batch once. The acknowledgements of a read are due when all its batches are answered
// and all earlier reads are done.
//
//   in.add(p.packet_id, p.qos);                     // for each PUBLISH with QoS 1 or 2
//   const uint32_t read = in.next_read();           // goes with each batch, and comes back
//   in.end_read(batches);                           // this many answers will come
//   in.answered(read, refusals);                    // for each answer
//   in.drain(version, out, &pubacks, &pubrecs);     // appends the acknowledgements that are due
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/originals.hpp"
#include "broker/core/ring.hpp"
#include "broker/mqtt/packet.hpp"

namespace dunlin::core {

// A message that a shard refused; `slot` is what incoming::add() returned for it. With the code
// `success` it is none: the message has a subscriber, even if a shard has found none.
struct refusal {
  uint32_t slot = 0;
  mqtt::reason code = mqtt::reason::unspecified_error;
  bool by_rule = false;  // an outbound rule has refused it, which does not affect other receivers
};

// Reason strings for refused messages, by packet identifier.
using refusal_texts = absl::flat_hash_map<uint16_t, std::string>;

class incoming {
 public:
  static constexpr uint32_t no_slot = ~0u;

  // Adds a QoS 1 or 2 PUBLISH of this read. Returns its slot, by which a refusal names it.
  // `fingerprint` identifies its retransmissions; 0: they are routed again, with QoS 2 only after a
  // refusal.
  uint32_t add(uint16_t id, uint8_t qos, uint64_t fingerprint = 0);
  // For each QoS 1 PUBLISH. True: it repeats one that has had no PUBACK yet. It is then added, and
  // gets the outcome of that one.
  bool add_if_repeated(bool dup, bool retain, uint64_t fingerprint) {
    return (dup || originals_) && check_repeated(dup, retain, fingerprint);
  }
  // Adds a packet of this read that goes to no shard: it was sent again, or the session refuses it.
  void add_answer(uint16_t id, uint8_t qos, mqtt::reason code);
  // Ends the read, which waits for `batches` answers. Returns its number, for answered().
  uint32_t end_read(uint32_t batches) { return end_read(batches, read_slots_); }
  // The same for only the first of its slots. The others stay open, as the first of the next read.
  uint32_t end_read(uint32_t batches, uint32_t slots);
  uint32_t open_slots() const { return read_slots_; }
  // For an open slot, whose message is not routed: it gets this code.
  void refuse(uint32_t slot, mqtt::reason code) { slots_[index_of_open(slot)].code = code; }
  // The same when the connection ends: a retransmission of the message counts as a new one.
  void forget(uint32_t slot);
  uint32_t next_read() const { return first_read_ + static_cast<uint32_t>(reads_.size()); }

  void answered(uint32_t read, const std::vector<refusal>& refusals);

  // The identifiers of the QoS 2 messages that these refusals reject.
  std::vector<uint16_t> rejected_qos2(uint32_t read, const std::vector<refusal>& refusals) const;

  // Appends the acknowledgements that are due. MQTT 3.x has no way to refuse a message: drain()
  // then stops and returns the reason, and the caller closes the connection. In 5.0 a refusal
  // carries a reason string if the packet stays within `ack_bytes_max` [MQTT-3.4.2-2, 3.5.2-2].
  // That string is taken out of `texts`, or else it is the general one of the code.
  mqtt::reason drain(mqtt::version v, std::string& out, uint64_t* pubacks, uint64_t* pubrecs,
                     uint32_t ack_bytes_max = 0, refusal_texts* texts = nullptr);

  // Whether a QoS 2 PUBLISH with this identifier came before and was not released. If so, the
  // session does not route it again, and either acknowledges it now (answer) or with the first one
  // (wait). If only rules have refused the message with this fingerprint, the session adds it
  // again, and routes it to nobody else (refused_by_rules).
  enum class seen : uint8_t { no, answer, wait, refused_by_rules };
  seen check_qos2(uint16_t id, uint64_t fingerprint = 0);
  bool has_qos2(uint16_t id) const { return qos2_ && qos2_->contains(id); }
  size_t open_qos2() const { return qos2_ ? qos2_->size() : 0; }
  // For a PUBREL. False when the identifier is unknown, or its PUBREC has not been sent.
  bool release(uint16_t id);

  // The connection is gone: the acknowledgements that it was owed are not sent, but QoS 2
  // identifiers stay known. Reads that are answered end here.
  void disconnect();
  // Instead of drain(), while there is no connection.
  void drain_unsent();
  void clear();

  // For another node: the identifiers that wait for their PUBREL, while there is no connection.
  std::vector<uint16_t> stored_qos2() const;
  void restore_qos2(uint16_t id);

  uint32_t unanswered() const { return unanswered_; }  // batches, also of sessions before clear()
  uint32_t waiting() const { return static_cast<uint32_t>(reads_.size()); }
  // Messages of this connection that the client counts against its receive maximum (MQTT 5.0
  // section 4.9): QoS 1 and 2 publishes without their PUBACK, refusing PUBREC or PUBREL.
  size_t unacknowledged() const { return unacknowledged_; }

 private:
  struct slot {
    uint16_t id = 0;  // 0: the connection that it came on is gone
    uint8_t qos = 0;
    mqtt::reason code = mqtt::reason::success;
    uint16_t qos2_id = 0;  // not 0: the shard's answer decides about this QoS 2 identifier
    bool counted = false;  // counts as unacknowledged until it is answered
    bool has_subscriber = false;
    uint64_t fingerprint = 0;
  };
  struct read {
    uint32_t slots = 0, answers_due = 0;
  };
  struct qos2 {
    bool stored = false;  // the shards have accepted the message; until then their answer is due
    bool on_this_connection = true;  // so it counts as unacknowledged
    bool refused_by_rules = false;   // no answer is due; the other receivers have the message
    uint32_t digest = 0;             // of its fingerprint; 0: a refusal frees the identifier
  };

  static void write_code(const slot& s, mqtt::version v, uint32_t ack_bytes_max,
                         refusal_texts* texts, std::string& out);
  size_t index_of_open(uint32_t slot) const { return slots_.size() - read_slots_ + slot; }
  void receive_again(qos2& q);
  void settle(slot& s, mqtt::version v);
  bool check_repeated(bool dup, bool retain, uint64_t fingerprint);
  void pass_on_outcome(const slot& s);

  // Packed, because a session just fits into a block of the allocator.
  [[no_unique_address]] ring<slot> slots_;
  uint32_t read_slots_ = 0;
  [[no_unique_address]] ring<read> reads_;
  uint32_t first_read_ = 0;
  std::unique_ptr<absl::flat_hash_map<uint16_t, qos2>> qos2_;
  std::unique_ptr<originals> originals_;  // null: no retransmission has come or is expected
  uint32_t unacknowledged_ = 0;
  uint32_t unanswered_ = 0;
};

}  // namespace dunlin::core
