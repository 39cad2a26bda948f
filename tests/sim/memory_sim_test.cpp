// A node that keeps as much for its clients as it may (limits.kept_memory_percent).
#include <set>
#include <string>

#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

using metrics::drop_reason;

class MemorySim : public SimTest {
 protected:
  world& start_with(uint64_t kept_bytes, size_t reactors = 1) {
    world& w = start({}, reactors);
    w.change_settings([&](settings& s) { s.guard.kept_memory_bytes = kept_bytes; });
    w.advance(300);
    return w;
  }
  // A session without a connection.
  client& away(std::string id, std::string_view filter) {
    client& c = ready(std::move(id), persistent());
    subscribe(c, filter);
    c.lose();
    world_->run();
    return c;
  }
  // Publishes so slowly that the node looks at its memory in between.
  void publish_slowly(client& p, std::string_view topic, int messages, size_t bytes) {
    for (int i = 0; i < messages; ++i) {
      p.publish(topic, std::string(bytes, 'x'), 1);
      world_->advance(250);
    }
  }
};

TEST_F(MemorySim, ALongQueueStopsBeforeShortOnesAndClientsThatAreThereLoseNothing) {
  world& w = start_with(1'000'000, 2);
  client &p = ready("p"), &here = ready("here", {}, v5, 1);
  subscribe(here, "#");
  client& greedy = away("greedy", "much");
  client& modest = away("modest", "little");
  publish_slowly(p, "much", 50, 20'000);
  publish_slowly(p, "little", 5, 1000);
  EXPECT_EQ(here.take_packets().size(), 55u);
  const uint64_t dropped = w.dropped(drop_reason::memory_full);
  EXPECT_NEAR(static_cast<double>(dropped), 40, 2) << "it may have a fifth of the memory";
  w.connect(modest, persistent());
  w.connect(greedy, persistent());
  EXPECT_EQ(modest.take_packets().size(), 1 + 5u);  // with the CONNACK
  EXPECT_EQ(greedy.take_packets().size(), 1 + 50 - dropped);
}

TEST_F(MemorySim, RetainedAndDelayedMessagesAndLargeWillsAreRefusedFirst) {
  world& w = start_with(1'000'000);
  client &p = ready("p"), &s = ready("s");
  subscribe(s, "#");
  for (int i = 0; i < 10; ++i) publish_slowly(p, "kept/" + std::to_string(i), 1, 1);
  for (int i = 0; i < 12; ++i) {
    p.publish("large/" + std::to_string(i), std::string(100'000, 'x'), 1, true);
    w.advance(250);
  }
  const std::string answers = p.take();
  // Eight fit. A check during a read counts the message in transit too, which delays the eighth.
  const std::string_view last = std::string_view(answers).substr(answers.find("puback 17;"));
  EXPECT_TRUE(
      last == "puback 17; puback 18; puback 19 97; puback 20 97; puback 21 97; puback 22 97" ||
      last == "puback 17; puback 18 97; puback 19; puback 20 97; puback 21 97; puback 22 97")
      << answers;
  EXPECT_EQ(s.take_packets().size(), 22u) << "those that are not retained arrive too";
  p.publish("$delayed/5/a", "x", 1);
  w.run();
  EXPECT_EQ(p.take(), "puback 23 97");
  const std::string payload(2000, 'w');
  client& with_will = w.make_client("with_will");
  w.connect(with_will, {.will = mqtt::will_message{.topic = "w", .payload = payload}});
  EXPECT_EQ(with_will.take(), "connack 97; closed");
  p.publish("large/0", "smaller", 1, true);
  p.publish("large/1", "", 1, true);
  w.advance(250);
  p.publish("new", "x", 1, true);
  w.run();
  EXPECT_EQ(p.take(), "puback 24; puback 25; puback 26") << "there is room again";
}

TEST_F(MemorySim, ANodeThatIsShortOfMemoryLetsInClientsThatHaveASession) {
  world& w = start({}, 2);
  uint64_t used = 100;
  w.dir().guard.load.read_memory_from([&] { return used; }, 1'000'000);
  w.change_settings([](settings& s) {
    s.guard.overload = {.enabled = true, .memory_high_bytes = 200, .memory_critical_bytes = 300};
    s.guard.kept_memory_bytes = 1'000'000;
  });
  client& known = ready("known", persistent());
  known.lose();
  for (const uint64_t pressed : {200, 400}) {
    used = pressed;
    w.advance(300);
    client& other = w.make_client("other");
    w.connect(other, {}, 1);
    EXPECT_EQ(other.take(), "connack 97; closed");
    client& old = w.make_client("old", v311);
    w.connect(old);
    EXPECT_EQ(old.take(), "connack 88; closed");
    w.connect(known, persistent(), 1);
    EXPECT_EQ(known.take(), "connack 00 present");
    known.lose();
    w.run();
  }
  EXPECT_EQ(w.dir().guard.overload_refused(), 4u);
}

TEST_F(MemorySim, MessagesInFlightAreSentAgainAsTheClientTakesThem) {
  proto::Limits limits;
  limits.set_output_high_bytes(20'000);
  limits.set_output_low_bytes(5000);
  limits.set_inflight_max(65'535);
  world& w = start(limits);
  client &p = ready("p"), &s = ready("s", persistent());
  subscribe(s, "t");
  s.auto_ack = false;
  constexpr int messages = 2000;
  for (int i = 0; i < messages; ++i) p.publish("t", std::to_string(1'000'000 + i), 1);
  w.run();
  EXPECT_EQ(s.take_packets().size(), static_cast<size_t>(messages));
  s.lose();
  w.run();
  w.open(s);
  s.connection().block();
  mqtt::connect again;
  again.ver = v5;
  again.client_id = s.id();
  again.clean_start = false;
  again.props.session_expiry_interval = 60;
  s.send(again);
  w.run();
  EXPECT_LT(s.connection().unsent(), 6000u);
  s.connection().unblock();
  w.run();
  const auto got = s.take_packets();
  ASSERT_EQ(got.size(), 1u + messages) << "all of them, though none was acknowledged";
  for (size_t i = 1; i < got.size(); ++i) {
    ASSERT_EQ(got[i].payload, std::to_string(1'000'000 + i - 1));
    ASSERT_TRUE(got[i].dup);
  }
}

TEST_F(MemorySim, AMessageThatThousandsOfFiltersMatchHasAllTheirIdentifiers) {
  world& w = start();
  client &p = ready("p"), &s = ready("s");
  constexpr uint32_t levels = 11;
  for (uint32_t mask = 0; mask < 1u << levels; ++mask) {
    std::string filter;
    for (uint32_t i = 0; i < levels; ++i) filter += (mask >> i & 1) ? "/+" : "/a";
    s.subscribe({{filter, {.qos = 1}}}, mask + 1);
  }
  w.run();
  s.take();
  std::string topic;
  for (uint32_t i = 0; i < levels; ++i) topic += "/a";
  p.publish(topic, "x", 1);
  w.run();
  const auto got = s.take_packets();
  ASSERT_EQ(got.size(), 1u);
  const std::set<uint32_t> ids(got[0].subscription_ids.begin(), got[0].subscription_ids.end());
  EXPECT_EQ(ids.size(), 1u << levels);
  EXPECT_EQ(got[0].subscription_ids.size(), ids.size());
}

}  // namespace
}  // namespace dunlin::sim
