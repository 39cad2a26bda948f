// A client that behaves like a device's library. It gives up on a CONNACK, a PUBACK or a PINGRESP,
// connects again after a fixed pause, and retransmits. By default, it has a persistent session and
// a will.
//
//   impatient_client d(cluster, 0, "d1", {.topic = "up/d1"});
//   d.produce(5);  cluster.advance(10);  d.step();
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "tests/sim/nodes.hpp"

namespace dunlin::sim {

class impatient_client {
 public:
  static constexpr uint64_t timeout_ms = 3000, pause_ms = 500;
  enum class on_timeout : uint8_t {
    reconnect,
    reconnect_with_new_id,
    repeat,  // the message, on the same connection
    wait,
  };
  struct habits {
    std::string topic = {};   // it publishes "ID NUMBER" there
    std::string filter = {};  // empty: none
    size_t window = 20;
    size_t takes_per_s = 0;  // of the messages that it receives; 0: all at once
    bool repeats = false;    // it also retransmits each second on the same connection
    bool clean = false;
    bool forwards = false;  // it acknowledges a message after it has published one of its own
    uint8_t qos = 1;        // of its messages and its subscription
    std::optional<uint16_t> receive_max = {};
    size_t padding = 0;  // bytes at the end of each payload
    mqtt::version version = mqtt::version::v5;
    on_timeout then = on_timeout::reconnect;
    bool disconnects = false;  // it sends DISCONNECT before it closes
    bool abandons = false;     // it does not retransmit on the next connection
    bool skips_refused = false;
    bool closes_at_once = false;  // after it has published
    bool retains = false, has_will = true;
    uint64_t latency_ms = 0;  // of the packets that it receives
  };

  impatient_client(nodes& n, size_t node, std::string id, habits h)
      : nodes_(n),
        node_(node),
        client_(n.make_client(std::move(id), h.version)),
        habits_(std::move(h)) {
    client_.auto_ack = false;
  }

  void produce(uint64_t count) { produced += count; }
  // It publishes a message, and acknowledges the last one received only after that.
  void forward_last() { untaken_.back().own_first = ++produced; }
  void leave(uint64_t for_ms) {
    if (client_.open() && habits_.disconnects) client_.disconnect();
    if (client_.open()) client_.lose();
    state_ = state::away;
    due_ms_ = nodes_.now_ms() + for_ms;
    untaken_.clear();
    arriving_.clear();
    if (habits_.clean) unreleased_.clear(), uncompleted_.clear();
    if (habits_.abandons) given_up += std::exchange(open_, {}).size();
  }
  void set_rate(size_t takes_per_s) { habits_.takes_per_s = takes_per_s; }
  void move_to(size_t node) { node_ = node; }  // with its next connection
  // After each step of the clock.
  void step() {
    const uint64_t now_ms = nodes_.now_ms();
    receive(now_ms);
    if (const uint64_t ms = wait_ms(); ms > longest_wait_ms) longest_wait_ms = ms;
    if (state_ == state::away) return now_ms >= due_ms_ ? connect() : void();
    if (due_ms_ != never) {
      uint64_t& longest_ms = is_up() ? longest_ping_ms : longest_connect_ms;
      longest_ms = std::max(longest_ms, now_ms + timeout_ms - due_ms_);
    }
    const bool lacks_puback = is_up() && !open_.empty() && now_ms >= open_[0].sent_ms + timeout_ms;
    const bool is_patient = habits_.then == on_timeout::repeat || habits_.then == on_timeout::wait;
    if (lacks_puback && habits_.then == on_timeout::repeat) repeat_overdue(now_ms);
    if (!client_.open() || (!is_patient && (now_ms >= due_ms_ || lacks_puback))) {
      ++(is_up() ? lost_connections : failed_connects);
      if (!client_.open()) ++closed_by_node;
      return leave(pause_ms);
    }
    if (is_up()) work(now_ms);
  }

