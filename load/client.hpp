// One MQTT client of the load tool: its roles, its connection's state and its buffers.
//
// Made by a scenario (roles), then owned and changed by one worker only. A client without output or
// partial input holds no buffer, so that tens of thousands of idle ones cost little.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "load/channel.hpp"
#include "load/identity.hpp"
#include "load/inbox.hpp"
#include "load/message.hpp"
#include "load/unanswered.hpp"

namespace dunlin::load {

// Publishers that share a rate each send once in a round.
struct pacing {
  double moment = 0;   // within the round (arrivals.hpp)
  uint32_t round = 1;  // the number of these publishers
  double rate = 0;     // their messages per second
};

struct publisher {
  uint32_t id = 0;  // in the stamp; 0 .. number of publishers - 1
  std::string topic;
  std::function<std::string(uint64_t sequence)>
      topic_of;                 // a topic of its own for each message; else `topic`
  uint64_t limit = UINT64_MAX;  // messages to send in all
  bool retain = false;
  pacing pace;

  publish_template message;
  uint64_t sent = 0;
  uint64_t acknowledged = 0;
  uint64_t released = 0;          // QoS 2: messages below this have had their PUBREC
  uint64_t acks_out_of_turn = 0;  // against [MQTT-4.6.0-2], -3
  std::vector<uint64_t> refused;  // sequences acknowledged with an error code
  uint32_t window = 0;            // after the server's receive maximum
  bool held = false;              // fixed rate: a message was due, and the broker took no more
  std::vector<uint64_t> sent_at;  // ring of the unacknowledged ones

  uint32_t in_flight() const { return uint32_t(sent - acknowledged); }
  // Packet ids follow the sequence, so an ack tells its message.
  static uint16_t packet_id_of(uint64_t sequence) { return uint16_t(sequence % 65'535 + 1); }
  uint64_t sequence_of(uint16_t packet_id) const {  // of an unacknowledged message
    return acknowledged + (packet_id + 65'535 - packet_id_of(acknowledged)) % 65'535;
  }
};

struct subscriber {
  std::function<std::string(uint64_t k)> filter_of;
  uint64_t filters = 1;
  uint32_t batch = 1;          // filters in one SUBSCRIBE
  uint32_t window = 1;         // SUBSCRIBEs unanswered
  std::optional<uint8_t> qos;  // default: --subscribe-qos

  uint64_t asked = 0;
  uint32_t unanswered = 0;
  uint16_t packet_id = 0;
};

// opening: TLS and WebSocket come first. handshake: CONNECT is on its way.
enum class link : uint8_t { closed, opening, handshake, ready, lost };

enum class role : uint8_t { plain, device, backend };  // the latter two in a fleet

// The last time that a device was offline by plan, which is not the broker's delay.
struct planned_absence {
  uint64_t from = 0, to = 0;
  bool open = false;      // the device is not back yet
  bool measured = false;  // it was due in the measured time

  uint64_t postpone(uint64_t at) const { return at >= from && at < to ? to : at; }
  // The time from `since` to `now`, without the absence.
  uint64_t elapsed(uint64_t since, uint64_t now) const {
    if (now <= since) return 0;
    return now - since - (since < to && to <= now ? to - std::max(since, from) : 0);
  }
};

struct client {
  uint32_t index = 0;
  uint32_t home = 0;    // the target that it began with
  uint32_t target = 0;  // where it is, or tries to be, now
  uint32_t turn = 0;    // in the list of targets for clients of its kind
  std::string id;
  role is = role::plain;
  const credentials* login = nullptr;  // outlives the engine; null: --user and --password
  std::unique_ptr<publisher> pub;
  std::unique_ptr<subscriber> sub;
  std::unique_ptr<inbox> in;
  uint64_t will = 0;                    // its sequence number (failover.hpp); 0: none
  std::string_view will_topic;          // of a device; it outlives the engine
  std::unique_ptr<unanswered> awaited;  // null: the client waits patiently

  bool has_session = false;  // the broker may store one
  planned_absence absence;
  uint64_t connects = 0;
  uint32_t failures = 0;          // lost connections and failed attempts since the last CONNACK
  uint64_t opened_at = 0;         // the last attempt to connect
  uint64_t heard_at = 0;          // the last read, or the attempt to connect
  uint64_t offline_since = 0;     // 0: not reconnecting
  std::set<uint16_t> unreleased;  // if it may reconnect: QoS 2 messages that await their PUBREL

  int fd = -1;
  link state = link::closed;
  bool watched = false;      // in the epoll set
  bool wants_write = false;  // EPOLLOUT is asked for
  std::string out;           // not yet taken by the socket from out_head on
  size_t out_head = 0;
  std::string partial;            // the beginning of a packet
  std::unique_ptr<channel> over;  // TLS, WebSocket; plain targets have none

  bool at_subscriber_target() const { return is == role::backend || (sub && !pub); }
  bool backlog() const { return out_head < out.size() || (over && over->unsent()); }
};

}  // namespace dunlin::load
