#include "broker/product/amqp/protocol.hpp"

#include <gtest/gtest.h>

namespace dunlin::amqp {
namespace {

using list = std::vector<std::string>;

// An event as one line.
std::string text(const any_event& e) {
  if (auto* x = std::get_if<event::log_in>(&e))
    return "login " + x->user + " " + x->password + " " + x->sign_key;
  if (auto* x = std::get_if<event::publish>(&e))
    return "publish " + std::to_string(x->number) + " " + x->topic + "=" + x->body;
  if (auto* x = std::get_if<event::consume>(&e))
    return "consume " + x->tag + " " + x->queue + " " + x->group;
  if (auto* x = std::get_if<event::settle>(&e))
    return (x->accepted ? "ack " : "nack ") + std::to_string(x->number) +
           (x->multiple ? " and before" : "");
  if (auto* x = std::get_if<event::cancel>(&e)) return "cancel " + x->tag;
  return std::holds_alternative<event::end>(e) ? "end" : "end of channel";
}

// A client whose bytes arrive as the test wants.
class AmqpProtocol : public ::testing::Test {
 protected:
  void send(std::string_view bytes, size_t piece = ~size_t{0}) {
    while (!bytes.empty()) {
      waiting_ += bytes.substr(0, piece);
      bytes.remove_prefix(std::min(piece, bytes.size()));
      for (bool again = true; again;) {
        events_.clear();
        waiting_.erase(0, p_.consume(waiting_, out_, events_));
        for (const auto& e : events_) seen_.push_back(text(e));
        // What stands behind a login waits for its answer.
        again = !events_.empty() && std::holds_alternative<event::log_in>(events_.back());
        if (again) p_.logged_in(out_);
      }
    }
  }
  // As the official SDK begins.
  static std::string login() {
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
  static std::string publish(std::string_view topic, std::string_view body, uint64_t size) {
    std::string b;
    writer(b, 1, method::basic_publish)
        .number<uint16_t>(0)
        .short_string(topic)
        .short_string(topic)
        .number<uint8_t>(1);
    writer(b, frame_type::header, 1)
        .number<uint32_t>(60 << 16)
        .number(size)
        .message_properties({.message_id = "ID"});
    for (; !body.empty(); body.remove_prefix(std::min<size_t>(3, body.size())))
      writer(b, frame_type::body, 1).bytes(body.substr(0, 3));
    return b;
  }
  // The methods of the server's answers.
  std::vector<uint32_t> answers() {
    std::vector<uint32_t> all;
    std::string_view left = out_;
    while (!left.empty()) {
      const auto next = next_frame(left, protocol::frame_bytes_max);
      const auto& f = std::get<frame>(next);
      if (f.type == frame_type::method) all.push_back(reader(f.payload).number<uint32_t>());
      left.remove_prefix(f.size);
    }
    out_.clear();
    return all;
  }

  protocol p_{1000};
  std::string out_, waiting_;
  std::vector<any_event> events_;
  list seen_;
};

TEST_F(AmqpProtocol, ServesTheSdkWhereverItsBytesAreCut) {
  std::string all = login();
  writer(all, 1, method::confirm_select).number<uint8_t>(0);
  all += publish("home/x", "0123456789", 10);
  all += publish("home/y", "", 0);
  writer(all, 1, method::basic_consume)
      .number<uint16_t>(0)
      .short_string("STATUS")
      .short_string("")
      .number<uint8_t>(0)
      .fields({{"GROUP_ID", "GID"}});
  writer(all, 1, method::basic_ack).number<uint64_t>(5).number<uint8_t>(1);
  writer(all, 1, method::basic_nack).number<uint64_t>(6).number<uint8_t>(0);
  writer(all, frame_type::heartbeat, 0);
  writer(all, 1, method::channel_close).number<uint16_t>(200).short_string("").number<uint32_t>(0);
  writer(all, 0, method::connection_close)
      .number<uint16_t>(200)
      .short_string("")
      .number<uint32_t>(0);
  const list expected{"login u p 17",      "publish 1 home/x=0123456789",
                      "publish 2 home/y=", "consume ctag-1 STATUS GID",
                      "ack 5 and before",  "nack 6",
                      "end of channel",    "end"};
  for (size_t piece = 1; piece <= all.size(); ++piece) {
    p_.~protocol();
    new (&p_) protocol(1000);
    seen_.clear();
    waiting_.clear();
    send(all, piece);
    ASSERT_EQ(seen_, expected) << piece;
    EXPECT_EQ(answers(), (std::vector<uint32_t>{method::connection_start, method::connection_tune,
                                                method::connection_open_ok, method::channel_open_ok,
                                                method::confirm_select_ok, method::channel_close_ok,
                                                method::connection_close_ok}));
  }
}

TEST_F(AmqpProtocol, WhatItDoesNotServeEndsTheConnectionWithItsCode) {
  std::string get;
  writer(get, 1, static_cast<method::id>(60 << 16 | 70)).number<uint16_t>(0);
  std::string early;
  writer(early, 0, method::connection_open).short_string("MQTT");
  std::string closed;
  writer(closed, 9, method::basic_ack).number<uint64_t>(1).number<uint8_t>(0);
  std::string short_one;
  writer(short_one, 1, method::basic_ack).number<uint16_t>(1);
  std::string body;
  writer(body, frame_type::body, 1).bytes("x");
  for (const auto& [bytes, code] :
       {std::pair{login() + get, code::not_implemented},
        std::pair{std::string(protocol_header) + early, code::command_invalid},
        std::pair{login() + closed, code::channel_error},
        std::pair{login() + short_one, code::syntax_error},
        std::pair{login() + body, code::unexpected_frame}}) {
    protocol p(1000);
    std::string out;
    std::vector<any_event> events;
    size_t used = p.consume(bytes, out, events);
    if (!events.empty() && std::holds_alternative<event::log_in>(events[0])) {
      p.logged_in(out);
      events.clear();
      p.consume(std::string_view(bytes).substr(used), out, events);
    }
    ASSERT_FALSE(events.empty());
    EXPECT_EQ(text(events.back()), "end");
    const size_t at = out.rfind(std::string("\0\x0A\0\x32", 4));
    ASSERT_NE(at, std::string::npos);
    EXPECT_EQ(reader(std::string_view(out).substr(at + 4)).number<uint16_t>(), code);
  }
}

TEST_F(AmqpProtocol, AnotherProtocolGetsThisOnesHeader) {
  send("GET / HTTP/1.1\r\n");
  EXPECT_EQ(out_, protocol_header);
  EXPECT_EQ(seen_, list{"end"});
}

TEST_F(AmqpProtocol, AMessageThatIsTooLargeEndsItsChannelOnly) {
  send(login());
  seen_.clear();
  send(publish("home/x", "0123", 1001));
  EXPECT_EQ(seen_, list{"end of channel"});
  std::string more;
  writer(more, 1, method::channel_close_ok);
  writer(more, 1, method::channel_open).short_string("");
  send(more + publish("home/x", "1", 1));
  EXPECT_EQ(seen_.back(), "publish 0 home/x=1");
  EXPECT_EQ(answers().back(), method::channel_open_ok);
}

TEST_F(AmqpProtocol, DeliversInFramesOfTheAgreedSize) {
  send(login());
  out_.clear();
  const std::string body(300'000, 'x');
  p_.deliver(out_, 1, "tag", 7, {.message_id = "ID", .headers = {{"clientId", "c"}}}, body);
  std::string back;
  size_t frames = 0;
  for (std::string_view left = out_; !left.empty(); ++frames) {
    const auto next = next_frame(left, protocol::frame_bytes_max);
    const auto& f = std::get<frame>(next);
    if (f.type == frame_type::body) back += f.payload;
    left.remove_prefix(f.size);
  }
  EXPECT_EQ(back, body);
  EXPECT_EQ(frames, 2u + 3u);
}

}  // namespace
}  // namespace dunlin::amqp