  const std::string& id() const { return client_.id(); }
  const std::string& will() const { return will_; }  // the payload, of the latest connection
  size_t node() const { return node_; }
  bool is_up() const { return state_ == state::connected; }
  bool is_done() const { return is_up() && settled() == produced; }
  uint64_t settled() const { return acknowledged + given_up; }
  // Of its oldest unacknowledged message.
  uint64_t wait_ms() const { return open_.empty() ? 0 : nodes_.now_ms() - open_[0].first_ms; }

  std::function<void(const received&)> on_message = [](const received&) {};
  // With QoS 0 or closes_at_once, a message counts as acknowledged when it is sent.
  std::function<void(uint64_t number)> on_acknowledged = [](uint64_t) {};
  uint64_t produced = 0, acknowledged = 0, given_up = 0, acknowledged_out_of_order = 0;
  uint64_t longest_wait_ms = 0, longest_ping_ms = 0, longest_connect_ms = 0;
  uint64_t lost_connections = 0, failed_connects = 0, closed_by_node = 0;
  bool is_paused = false;  // it acknowledges nothing

 private:
  enum class state : uint8_t { away, connecting, connected };
  struct message {
    uint64_t number, first_ms, sent_ms;
    uint16_t packet_id() const { return static_cast<uint16_t>(number % 65'535 + 1); }
  };
  struct delivery {
    uint16_t packet_id;
    uint8_t qos;
    uint64_t own_first;  // how many of its own messages have to be acknowledged first
  };
  static constexpr uint64_t never = ~uint64_t{0};

  static mqtt::packet_type response(uint8_t qos) {
    return qos == 2 ? mqtt::packet_type::pubrec : mqtt::packet_type::puback;
  }
  void connect() {
    will_ = id() + '#' + std::to_string(++connections_);
    mqtt::will_message will;
    will.topic = "wills";
    will.payload = will_;
    connect_options o{.clean = habits_.clean, .receive_max = habits_.receive_max};
    if (habits_.version == mqtt::version::v5) o.expiry_s = habits_.clean ? 0 : 3600;
    if (habits_.has_will) o.will = will;
    const std::string new_id = id() + '-' + std::to_string(connections_);
    if (habits_.then == on_timeout::reconnect_with_new_id) o.client_id = new_id;
    nodes_.begin_connect(node_, client_, o);
    state_ = state::connecting;
    due_ms_ = nodes_.now_ms() + timeout_ms;
  }
  void send(const message& m, bool dup) {
    const std::string payload =
        id() + ' ' + std::to_string(m.number) + std::string(habits_.padding, ' ');
    mqtt::publish p{.topic = habits_.topic, .payload = payload};
    p.qos = habits_.qos;
    p.dup = dup;
    p.retain = habits_.retains;
    if (p.qos > 0) p.packet_id = m.packet_id();
    client_.send_publish(p);
  }
  void repeat_overdue(uint64_t now_ms) {
    for (message& m : open_) {
      if (now_ms < m.sent_ms + timeout_ms) continue;
      m.sent_ms = now_ms;
      send(m, true);
    }
  }
  void acknowledge(uint64_t number) {
    ++acknowledged;
    on_acknowledged(number);
  }
  void receive(uint64_t now_ms) {
    for (received& r : client_.take_packets()) {
      if (state_ == state::away) continue;
      if (habits_.latency_ms == 0)
        on(r);
      else
        arriving_.emplace_back(now_ms + habits_.latency_ms, std::move(r));
    }
    for (; !arriving_.empty() && arriving_[0].first <= now_ms; arriving_.pop_front())
      on(arriving_[0].second);
  }
  void on_publish(const received& r) {
    if (r.qos > 0) untaken_.push_back({r.id, r.qos, 0});
    if (r.qos == 0) read_bytes_ = r.size;
    if (r.qos == 2 && !unreleased_.insert(r.id).second) return;  // [MQTT-4.3.3-10]
    if (r.qos > 0 && habits_.forwards) forward_last();
    on_message(r);
  }
  void on_response(const received& r) {
    if (open_.empty()) return;
    if (r.id != open_[0].packet_id()) {
      const size_t later = (r.id + 65'535 - open_[0].packet_id()) % 65'535;
      if (later < open_.size()) ++acknowledged_out_of_order;
      return;
    }
    if (is_error(r.code))
      ++given_up;
    else
      acknowledge(open_[0].number);
    open_.pop_front();
  }
  void on(const received& r) {
    using mqtt::packet_type;
    if (r.type == packet_type::pingresp) due_ms_ = never;
    if (r.type == packet_type::publish) on_publish(r);
    if (r.type == packet_type::pubcomp) uncompleted_.erase(r.id);
    if (r.type == response(habits_.qos) && (!is_error(r.code) || habits_.skips_refused))
      on_response(r);
    if (is_error(r.code)) return;
    if (r.type == packet_type::pubrel) {
      unreleased_.erase(r.id);
      client_.ack(packet_type::pubcomp, r.id);
    }
    if (r.type == packet_type::pubrec) {
      uncompleted_.insert(r.id);
      client_.ack(packet_type::pubrel, r.id);
    }
    if (r.type != packet_type::connack) return;
    state_ = state::connected;
    due_ms_ = never;
    worked_ms_ = nodes_.now_ms();
    if (!habits_.filter.empty()) client_.subscribe(habits_.filter, habits_.qos);
    for (const uint16_t id : uncompleted_) client_.ack(packet_type::pubrel, id);
    for (message& m : open_) {
      m.sent_ms = nodes_.now_ms();
      send(m, true);
    }
  }
  void work(uint64_t now_ms) {
    const uint64_t before_ms = std::exchange(worked_ms_, now_ms), rate = habits_.takes_per_s;
    uint64_t n = rate ? now_ms * rate / 1000 - before_ms * rate / 1000 : never;
    // With QoS 0, it can only read its socket slowly.
    if (rate && read_bytes_ && habits_.qos == 0) client_.connection().unblock(n * read_bytes_);
    for (; n > 0 && !is_paused && !untaken_.empty() && untaken_[0].own_first <= settled();
         --n, untaken_.pop_front())
      client_.ack(response(untaken_[0].qos), untaken_[0].packet_id);
    if (now_ms / 1000 != before_ms / 1000) {
      if (habits_.repeats)
        for (const message& m : open_)
          if (now_ms >= m.sent_ms + 1000) send(m, true);
      if (due_ms_ == never) client_.ping();
      due_ms_ = std::min(due_ms_, now_ms + timeout_ms);
    }
    publish_produced(now_ms);
  }
  void publish_produced(uint64_t now_ms) {
    while (open_.size() < habits_.window && settled() + open_.size() < produced)
      send(open_.emplace_back(message{settled() + open_.size(), now_ms, now_ms}), false);
    if (open_.empty() || (habits_.qos > 0 && !habits_.closes_at_once)) return;
    for (const message& m : std::exchange(open_, {})) acknowledge(m.number);
    if (habits_.closes_at_once) leave(pause_ms);
  }

  nodes& nodes_;
  size_t node_;
  client& client_;
  habits habits_;
  state state_ = state::away;
  uint64_t due_ms_ = 0;  // of the next attempt, the CONNACK or the PINGRESP
  uint64_t worked_ms_ = 0, connections_ = 0;
  std::string will_;
  uint64_t read_bytes_ = 0;  // of the last QoS 0 message
  std::deque<message> open_;
  std::deque<std::pair<uint64_t, received>> arriving_;  // with the time of arrival
  std::set<uint16_t> unreleased_, uncompleted_;         // QoS 2 exchanges: incoming, outgoing
  std::deque<delivery> untaken_;
};

}  // namespace dunlin::sim
