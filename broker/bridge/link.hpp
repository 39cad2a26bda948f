// The MQTT client under both directions of a bridge: logs in with MQTT 5 or else 3.1.1, keeps the
// connection alive, and hands the other packets to its owner.
//
//   link l(settings, "site7-up-n1", false);
//   if (!l.connect(stopping)) return l.error();
//   l.send(publish);
//   if (!l.receive(on_frame) || !l.flush(true)) std::cout << l.error().error;
#pragma once

#include <poll.h>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "broker/bridge/stream.hpp"
#include "broker/mqtt/decode.hpp"
#include "broker/mqtt/encode.hpp"

namespace dunlin::bridge {

class link {
 public:
  using clock = std::chrono::steady_clock;
  static constexpr uint32_t packet_bytes_max = 268'435'460;  // the most that MQTT allows

  // What the remote broker has said in its CONNACK.
  struct remote_limits {
    uint16_t receive_maximum = UINT16_MAX;
    uint32_t packet_bytes = packet_bytes_max;
    uint8_t qos = 1;
    bool retain = true;
    std::optional<uint32_t> session_expiry_s = {};
  };

  // `persistent`: the remote broker keeps the session.
  link(settings s, std::string client_id, bool persistent);

  // Blocks until the CONNACK has come. On failure returns false and sets error().
  bool connect(const std::atomic<bool>& cancel);
  void disconnect();
  bool connected() const { return stream_.socket() >= 0; }
  mqtt::version version() const { return version_; }
  // What the logins since the last call say of the remote session. One without a response may have
  // begun a new session, which the next one then finds present.
  enum class session : uint8_t { present, uncertain, absent };
  session take_session() { return std::exchange(session_, session::present); }
  const settings& configured() const { return settings_; }
  const remote_limits& limits() const { return limits_; }

  template <class Packet>
  void send(const Packet& p) {
    mqtt::encode(p, version_, stream_.output());
  }
  std::string& output() { return stream_.output(); }
  size_t unsent() const { return stream_.unsent(); }

  // These two close the connection and return false when it has failed. So may `on_frame`.
  bool receive(const std::function<void(const mqtt::frame&)>& on_frame);
  // `expecting`: the remote broker owes a response. `reading`: false while the owner does not call
  // receive(), which suspends the timeouts.
  bool flush(bool expecting, bool reading = true);
  // What to wait for before the next receive().
  pollfd watched(bool reading) const;
  void await_bytes(size_t count) { stream_.await_bytes(count); }
  bool has_more_input() const { return more_input_; }

  // Closes the connection and sets error().
  bool fail(rules::outcome what, const std::string& text, int code = 0);
  const rules::queue_result& error() const { return error_; }
  // "MQTT connector "cloud" at host:port: " and the text.
  std::string describe(const std::string& text) const;

 private:
  enum class login : uint8_t { accepted, failed, other_version };
  login log_in(const std::atomic<bool>& cancel);
  login on_connack(const mqtt::frame& f);

  const settings settings_;
  const std::string client_id_;
  const bool persistent_;
  stream stream_;
  std::string input_;
  mqtt::version version_ = mqtt::version::v5;
  remote_limits limits_;
  session session_ = session::present;
  rules::queue_result error_;
  std::chrono::seconds keep_alive_{0};
  clock::time_point progress_, pinged_;
  bool ping_open_ = false, expected_ = false, blocked_ = false, more_input_ = false;
};

// "0x87 not_authorized"
std::string reason_text(mqtt::reason code);

}  // namespace dunlin::bridge
