#include "broker/modes/takeover/will_frames.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

// The header and whether a body follows. Also checks that decoding gives the same frame.
std::string on_wire(const will_frame& f) {
  proto::Will header, again;
  const std::string body = encode_will_frame(f, 0, header);
  const auto decoded = decode_will_frame(header, body, 0);
  if (!decoded) return "corrupt";
  EXPECT_EQ(decoded->index(), f.index());
  EXPECT_EQ(encode_will_frame(*decoded, 0, again), body);
  EXPECT_EQ(again.SerializeAsString(), header.SerializeAsString());
  return header.ShortDebugString() + (body.empty() ? "" : " +body");
}

TEST(WillFrames, KeepTheFieldsByWhichReleasedNodesTellThemApart) {
  auto will = std::make_shared<core::will>(
      core::will{mqtt::message::make({.topic = "t", .payload = ""}), 3});
  will->epoch = 7;
  EXPECT_EQ(on_wire(store_replica{"c", will}),
            R"(client_id: "c" delay_s: 3 epoch: 7 author: "" +body)");
  will->expiry_s = 9;
  EXPECT_EQ(on_wire(adopt_will{"c", will}),
            R"(client_id: "c" delay_s: 3 expiry_s: 9 orphaned: true epoch: 7 author: "" +body)");
  EXPECT_EQ(on_wire(drop_replica{"c"}), R"(client_id: "c")");
  EXPECT_EQ(on_wire(will_published{"c", 7}), R"(client_id: "c" orphaned: true epoch: 7)");
  EXPECT_EQ(on_wire(will_published{"c", 0}), R"(client_id: "c" orphaned: true)");
  EXPECT_EQ(on_wire(client_connected{"c", 0}), R"(client_id: "c" epoch: 0)");
}

TEST(WillFrames, ATruncatedBodyIsRejected) { EXPECT_FALSE(decode_will_frame({}, "x", 0)); }

}  // namespace
}  // namespace dunlin
