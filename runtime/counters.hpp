// The counters of the hot path. Each reactor has one block, which only its own thread writes; a
// reader adds up the blocks of all reactors.
//
// Connections, sessions and shards count here, and broker/operate/metrics shows the sums. An add is
// a plain load and store, no locked instruction:
//   home().count().packets_received[mqtt::packet_type::publish].add();
//
// Every message copy is counted so that, over the whole node and at rest,
//     published = delivered + queued + expired + refused + sum of dropped{reason}
// A copy is one message for one receiver, which is a session or a rule. A PUBLISH without a
// receiver counts as one copy, dropped with no_subscriber. A copy is queued from the moment its
// receiver has it until one of these:
//   - it is written (QoS 0) or acknowledged (QoS 1: PUBACK, QoS 2: PUBREC; a rule: stored);
//   - it is expired, refused or dropped.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/histogram.hpp"

namespace dunlin::metrics {

// One thread writes, any thread reads. A gauge may go up on one reactor and down on another: a
// single value may wrap below zero, but the sum is right.
class relaxed_counter {
 public:
  void add(uint64_t n = 1) { set(value() + n); }
  void sub(uint64_t n = 1) { set(value() - n); }
  void set(uint64_t n) { value_.store(n, std::memory_order_relaxed); }
  uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_{0};
};

// Why a copy did not reach its receiver.
enum class drop_reason : uint8_t {
  no_subscriber,    // no subscription matches the topic
  queue_full,       // its session's queue is full, or the spool of a rule that drops
  slow_subscriber,  // QoS 0, and its receiver has been slow for longer than slow_grace_ms
  too_large,        // over the receiver's maximum packet size
  session_ended,    // its session ended while it was queued
  not_connected,    // QoS 0 for a session that is offline
  memory_full,      // the node keeps as much as it may for its clients
  session_failed,   // its session's rows cause an error in PostgreSQL
};
inline constexpr size_t drop_reasons = 8;

// A counter for each value of an enum or a small number, modulo N.
template <size_t N>
class counters_by {
 public:
  template <class Key>
  relaxed_counter& operator[](Key k) {
    return of_[static_cast<size_t>(k) % N];
  }
  template <class Key>
  const relaxed_counter& operator[](Key k) const {
    return of_[static_cast<size_t>(k) % N];
  }

 private:
  relaxed_counter of_[N];
};
using counters_by_type = counters_by<16>;    // of an MQTT packet
using counters_by_reason = counters_by<64>;  // MQTT's reason codes of errors: 0x80 to 0xBF
using counters_by_qos = counters_by<4>;

struct alignas(128) counters {
  // Message copies, see above.
  relaxed_counter published;  // all copies
  relaxed_counter delivered;
  relaxed_counter queued;  // gauge
  relaxed_counter expired;
  relaxed_counter refused;  // the receiver, or its permission, said no
  counters_by<drop_reasons> dropped;

  // PUBLISH packets from and to clients.
  counters_by_qos received, sent;

  counters_by_type packets_received, packets_sent;
  relaxed_counter bytes_received, bytes_sent;  // of MQTT, on the socket

  relaxed_counter connections;        // gauge: open now, whether or not their CONNECT has come
  relaxed_counter connections_total;  // accepted
  // Connections of the cluster's nodes with each other; none of them counts above.
  relaxed_counter peer_connections;  // gauge
  relaxed_counter peer_bytes_received, peer_bytes_sent;
  counters_by_reason connects_refused;
  counters_by_reason disconnects;          // closed by the node, with this reason
  relaxed_counter disconnected_by_client;  // a DISCONNECT came
  relaxed_counter connections_lost;        // closed or reset by the peer without one
  relaxed_counter connect_timeouts;        // no CONNECT within connect_timeout_ms

  relaxed_counter sessions;                           // gauge, connected or not
  relaxed_counter subscriptions;                      // gauge
  relaxed_counter retained_messages, retained_bytes;  // gauges
  relaxed_counter retained_refused;  // over retained_messages_max or retained_bytes_max
  // How often a receiver with a full output or queue began to hold back its publishers.
  relaxed_counter publishers_held;

  // Messages to other nodes of the cluster, each counted once for each node. Their copies are
  // counted above by the node that has the receivers.
  relaxed_counter forwarded;
  relaxed_counter forwards_dropped;  // QoS 0, for a node that is silent
  relaxed_counter forwards_lost;     // the node did not come back in time to take them
  relaxed_counter orphaned_wills;    // gauge: of clients whose node has died, not published yet

  // What no right allows, by access::act. While access.enforce is off, it happens all the same.
  counters_by<4> forbidden;
  counters_by<2> control_characters;  // messages with one in the topic, and in a property

  // The guard.
  relaxed_counter banned_peers;  // connections closed at once: their address is banned
  // How often a client's socket was not read for a while, because of a rate or of an overloaded
  // node.
  relaxed_counter rate_holds, overload_holds;
  // $delayed/...: received_delayed = delayed_published + delayed + delayed_lost. Its copies are
  // counted above when the message is due.
  relaxed_counter received_delayed;
  relaxed_counter delayed, delayed_bytes;  // gauges: waiting now
  relaxed_counter delayed_published;       // with those that had expired when they were due
  relaxed_counter delayed_lost;            // still waiting when the node stopped

  // The reactor's loop.
  relaxed_counter turns;
  relaxed_counter busy_ns;      // time in turns, without the waiting for sockets
  relaxed_counter turn_max_ns;  // gauge: the longest turn of the last ten seconds

  // From reading messages off a publisher's socket to having them for their receivers: until all of
  // them have taken the messages, and until one of them has written the messages to its client.
  // Only of the reads for which reactor::sample_clock() gives a time.
  histogram accept_times, delivery_times;
};

}  // namespace dunlin::metrics
