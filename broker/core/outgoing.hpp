// The sending half of a session: QoS 1 and 2 messages in flight to one client, and those that wait
// behind them (MQTT 5.0 sections 4.3, 4.4, 4.6, 4.9).
//
// Pure: it appends packets to a buffer and counts what happened. The session keeps it while the
// client is offline. Packet identifiers are used in sequence, so an acknowledgement finds its
// message by arithmetic.
//
//   outgoing q;
//   q.connect({.ver = version::v5, .window = 20});
//   q.pump(now_ms, out, out_bytes_max, t);                 // resends, then sends from the queue
//   q.offer(std::move(d), limits, now_ms, &out, true, t);  // sends, queues or drops it
//   if (q.puback(id, t)) q.pump(now_ms, out, out_bytes_max, t);
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/alias_table.hpp"
#include "broker/core/delivery.hpp"
#include "broker/core/ring.hpp"
#include "broker/mqtt/message_id.hpp"
#include "broker/mqtt/packet.hpp"

namespace dunlin::core {

struct sweep_step;

// What has happened to a message that has an ID (mqtt/message_id.hpp).
struct delivery_step {
  enum class kind : uint8_t { sent, acknowledged, dropped };
  mqtt::message_ptr msg;
  kind what = kind::sent;
  uint8_t qos = 0;
  std::string_view reason = {};  // of a drop; a literal
  uint32_t share = 0;            // of a drop, as in `delivery`
};
struct delete_steps {  // not inline, which keeps the destructor of a tally small
  void operator()(std::vector<delivery_step>* steps) const;
};

// What became of message copies in one call. The owner adds it to its counters.
struct tally {
  uint64_t queued = 0;     // copies that were offered
  uint64_t delivered = 0;  // copies that the client has: acknowledged, or sent with QoS 0
  uint64_t expired = 0;
  uint64_t refused = 0;
  uint64_t queue_full = 0;
  uint64_t memory_full = 0;
  uint64_t slow_subscriber = 0;
  uint64_t too_large = 0;
  uint64_t session_ended = 0;
  uint64_t not_connected = 0;
  uint64_t given_back = 0;       // to their shared subscription, for another member
  uint64_t sent[3] = {0, 0, 0};  // PUBLISH packets by QoS
  uint64_t sent_from = 0;        // the position in the output before them; the owner sets it
  // The earliest expiry of the copies that have joined a queue.
  uint64_t expiry_ms = mqtt::message::never;
  // Stored copies that have ended in any of these ways but `given_back`.
  std::vector<core::finished> finished = {};
  std::unique_ptr<std::vector<delivery_step>, delete_steps> steps = {};  // null: none

  // Counts a copy that is dropped, and adds its step if it has an ID.
  void drop(const delivery& d, uint64_t tally::*why);
};

struct client_limits {  // what the client can take
  mqtt::version ver = mqtt::version::v311;
  uint16_t window = 65'535;         // its receive maximum, or our own limit where that is lower
  uint32_t packet_bytes_max = ~0u;  // its maximum packet size
  uint16_t alias_max = 0;           // how many topic aliases it accepts
};

// Says whether the client is permitted to get a message.
class delivery_gate {
 public:
  virtual bool may_receive(const delivery& d) const = 0;
  virtual void note_drop(const delivery& denied) const = 0;

 protected:
  ~delivery_gate() = default;
};

// A place in the client's window for a command, which never enters the queue.
struct command_slot {
  virtual ~command_slot() = default;
  uint16_t packet_id = 0;  // of the present command, or of the last one
};

// What few connections have.
struct outgoing_extras {
  std::optional<alias_table> aliases;
  std::unique_ptr<command_slot> slot;
  const delivery_gate* gate = nullptr;
  // Has the hash of the topic of each retained copy in the queue, and may have more.
  absl::btree_multiset<uint64_t> queued_copies;
};

class outgoing {
 public:
  // Of the queue.
  struct limits {
    uint32_t messages_max = ~0u;
    uint64_t bytes_max = ~0ull;
    bool queue_qos0 = false;      // while the client is offline
    uint64_t memory_max = ~0ull;  // bytes that the node has left for this queue
  };
  // When so many bytes are in flight, the next message waits for an acknowledgement.
  static constexpr uint32_t flight_bytes_max = 16 << 20;

