// A simulated MQTT client that keeps its side of a session as the specification requires, and
// records what it sends and sees in a history (tests/history). Its packets are slow in both
// directions, and those on their way are lost with the connection.
//
//   device d(nodes, random, log, {.id = "d", .expiry_s = 3600});
//   d.connect(0);  d.publish("t", 1);  nodes.advance(20);  d.work();
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/history/history.hpp"
#include "tests/sim/nodes.hpp"

namespace dunlin::sim {

// Records events with the simulation's time.
struct recorder {
  const nodes& clock;
  history::events events = {};

  void add(history::event e) {
    e.ms = clock.now_ms();
    events.push_back(std::move(e));
  }
};

// The name of a message in the history. Retained wills all have the payload "offline", as in the
// recipe for presence, so theirs is in the Content Type.
std::string message_name(const received& r);

class device {
 public:
  struct profile {
    std::string id = {};
    mqtt::version version = mqtt::version::v5;
    uint32_t expiry_s = 0;  // for 3.1.1 only 0 and 0xFFFFFFFF
    uint16_t receive_max = 0;
    std::string will_topic = {};  // empty: it has none
    uint8_t will_qos = 1;
    bool will_retain = false;
    uint32_t will_delay_s = 0;
    std::vector<std::pair<std::string, uint8_t>> filters = {};  // that it always subscribes to
  };
  device(nodes& n, fakes::seeded_random& r, recorder& log, profile p)
      : nodes_(n),
        random_(r),
        log_(log),
        profile_(std::move(p)),
        unconfirmed_(profile_.filters.begin(), profile_.filters.end()) {}

  // A connection that is still open stays so, and tries to publish after the takeover.
  void connect(size_t node, bool clean_start = false);
  void close();
  void disconnect();
  void publish(const std::string& topic, uint8_t qos, bool retain = false);
  // Subscribes to the filter, or unsubscribes if it has.
  void toggle(const std::string& filter, uint8_t qos);
  // Moves some packets.
  void work();

  const profile& is() const { return profile_; }
  bool is_open() const { return current_ != nullptr; }
  bool is_online() const { return current_ && current_->accepted && !current_->leaving; }
  // How long it has waited for a response from its node.
  uint64_t waiting_ms() const;
  // Its latest CONNECT with Clean Start got no CONNACK, and may still take effect.
  bool is_in_doubt() const { return in_doubt_; }

 private:
  static constexpr size_t window = 8;

  struct link {
    std::string name = {};
    client* wire = nullptr;
    bool accepted = false, leaving = false, probed = false, has_skipped = false;
    uint64_t heard_ms = 0;
    std::deque<received> in = {};
    std::deque<std::function<void(client&)>> out = {};
    std::deque<history::event> requests = {};  // SUBSCRIBE and UNSUBSCRIBE
    std::string probe = {};                    // what it has published after its takeover
  };
  struct message {
    uint16_t packet_id = 0;
    std::string name = {}, topic = {};
    uint8_t qos = 0;
    bool retain = false, acknowledged = false;
  };

  void record(const link& l, history::event e);
  void send(link& l, const message& m, bool dup);
  void send_ack(link& l, mqtt::packet_type type, uint16_t packet_id);
  void request(const std::string& filter, std::optional<uint8_t> qos);
  bool work(link& l);
  void take(link& l, const received& r);
  void take_superseded(link& l, const received& r);
  void accepted(link& l, bool present);
  void acknowledged(link& l, const received& r);
  void delivered(link& l, const received& r);
  void end(link& l, history::action how);
  std::string new_name() { return profile_.id + ":" + std::to_string(++names_); }

  nodes& nodes_;
  fakes::seeded_random& random_;
  recorder& log_;
  const profile profile_;
  std::list<link> links_;
  link* current_ = nullptr;
  std::vector<client*> spare_;
  std::vector<message> unfinished_;  // in the order of their first transmission
  std::set<uint16_t> unreleased_;
  std::set<std::string> subscribed_;
  std::map<std::string, std::optional<uint8_t>> unconfirmed_;  // none: UNSUBSCRIBE
  uint32_t connections_ = 0, names_ = 0;
  bool in_doubt_ = false;
};

}  // namespace dunlin::sim
