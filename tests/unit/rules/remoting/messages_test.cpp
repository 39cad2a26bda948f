#include "rules/remoting/messages.hpp"

#include <gtest/gtest.h>

#include "rules/remoting/big_endian.hpp"

namespace dunlin::rules::remoting {
namespace {

// As a broker returns it: offset 7 of queue 3, born at 1000 and stored at 2000.
std::string stored(const std::string& properties, uint32_t flags = 0, bool long_topic = false) {
  std::string out(4, '\0');
  for (const uint32_t word :
       {long_topic ? 0xDAA320ABu : 0xDAA320A7u, 0u, 3u, 0u, 0u, 7u, 0u, 0u, flags})
    put_big<uint32_t>(out, word);
  put_big<uint64_t>(out, 1000);
  out.append((flags & 0x10) != 0 ? 20 : 8, 'h');
  put_big<uint64_t>(out, 2000);
  out.append((flags & 0x20) != 0 ? 20 : 8, 'h').append(12, '\0');
  put_big<uint32_t>(out, 4);
  out += "body";
  long_topic ? put_big<uint16_t>(out, 1) : put_big<uint8_t>(out, 1);
  out += 't';
  put_big<uint16_t>(out, properties.size());
  out += properties;
  set_big<uint32_t>(out, 0, out.size());
  return out;
}

TEST(Messages, WhatIsSentIsReadBackWithoutRocketmqsOwnProperties) {
  const queue_message m{"body", "tag", {"k1", "k2"}, {{"topic", "a/b"}}, "device", "id-1", 1234, {},
                        0,      {}};
  const queue_message* one[] = {&m};
  frame request = send_request({"g", "t", "broker-a", 3}, one, 9999);
  EXPECT_EQ(request.code, request_code::send);
  const auto all = parse_pulled(stored(request.fields["i"] + "CLUSTER\x01main"));
  ASSERT_TRUE(all && all->size() == 1);
  const queue_message got = unpack(all->front());
  EXPECT_EQ(
      std::tie(got.body, got.tag, got.keys, got.properties, got.message_group, got.message_id,
               got.born_ms),
      std::tie(m.body, m.tag, m.keys, m.properties, m.message_group, m.message_id, m.born_ms));
}

TEST(Messages, AreReadWithIpv6HostsAndLongTopics) {
  const auto all = parse_pulled(stored("", 0x10) + stored("", 0x30) + stored("", 0x20, true), "b");
  ASSERT_TRUE(all && all->size() == 3);
  for (const pulled_message& p : *all) {
    EXPECT_EQ(std::tuple(p.offset, p.message.born_ms, p.stored_ms), std::tuple(7, 1000, 2000));
    EXPECT_EQ(p.message.body + p.message.message_id, "bodyt-3@7@b@2000");
  }
}

TEST(Messages, ATruncatedOneIsMalformed) {
  const std::string bytes = stored("a\x01z");
  for (size_t n = 1; n < bytes.size(); ++n) EXPECT_FALSE(parse_pulled(bytes.substr(0, n))) << n;
}

TEST(Messages, ADamagedCompressedBodyIsUnreadable) {
  EXPECT_NE(unpack(parse_pulled(stored("", 0x01)).value().front()).unreadable, "");
}

}  // namespace
}  // namespace dunlin::rules::remoting