  // A connection begins. pump() sends the messages in flight again, in order, before any other
  // [MQTT-4.4.0-1, 4.6.0-1].
  void connect(const client_limits& l);
  void disconnect() {
    connected_ = has_lent_id_ = false;
    extras_.reset();
  }
  // Until the connection ends, messages that the gate denies are counted as refused and not sent.
  void set_gate(const delivery_gate* gate);  // null: none
  // Counts those as refused, of all that this connection has not sent, for which f returns true.
  void refuse_unsent(const std::function<bool(const delivery&)>& f, tally& t);
  const client_limits& client() const { return client_; }

  // Takes a message for this client. `out` is null while the client is offline. `room` is false
  // while its output is full: then a QoS 0 message is dropped and any other is queued, within `l`.
  void offer(delivery&& d, const limits& l, uint64_t now_ms, std::string* out, bool room, tally& t);

  // Before offer(): if the message has an ID, tallies also get its transmissions and its
  // acknowledgement. Until then, the functions for each message do not look for IDs.
  void observe(delivery& d) {
    if (mqtt::has_message_id(d.msg->properties())) [[unlikely]] {
      d.observed = has_observed_ = true;
      leave_fast_path();
    }
  }

  // Drops the first message of the queue that is no loan, or returns false: there is none.
  bool drop_oldest(uint64_t now_ms, tally& t);
  // Drops expired messages of the queue. Those in flight stay.
  void sweep(sweep_step& step, tally& t);

  // The client has forgotten what is in flight: it is queued again, in front, as if never sent.
  void send_anew();

  // Acknowledgements. False when no such packet is in flight.
  bool puback(uint16_t id, tally& t, mqtt::reason code = mqtt::reason::success);
  bool pubrec(uint16_t id, mqtt::reason code, std::string& out, tally& t);  // answers with a PUBREL
  bool pubcomp(uint16_t id);

  // Sends from the queue what the window allows; stops when `out` has more than `out_bytes_max`.
  void pump(uint64_t now_ms, std::string& out, size_t out_bytes_max, tally& t);

  // The client is gone: removes and returns the messages of one shared subscription, or of all (0),
  // that another member may get (MQTT 5.0 section 4.8.2): those never sent, and QoS 1 messages
  // without their PUBACK.
  std::vector<delivery> take_shared(tally& t, uint32_t share = 0);
  // The client is offline or has unsubscribed: removes and returns the messages that were never
  // sent of one shared subscription (share_of), or of all (0).
  std::vector<delivery> take_unsent_shared(uint32_t share, tally& t);
  // The session ends: drops and counts everything.
  void clear(tally& t);

  size_t queued_messages() const { return queue_.size(); }
  size_t in_flight() const { return flight_.size() - done_; }
  // Whether the next message would have to wait for an acknowledgement.
  bool window_full() const { return !queue_.empty() || !may_send_new(); }
  // Whether the packet identifiers have come round to an unacknowledged message, though the client
  // has acknowledged most of the later ones. Nothing more can be sent.
  bool is_blocked() const { return transmitted_ >= ids && done_ > ids / 2; }
  uint64_t queued_bytes() const { return queue_bytes_; }
  // The sequence numbers of the messages in flight: from the first, up to but without the end.
  uint64_t first_sequence() const { return first_sequence_; }
  uint64_t end_sequence() const { return first_sequence_ + flight_.size(); }
  bool has_sendable() const {
    return connected_ &&
           (transmitted_ < flight_.size() ? window_open() : !queue_.empty() && may_send_new());
  }

  // -- for a command; the slot ends with the connection --
  command_slot* slot() const { return extras_ ? extras_->slot.get() : nullptr; }
  void set_slot(std::unique_ptr<command_slot> s);
  // Keeps the next free place of the window from the queue, until release_slot().
  void reserve_slot() { --client_.window; }
  // Gives the slot a packet identifier without using up a sequence number. The queue stops before
  // it. False: the place or the identifier is free only after further acknowledgements.
  bool lend_identifier(uint64_t command_number);
  void release_slot() {
    ++client_.window;
    has_lent_id_ = false;
  }

