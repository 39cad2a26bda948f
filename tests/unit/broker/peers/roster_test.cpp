#include "broker/peers/roster.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

roster::row roster_row(int64_t beat, bool expelled = false) {
  return {"process", "n1", "10.0.0.1:7946", beat, expelled};
}

proto::Hello hello_of_process(const char* process) {
  proto::Hello h;
  h.mutable_node()->set_name("n1");
  if (process != nullptr) h.set_process(process);
  return h;
}

TEST(Roster, OnlyAHeartbeatConfirmsARow) {
  roster r;
  r.read({}, 0);
  r.read({roster_row(5)}, 100);  // restored
  r.read({roster_row(5)}, 200);
  EXPECT_FALSE(r.confirms(hello_of_process("process")));
  EXPECT_FALSE(r.confirms(hello_of_process(nullptr)));
  r.read({roster_row(6)}, 300);
  EXPECT_TRUE(r.confirms(hello_of_process("process")));
  EXPECT_FALSE(r.confirms(hello_of_process(nullptr))) << "a name is not enough";
  EXPECT_FALSE(r.confirms(hello_of_process("another")));
}

TEST(Roster, ANodeWithoutALeaseNeedsItsLastHeartbeat) {
  roster r;
  r.read({roster_row(5)}, 0);
  proto::Hello h = hello_of_process("process");
  h.set_last_beat(6);
  EXPECT_FALSE(r.confirms(h));
  h.set_last_beat(5);
  EXPECT_TRUE(r.confirms(h));
}

TEST(Roster, ANodeIsEstablishedAfterAWhileAndWhileItBeats) {
  roster r;
  r.join_as("own");
  r.read({roster_row(1)}, 0);
  EXPECT_TRUE(r.confirms(hello_of_process("process")));
  EXPECT_TRUE(r.established(0).empty());
  r.read({roster_row(20)}, 10'000);
  EXPECT_EQ(r.established(10'000).size(), 1u);
  r.read({roster_row(20)}, 13'000);
  EXPECT_TRUE(r.established(13'000).empty());
}

}  // namespace
}  // namespace dunlin
