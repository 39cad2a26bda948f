// The server's side of one AMQP 0-9-1 connection, as the official server-sdk of "Message Queue for
// MQTT" speaks it: bytes go in, answers and events come out. Pure: it knows no socket, no queue and
// no time.
//
// Used by backend_connection.cpp, which carries out the events and answers them.
//
//   protocol p({.body_bytes_max = 1 << 20});
//   size_t used = p.consume(bytes, out, events);
//   for (event& e : events) std::visit(carry_out, e);    // p.logged_in(out), p.confirm(...)
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/product/amqp/codec.hpp"

namespace dunlin::amqp {

namespace event {
struct log_in {  // answered by logged_in(), or by close()
  std::string user, password, sign_key;
  bool custom = false;  // with a user of the configuration instead of a key
};
struct publish {  // answered by confirm()
  uint16_t channel;
  uint64_t number;  // 0: the client wants no answer
  std::string topic;
  properties props;
  std::string body;
  uint64_t opening = 0;  // of its channel: see protocol::is_open()
};
struct consume {  // answered by consuming() or close_channel()
  uint16_t channel;
  std::string tag, queue, group;
  bool no_ack = false;  // the client acknowledges nothing
  uint64_t opening = 0;
};
struct qos {  // limits the unacknowledged deliveries of a channel; 0: no limit
  uint16_t channel;
  uint32_t prefetch_bytes;
  uint16_t prefetch_count;
};
struct cancel {
  uint16_t channel;
  std::string tag;
};
struct settle {  // the client has dealt with a delivery
  uint16_t channel;
  uint64_t number;
  bool multiple;  // and with all before it
  bool accepted;
};
struct end_channel {
  uint16_t channel;
};
struct end {};  // the connection is over when the output is sent
}  // namespace event
using any_event = std::variant<event::log_in, event::publish, event::consume, event::cancel,
                               event::qos, event::settle, event::end_channel, event::end>;

class protocol {
 public:
  static constexpr uint32_t frame_bytes_max = 131'072;
  static constexpr uint16_t channels_max = 16;
  static constexpr uint16_t heartbeat_s = 30;

  explicit protocol(size_t body_bytes_max) : body_bytes_max_(body_bytes_max) {}

  // Takes whole frames from the front and returns how many bytes they were.
  size_t consume(std::string_view bytes, std::string& out, std::vector<any_event>& events);

  void logged_in(std::string& out);
  // A client may close a channel and open another with the same number at once. `opening` tells
  // them apart, so that the new one gets no response that was meant for the old one.
  bool is_open(uint16_t channel, uint64_t opening) const;
  void confirm(std::string& out, const event::publish& p, bool taken) const;
  void consuming(std::string& out, uint16_t channel, std::string_view tag) const;
  void deliver(std::string& out, uint16_t channel, std::string_view tag, uint64_t number,
               const properties& p, std::string_view body) const;
  void close_channel(std::string& out, uint16_t channel, fault why);
  void close(std::string& out, fault why);
  static void heartbeat(std::string& out);

  bool open() const { return now_ == state::open; }
  uint16_t heartbeat() const { return agreed_heartbeat_s_; }  // 0: none

 private:
  enum class state : uint8_t { greeting, login, checking, tuning, opening, open, closing };
  struct channel {
    uint64_t opening = 0;
    uint64_t published = 0;  // since confirm.select
    bool confirms = false;
    bool closing = false;  // until channel.close-ok
    // Of the message that is on its way.
    enum class part : uint8_t { none, header, body } expects = part::none;
    uint64_t body_bytes = 0;
    event::publish message = {};
  };
  using events = std::vector<any_event>;

  void take(const frame& f, std::string& out, events& to);
  void before_open(uint32_t m, reader& in, std::string& out, events& to);
  void log_in(reader& in, std::string& out, events& to);
  void on_method(uint16_t number, uint32_t m, reader& in, std::string& out, events& to);
  void on_channel_method(uint16_t number, channel& c, uint32_t m, reader& in, std::string& out,
                         events& to);
  void on_consume(uint16_t number, reader& in, events& to);
  void on_content(const frame& f, std::string& out, events& to);
  void fail(std::string& out, events& to, fault why);

  const size_t body_bytes_max_;
  state now_ = state::greeting;
  uint16_t agreed_heartbeat_s_ = heartbeat_s;
  uint32_t agreed_frame_bytes_ = frame_bytes_max;
  uint64_t tags_ = 0;  // that the server has named
  uint64_t openings_ = 0;
  std::map<uint16_t, channel> channels_;
};

}  // namespace dunlin::amqp
