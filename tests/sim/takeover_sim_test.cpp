// A client that connects to several nodes at the same moment, and one whose session is large.
#include <string>
#include <vector>

#include "broker/session/ownership/registry.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

// Their sessions end with their connections, and at that moment the other node asks for them.
TEST_F(ClusterSim, ClientsThatConnectToTwoNodesAtOnceAreLockedOutOfNeither) {
  constexpr int clients = 30;
  const auto id = [](int i) { return "c" + std::to_string(i); };
  for (int later = 0; later < 10; ++later) {
    SCOPED_TRACE(later);
    nodes& n = start({2, 2});
    for (int i = 0; i < clients; ++i) n.connect(0, id(i));
    std::vector<client*> all;
    const auto connect_all = [&](size_t at) {
      for (int i = 0; i < clients; ++i) {
        all.push_back(&n.make_client(id(i)));
        n.begin_connect(at, *all.back(), persistent());
      }
    };
    n.pause(0);  // so that it gets all of this at once
    connect_all(later % 2);
    n.advance(10 * later);
    connect_all(1 - later % 2);
    n.advance(50);
    n.go_on(0);
    n.advance(3000);
    for (client* c : all)
      if (c->open()) c->lose();
    for (size_t at = 0; at < 2; ++at) {
      all.clear();
      connect_all(at);
      n.advance(1000);
      for (client* c : all) EXPECT_TRUE(c->take().starts_with("connack 00")) << c->id() << at;
    }
  }
}

TEST_F(ClusterSim, ASessionWithManyLongSubscriptionsFollowsItsClient) {
  constexpr int count = 200;
  nodes& n = start();
  client& s = n.connect(0, "s", persistent());
  const auto topic = [](int i) { return std::to_string(i) + '/' + std::string(20'000, 'x'); };
  for (int i = 0; i < count; ++i) n.subscribe(s, topic(i));
  s.lose();
  n.run();
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00 present");
  client& p = n.connect(2, "p");
  for (int i = 0; i < count; ++i) p.publish(topic(i), std::to_string(i), 1);
  n.run();
  EXPECT_EQ(s.take_packets().size(), size_t{count});
}

// The client gives up waiting, and tries the next node while the session is on its way.
TEST_F(ClusterSim, ALongQueueThatMovesTwiceStaysWithItsClient) {
  nodes& n = start();
  n.set_step(50);
  client& s = n.connect(2, "s", persistent());
  n.subscribe(s, "t");
  s.lose();
  n.run();
  client& p = n.connect(2, "p");
  constexpr size_t count = 60;
  for (size_t i = 0; i < count; ++i) p.publish("t", std::string(500'000, 'x'), 1);
  n.run();
  n.begin_connect(0, s, persistent());
  n.advance(100);
  s.lose();
  s.take_packets();
  n.begin_connect(1, s, persistent());
  n.advance(20'000);
  const auto got = s.take_packets();
  ASSERT_FALSE(got.empty());
  EXPECT_EQ(got[0].text, "connack 00 present");
  EXPECT_EQ(got.size(), 1 + count);
}

// What a session remembers to drop messages that come twice.
TEST_F(ClusterSim, AfterAMinuteASessionHasForgottenItsMove) {
  nodes& n = start();
  client& s = n.connect(0, "s", persistent());
  s.lose();
  n.run();
  n.begin_connect(1, s, persistent());
  n.run();
  EXPECT_EQ(s.take(), "connack 00 present");
  s.lose();
  n.run();
  const auto& registry_of_s = n[1].dir().registry_for("s");
  const auto* r = static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(registry_of_s));
  session* const here = session_of(r->find("s")->who);
  EXPECT_NE(here->hook(), nullptr);
  n.advance(61'000);
  EXPECT_EQ(here->hook(), nullptr);
}

}  // namespace
}  // namespace dunlin::sim
