// An MQTT 5 client that records its packets in a history, and acknowledges only when it is told to.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/mqtt/packet.hpp"
#include "tests/unsettled/generator.hpp"

namespace dunlin::unsettled {

class participant {
 public:
  participant(std::string id, deployment& d, history::events& log)
      : id_(std::move(id)), deployment_(d), log_(log) {}

  // -- packets, which leave together in flush(). `e` has the fields of their event. --
  void connect(size_t node, history::event e);
  void subscribe(const std::string& filter, uint32_t qos);
  void unsubscribe(const std::string& filter);
  void publish(history::event e);
  // Sends one of the acknowledgements that it owes.
  void acknowledge(size_t index);
  void flush();
  // With DISCONNECT or without. It reads on until the broker closes the connection.
  void leave(bool with_disconnect);

  void receive();
  size_t owed() const { return owed_.size(); }
  bool is_offline() const { return !transport_; }
  bool is_ready() const { return is_ready_; }
  bool awaits_responses() const { return !requests_.empty(); }

 private:
  void record(history::action what, history::event e = {});
  void send(const mqtt::packet& p);
  uint16_t await(history::action what, history::event e);
  void answered(history::action what, uint16_t packet_id, mqtt::reason code);
  void handle(const mqtt::packet& p);
  void on_publish(const mqtt::publish& p);
  void on_ack(const mqtt::ack& a);

  const std::string id_;
  deployment& deployment_;
  history::events& log_;
  std::unique_ptr<transport> transport_;
  std::string in_, out_;
  std::map<uint16_t, history::event> requests_;  // without a response
  std::vector<mqtt::ack> owed_;
  std::vector<std::string> groups_;  // a subscription identifier is an index plus 1
  uint32_t connections_ = 0;
  // Never reused, so an unfinished exchange of a former connection needs no retransmission.
  uint16_t last_packet_id_ = 0;
  bool is_ready_ = false;
};

}  // namespace dunlin::unsettled
