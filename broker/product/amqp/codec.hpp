// Frames of AMQP 0-9-1 as bytes and as values. Pure.
//
// Used by protocol.cpp. Numbers are in network order. What a table has besides texts and numbers is
// skipped.
//
//   auto f = next_frame(bytes, frame_bytes_max);
//   reader in(std::get<frame>(f).payload);
//   if (in.number<uint32_t>() == method::basic_ack) tag = in.number<uint64_t>();
#pragma once

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace dunlin::amqp {

inline constexpr std::string_view protocol_header{"AMQP\0\0\x09\x01", 8};
inline constexpr size_t frame_overhead = 8;  // type, channel and size in front, the end mark behind

enum class frame_type : uint8_t { method = 1, header = 2, body = 3, heartbeat = 8 };

// The class in the upper half, the method in the lower one.
namespace method {
enum id : uint32_t {
  connection_start = 10 << 16 | 10,
  connection_start_ok = 10 << 16 | 11,
  connection_tune = 10 << 16 | 30,
  connection_tune_ok = 10 << 16 | 31,
  connection_open = 10 << 16 | 40,
  connection_open_ok = 10 << 16 | 41,
  connection_close = 10 << 16 | 50,
  connection_close_ok = 10 << 16 | 51,
  channel_open = 20 << 16 | 10,
  channel_open_ok = 20 << 16 | 11,
  channel_close = 20 << 16 | 40,
  channel_close_ok = 20 << 16 | 41,
  basic_qos = 60 << 16 | 10,
  basic_qos_ok = 60 << 16 | 11,
  basic_consume = 60 << 16 | 20,
  basic_consume_ok = 60 << 16 | 21,
  basic_cancel = 60 << 16 | 30,
  basic_cancel_ok = 60 << 16 | 31,
  basic_publish = 60 << 16 | 40,
  basic_deliver = 60 << 16 | 60,
  basic_ack = 60 << 16 | 80,
  basic_reject = 60 << 16 | 90,
  basic_nack = 60 << 16 | 120,
  confirm_select = 85 << 16 | 10,
  confirm_select_ok = 85 << 16 | 11,
};
}  // namespace method

// Why a connection or channel ends (reply codes of the specification).
namespace code {
enum id : uint16_t {
  success = 200,
  content_too_large = 311,
  connection_forced = 320,
  access_refused = 403,
  not_found = 404,
  frame_error = 501,
  syntax_error = 502,
  command_invalid = 503,
  channel_error = 504,
  unexpected_frame = 505,
  resource_error = 506,
  not_allowed = 530,
  not_implemented = 540,
};
}  // namespace code

struct frame {
  frame_type type;
  uint16_t channel;
  std::string_view payload;
  size_t size;  // of the whole frame
};
struct need_more {
  size_t bytes;  // of the whole frame, or 7 while that is not known
};
struct fault {
  uint16_t code;
  std::string_view why;
};
using frame_result = std::variant<need_more, frame, fault>;
frame_result next_frame(std::string_view bytes, uint32_t frame_bytes_max);

using table = std::vector<std::pair<std::string, std::string>>;

// The values of messages that the SDKs send or read.
struct properties {
  std::string content_type = {}, expiration = {}, message_id = {};
  table headers = {};
};

// Reads from the front. When bytes are missing it returns zeros from then on, and whole() is false.
class reader {
 public:
  explicit reader(std::string_view bytes) : left_(bytes) {}

  template <std::unsigned_integral T>
  T number() {
    T value = 0;
    for (const char c : take(sizeof(T))) value = static_cast<T>(value << 8 | uint8_t(c));
    return value;
  }
  std::string_view short_string() { return take(number<uint8_t>()); }
  std::string_view long_string() { return take(number<uint32_t>()); }
  table fields();
  properties message_properties();
  bool whole() const { return whole_; }

 private:
  std::string_view take(size_t n);
  bool value(std::string& text);  // false: neither a text nor a number

  std::string_view left_;
  bool whole_ = true;
};

// Appends one frame; the destructor completes it.
class writer {
 public:
  writer(std::string& out, frame_type type, uint16_t channel);
  writer(std::string& out, uint16_t channel, method::id m)
      : writer(out, frame_type::method, channel) {
    number<uint32_t>(m);
  }
  ~writer();
  writer(const writer&) = delete;
  writer& operator=(const writer&) = delete;

  template <std::unsigned_integral T>
  writer& number(T value) {
    for (size_t shift = 8 * sizeof(T); shift > 0; shift -= 8)
      out_ += static_cast<char>(value >> (shift - 8));
    return *this;
  }
  writer& short_string(std::string_view text);  // cut after 255 bytes
  writer& long_string(std::string_view text);
  writer& fields(const table& t);  // as texts
  writer& message_properties(const properties& p);
  writer& bytes(std::string_view b) {
    out_ += b;
    return *this;
  }

 private:
  void set_size(size_t at);  // of what stands behind these four bytes

  std::string& out_;
  const size_t begin_;
};

}  // namespace dunlin::amqp
