// The first inputs of amqp_fuzz: what the official server-sdk sends, whole and in parts.
#pragma once

#include <set>
#include <string>

#include "broker/product/amqp/codec.hpp"

namespace dunlin::fuzz {

inline std::string amqp_login() {
  using namespace amqp;
  std::string b(protocol_header);
  writer(b, 0, method::connection_start_ok)
      .fields({{"signKey", "17"}})
      .short_string("PLAIN")
      .long_string(std::string_view("\0u\0p", 4))
      .short_string("en_US");
  writer(b, 0, method::connection_tune_ok)
      .number<uint16_t>(16)
      .number<uint32_t>(131'072)
      .number<uint16_t>(30);
  writer(b, 0, method::connection_open).short_string("MQTT").short_string("").number<uint8_t>(0);
  writer(b, 1, method::channel_open).short_string("");
  return b;
}

inline std::set<std::string> amqp_streams() {
  using namespace amqp;
  std::string send;
  writer(send, 1, method::confirm_select).number<uint8_t>(0);
  writer(send, 1, method::basic_publish)
      .number<uint16_t>(0)
      .short_string("t/x")
      .short_string("t/x")
      .number<uint8_t>(1);
  writer(send, frame_type::header, 1)
      .number<uint32_t>(60 << 16)
      .number<uint64_t>(3)
      .message_properties({"text", "60", "ID", {{"mqtt5UserProperty", "[]"}}});
  writer(send, frame_type::body, 1).bytes("ab");
  writer(send, frame_type::body, 1).bytes("c");
  std::string receive;
  writer(receive, 1, method::basic_qos).number<uint32_t>(0).number<uint16_t>(9).number<uint8_t>(0);
  writer(receive, 1, method::basic_consume)
      .number<uint16_t>(0)
      .short_string("STATUS")
      .short_string("")
      .number<uint8_t>(0)
      .fields({{"GROUP_ID", "GID"}});
  writer(receive, 1, method::basic_ack).number<uint64_t>(5).number<uint8_t>(1);
  writer(receive, 1, method::basic_nack).number<uint64_t>(6).number<uint8_t>(0);
  writer(receive, 1, method::basic_cancel).short_string("ctag-1").number<uint8_t>(0);
  std::string end;
  writer(end, frame_type::heartbeat, 0);
  writer(end, 1, method::channel_close).number<uint16_t>(200).short_string("").number<uint32_t>(0);
  writer(end, 0, method::connection_close)
      .number<uint16_t>(200)
      .short_string("")
      .number<uint32_t>(0);
  return {amqp_login(), amqp_login() + send, amqp_login() + receive, amqp_login() + end};
}

}  // namespace dunlin::fuzz
