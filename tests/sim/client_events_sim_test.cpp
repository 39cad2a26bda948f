// What a node can tell of a client that misses messages.
#include <string>

#include "broker/operate/lag.hpp"
#include "broker/session/control/client_list.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

class ClientEventsSim : public SimTest {
 protected:
  // "what/reason xCOUNT" of each event.
  std::string events(const std::string& id) {
    std::string out;
    for (const operate::client_event& e : world_->dir().events.of(id, 100)) {
      out += std::string(to_string(e.what)) + "/" + std::string(e.reason);
      if (e.count) out += " x" + std::to_string(e.count->load());
      out += "; ";
    }
    return out;
  }
  uint64_t dropped(const std::string& id) {
    uint64_t n = ~0ull;
    api::start(list_clients(world_->dir(), {.prefix = id}),
               [&](const auto& page) { n = page->items.at(0).drops.count; });
    world_->run();
    return n;
  }
  static std::string worst(operate::rank by) {
    std::string out;
    for (const auto& s : operate::lag_board::of_this_thread()->worst(by, 10, 1'000'000))
      out +=
          s.client_id + " " + std::to_string(s.dropped) + (s.address.empty() ? " offline; " : "; ");
    return out;
  }
  void publish(client& p, int messages) {
    for (int i = 0; i < messages; ++i) p.publish("t", "x", 1);
    world_->run();
  }
};

TEST_F(ClientEventsSim, TheFirstDroppedMessageOfAnOfflineClientIsAnEventThatCountsTheRest) {
  proto::Limits limits;
  limits.set_queue_messages_max(2);
  world& w = start(limits);
  client& lamp = ready("lamp", persistent());
  subscribe(lamp, "t");
  lamp.disconnect();
  client& p = ready("p");
  publish(p, 2);
  EXPECT_EQ(events("lamp"), "connected/new session; disconnected/success; ");
  EXPECT_EQ(worst(operate::rank::dropped), "");

  publish(p, 1);
  publish(p, 4);
  const std::string missed =
      "connected/new session; disconnected/success; messages_dropped/queue_full x5; ";
  EXPECT_EQ(events("lamp"), missed);
  EXPECT_EQ(dropped("lamp"), 5u);
  EXPECT_EQ(worst(operate::rank::dropped), "lamp 5 offline; ");
  EXPECT_EQ(worst(operate::rank::messages), "") << "it is not behind, but away";

  w.connect(lamp, persistent());
  EXPECT_EQ(dropped("lamp"), 5u) << "the operator looks when the lamp is back";
  EXPECT_EQ(events("lamp"), missed + "connected/session present; ");
  lamp.lose();
  w.run();
  EXPECT_EQ(dropped("lamp"), 5u) << "the number belongs to the session";
  publish(p, 3);
  EXPECT_EQ(events("lamp"), missed + "connected/session present; disconnected/; " +
                                "messages_dropped/queue_full x1; ");
}

TEST_F(ClientEventsSim, ASessionThatEndsWithItsConnectionHasNoEndOfItsOwn) {
  world& w = start();
  ready("short").disconnect();
  client& lamp = ready("lamp", persistent(10));
  lamp.disconnect();
  w.run();
  w.advance(11'000);
  EXPECT_EQ(events("short"), "connected/new session; disconnected/success; ");
  EXPECT_EQ(events("lamp"), "connected/new session; disconnected/success; session_ended/expired; ");
}

TEST_F(ClientEventsSim, ARefusedClientHasAnEventWithoutASession) {
  proto::Limits limits;
  limits.set_client_id_bytes_max(23);
  world& w = start(limits);
  const std::string id(24, 'x');
  w.connect(w.make_client(id));
  EXPECT_EQ(events(id), "refused/client_identifier_not_valid; ");
}

}  // namespace
}  // namespace dunlin::sim
