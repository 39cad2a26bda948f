#include <gtest/gtest.h>

#include "rules/outbound/core.hpp"
#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;
using bodies = std::vector<std::string>;

outbound_options one_by_one() {
  outbound_options o;
  o.rule.set_id("r");
  o.rule.set_topic("t");
  o.rule.set_queue("q");
  o.rule.set_in_flight_max(2);
  o.limits = {
      .messages_max = 1, .bytes_max = 1 << 20, .body_bytes_max = 1 << 20, .mixed_properties = true};
  return o;
}

TEST(OutboundCore, RequestsThatFailWhileOthersSucceedGiveTheirPlaces) {
  outbound_world w(one_by_one());
  // The queue does not take the first two, and they have both places.
  for (const char* body : {"bad", "bad", "3", "4", "5", "6"}) w.store("c", body);
  for (int i = 0; i < 10; ++i) {
    w.advance(10s);
    EXPECT_LE(w.flying.size(), 2u);
    while (!w.flying.empty())
      w.answer(w.flying[0].second[0].body == "bad" ? outcome::retry : outcome::ok);
    EXPECT_GT(w.core.due(), w.now.at);
  }
  EXPECT_EQ(w.sent_bodies(), (bodies{"3", "4", "5", "6"}));
  w.advance(10s);
  while (!w.flying.empty()) w.answer(outcome::ok);
  EXPECT_TRUE(w.disk.empty());
}

TEST(OutboundCore, AnAbsentQueueIsNotAskedMoreAndMore) {
  outbound_world w(one_by_one());
  for (int i = 0; i < 1000; ++i) w.store("c", "x");
  int requests = 0;
  for (int s = 0; s < 3600; ++s, w.advance(1s))
    for (; !w.flying.empty(); ++requests) w.answer(outcome::retry);
  EXPECT_LT(requests, 2 * 3600);
}

}  // namespace
}  // namespace dunlin::rules
