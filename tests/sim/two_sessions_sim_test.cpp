// A client has begun a new session while its node was away, and the two become one.
#include <gmock/gmock.h>

#include <algorithm>
#include <set>
#include <string>

#include "tests/sim/away_fixture.hpp"

namespace dunlin::sim {
namespace {

TEST_F(AwaySim, AClientThatHasNotSubscribedAgainGetsEachMessageOnceAsItsSessionsBecomeOne) {
  for (uint64_t ms = 1300; ms <= 4300; ms += 300) {
    nodes& n = begin();
    n.subscribe(n.connect(1, "other"), "t");
    wait(6000);
    n.pause(0);
    s->lose();
    n.begin_connect(2, *s, stored);
    size_t sent = 0;
    for (uint64_t passed = 0; passed < ms + 2000; passed += 5) {
      if (passed == ms) n.go_on(0);
      if (passed >= ms - 200) p->publish("t", std::to_string(sent++), 1);
      n.advance(5);
    }
    wait(8000);
    std::multiset<std::string> got;
    for (const received& r : s->take_packets())
      if (r.type == mqtt::packet_type::publish) got.insert(r.payload);
    EXPECT_EQ(std::set(got.begin(), got.end()).size(), sent) << ms;
    EXPECT_EQ(got.size(), sent) << ms;
  }
}

TEST_F(AwaySim, ALaterSessionThatHasMovedGetsNothingTwiceWhileTheFormerOneWaitsForIt) {
  nodes& n = begin();
  wait(6000);
  n.pause(0);
  s->lose();
  come(2);
  n.subscribe(*s, "t");
  come(1);
  n.go_on(0);
  wait(900);  // until the subscriptions have come, it does not know of the former session
  for (int i = 0; i < 100; ++i) {
    p->publish("t", "t", 1);
    wait(50);
  }
  wait(8000);
  EXPECT_EQ(std::ranges::count(s->payloads(), 't'), 100);
}

TEST_F(AwaySim, TheSubscriptionsOfAFormerSessionDoNotWaitBehindABacklog) {
  nodes& n = begin();
  n.subscribe(n.connect(2, "other", stored), "u");
  wait(6000);
  n.cut(0, 1), n.cut(0, 2);
  wait(5000);
  n.connect(0, "q").publish("u", "for the backlog", 1);
  s->lose();
  come(2);
  n.hang_disk(0);
  n.heal(0, 1), n.heal(0, 2);
  for (int i = 0; i < 100; ++i) {
    p->publish("t", "t", 1);
    wait(100);
  }
  n.hang_disk(0, false);
  wait(10'000);
  EXPECT_EQ(std::ranges::count(s->payloads(), 't'), 100);
}

TEST_F(AwaySim, TheRetainedMessageFollowsOlderOnesOfAFormerSession) {
  for (const bool dies : {false, true}) {
    nodes& n = begin();
    s->lose();
    p->publish("t", "old", 1, true);
    wait(1000);
    dies ? kill(0) : n.pause(0);
    wait(4000);
    come(2);
    s->subscribe("t", 1);
    wait(500);
    p->publish("t", "new", 1, true);
    wait(500);
    EXPECT_EQ(s->payloads(), "old new");
    dies ? start_again(0) : n.go_on(0);
    wait(8000);
    EXPECT_EQ(s->payloads(), "old new") << dies;
  }
}

}  // namespace
}  // namespace dunlin::sim