  // -- for another node, while the client has no connection --
  // Of a message in flight: sent, received by the client (QoS 2), or acknowledged.
  enum class stage : uint8_t { published, released, done };
  // Calls f(delivery, stage, in_flight) for the messages in order, after the first `begin` of them,
  // as long as f returns true.
  template <class F>
  void for_each_from(size_t begin, F&& f) const {
    const size_t flying = flight_.size();
    for (size_t i = begin; i < flying + queue_.size(); ++i)
      if (!(i < flying ? f(flight_[i].d, flight_[i].at, true)
                       : f(queue_[i - flying], stage::published, false)))
        return;
  }
  // Adds a message as for_each_from() has given it.
  void restore(delivery&& d, stage at, bool in_flight);
  void restore_sequence(uint64_t first) { first_sequence_ = first; }

  // -- for an inbox, whose positions are the sequence numbers --
  // Uses up the next sequence number without a message. Needs !window_full() && !has_sendable().
  void skip();
  // Needs sequence < end_sequence().
  stage stage_of(uint64_t sequence) const {
    return sequence < first_sequence_ ? stage::done : flight_[sequence - first_sequence_].at;
  }
  uint16_t id_of(uint64_t sequence) const { return static_cast<uint16_t>(sequence % ids + 1); }

 private:
  struct flight_entry {
    delivery d;
    stage at = stage::published;
  };
  static constexpr uint32_t ids = 65'535;  // packet identifiers: 1 .. 65,535

  // An acknowledged message takes no place in the window, even behind one that is not acknowledged.
  // That one blocks the others only when the packet identifiers have come round to its own.
  bool window_open() const {
    return transmitted_ - done_ < client_.window && transmitted_ < ids &&
           !(has_lent_id_ && is_next_id_lent());
  }
  [[gnu::cold, gnu::pure]] bool is_next_id_lent() const;
  // For a message that was never sent.
  bool may_send_new() const { return window_open() && flight_bytes_ < flight_bytes_max; }
  flight_entry* find(uint16_t id);
  void retire(flight_entry& f) {  // must have been sent on this connection
    f.at = stage::done;
    ++done_;
  }
  void put_in_flight(delivery&& d);
  void finish(flight_entry& f, uint64_t tally::*how, tally& t);
  void pop_done();
  bool transmit(size_t index, bool again, uint64_t now_ms, std::string& out, tally& t);
  bool write(const delivery& d, bool again, uint16_t id, uint64_t now_ms, std::string& out,
             tally& t);
  bool write_with_extras(const delivery& d, mqtt::send_form form, std::string& out, tally& t);
  bool write_v5(const delivery& d, mqtt::send_form form, std::string& out);
  void leave_fast_path();
  bool write_with_alias(const delivery& d, mqtt::send_form& form, std::string& out);
  void send_qos0(const delivery& d, uint64_t now_ms, std::string& out, tally& t);
  void note_copy(const delivery& d);
  void forget_copy(const delivery& d);
  void drop_older_copies(const mqtt::message& sent, tally& t);
  void drop_queued(size_t at, uint64_t tally::*why, tally& t);
  void make_room(const delivery& d, const limits& l, uint64_t now_ms, tally& t);
  void enqueue(delivery&& d, const limits& l, tally& t);

  client_limits client_;
  // Packed, because a session just fits into a block of the allocator.
  [[no_unique_address]] ring<flight_entry> flight_;
  uint32_t transmitted_ = 0;  // how many of flight_ were sent on this connection
  [[no_unique_address]] ring<delivery> queue_;
  uint32_t done_ = 0;  // of the transmitted ones, acknowledged ones behind one that is not
  std::unique_ptr<outgoing_extras> extras_;  // of this connection; made on first use
  uint64_t first_sequence_ = 0;              // of flight_.front()
  uint64_t queue_bytes_ = 0;
  uint32_t flight_bytes_ = 0;  // of the messages in flight
  bool has_observed_ = false;  // an observed message may be queued or in flight
  bool connected_ = false;
  bool has_lent_id_ = false;
  bool plain_ = false;  // the client speaks 3.x and takes packets of every size, and has no gate
};

}  // namespace dunlin::core
