#include "broker/product/amqp/codec.hpp"

#include <gtest/gtest.h>

namespace dunlin::amqp {
namespace {

constexpr uint32_t most = 4096;

TEST(AmqpCodec, FrameComesBackWholeAndEveryPrefixNeedsMore) {
  std::string bytes;
  writer(bytes, 3, method::basic_ack).number<uint64_t>(7).number<uint8_t>(0);
  for (size_t n = 0; n < bytes.size(); ++n) {
    const auto part = next_frame(std::string_view(bytes).substr(0, n), most);
    ASSERT_TRUE(std::holds_alternative<need_more>(part)) << n;
    EXPECT_EQ(std::get<need_more>(part).bytes, n < 7 ? 7 : bytes.size());
  }
  const std::string longer = bytes + "more";
  const auto whole = next_frame(longer, most);
  const frame& f = std::get<frame>(whole);
  EXPECT_EQ(f.channel, 3);
  EXPECT_EQ(f.size, bytes.size());
  reader in(f.payload);
  EXPECT_EQ(in.number<uint32_t>(), method::basic_ack);
  EXPECT_EQ(in.number<uint64_t>(), 7u);
  EXPECT_EQ(in.number<uint8_t>(), 0);
  EXPECT_TRUE(in.whole());
  in.number<uint8_t>();
  EXPECT_FALSE(in.whole());
}

TEST(AmqpCodec, WrongFramesAreTold) {
  std::string bytes;
  writer(bytes, frame_type::heartbeat, 0);
  bytes.back() = 'x';
  EXPECT_EQ(std::get<fault>(next_frame(bytes, most)).code, code::frame_error);
  EXPECT_EQ(std::get<fault>(next_frame("GET / HTTP/1.1", most)).code, code::frame_error);
  const std::string huge("\x01\0\0\x7F\xFF\xFF\xFF", 7);
  EXPECT_EQ(std::get<fault>(next_frame(huge, most)).code, code::frame_error);
}

TEST(AmqpCodec, PropertiesComeBack) {
  const properties p{
      "text/plain", "60", "ID", {{"clientId", "GID@@@1"}, {"bornTime", "17"}, {"empty", ""}}};
  std::string bytes;
  writer(bytes, frame_type::header, 1).message_properties(p);
  const auto f = next_frame(bytes, most);
  reader in(std::get<frame>(f).payload);
  const auto back = in.message_properties();
  EXPECT_TRUE(in.whole());
  EXPECT_EQ(back.content_type, p.content_type);
  EXPECT_EQ(back.expiration, p.expiration);
  EXPECT_EQ(back.message_id, p.message_id);
  EXPECT_EQ(back.headers, p.headers);
}

// What the SDK sends with each message: a number, and with a stranger's table around it.
TEST(AmqpCodec, TablesKeepTextsAndNumbersAndSkipTheRest) {
  std::string t;
  const auto field = [&t](std::string_view name, std::string_view value) {
    t += static_cast<char>(name.size());
    t.append(name).append(value);
  };
  using namespace std::string_view_literals;
  field("seqId", "l\0\0\0\0\0\0\1\2"sv);
  field("nested", "F\0\0\0\5\1aS\0\0"sv);
  field("array", "A\0\0\0\2t\1"sv);
  field("double", "d\0\0\0\0\0\0\0\0"sv);
  field("nothing", "V"sv);
  field("minus", "I\xFF\xFF\xFF\xFE"sv);
  field("yes", "t\1"sv);
  field("text", "S\0\0\0\2ok"sv);
  std::string bytes;
  writer(bytes, frame_type::method, 0).long_string(t);
  const auto f = next_frame(bytes, most);
  reader in(std::get<frame>(f).payload);
  EXPECT_EQ(in.fields(), (table{{"seqId", "258"}, {"minus", "-2"}, {"yes", "1"}, {"text", "ok"}}));
  EXPECT_TRUE(in.whole());
  // Cut anywhere, a table is damaged or shorter.
  for (size_t n = 0; n < t.size(); ++n) {
    std::string cut;
    writer(cut, frame_type::method, 0).long_string(t.substr(0, n));
    const auto g = next_frame(cut, most);
    reader part(std::get<frame>(g).payload);
    EXPECT_TRUE(part.fields().size() < 4 || !part.whole()) << n;
  }
}

}  // namespace
}  // namespace dunlin::amqp
