// A move is given up before the session at the former node has begun it.
#include <gmock/gmock.h>

#include "tests/sim/away_fixture.hpp"

namespace dunlin::sim {
namespace {

TEST_F(AwaySim, ASessionWithALongQueueIsFreeForItsClientAfterAMoveThatWasGivenUp) {
  nodes& n = begin();
  s->auto_ack = false;
  n.begin_connect(0, *s, {.clean = false, .expiry_s = 7200, .receive_max = 1});
  wait(100);
  fill_queues("t");
  n.pause(0);
  client& again = n.make_client("s");
  n.begin_connect(2, again, stored);
  wait(500);
  again.lose();
  wait(1000);
  n.go_on(0);
  wait(2000);
  s->take();
  n.begin_connect(0, *s, stored);
  wait(1000);
  EXPECT_THAT(s->take(), testing::StartsWith("connack 00 present"));
}

TEST_F(AwaySim, AClientStaysThatIsBackBeforeItsNodeHasReadTheQueueForAnotherOne) {
  nodes& n = begin();
  s->lose();
  fill_queues("t");
  disk(0).hold_reads();
  n.begin_connect(2, *s, stored);
  wait(500);
  kill(2);
  wait(3000);
  n.begin_connect(0, *s, stored);
  wait(500);
  disk(0).release_reads();
  wait(2000);
  EXPECT_TRUE(s->open());
  EXPECT_EQ(s->take_packets().size(), 1001u);
}

// Each of the steps may be under way when the other node gives up.
TEST_F(AwaySim, AClientWithoutAnExpiryStaysThatIsBackAsItsMoveIsGivenUp) {
  for (int run = 0; run < 10; ++run) {
    nodes& n = begin();
    client &c = n.connect(0, "c"), &again = n.make_client("c"), &back = n.make_client("c");
    n.pause(0);
    n.begin_connect(2, again, {.clean = false});
    wait(500);
    again.lose();
    wait(1000);
    n.begin_connect(0, back);
    n.go_on(0);
    wait(2000);
    EXPECT_FALSE(c.open());
    EXPECT_EQ(back.take(), "connack 00") << run;
  }
}

}  // namespace
}  // namespace dunlin::sim
