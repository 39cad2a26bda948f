// Queues that are longer than what memory has of them.
#include <algorithm>
#include <string>
#include <vector>

#include "broker/session/control/client_list.hpp"
#include "tests/fakes/random.hpp"
#include "tests/sim/stored_fixture.hpp"

namespace dunlin::sim {
namespace {

using metrics::counters;
using metrics::drop_reason;

class LongQueueSim : public StoredSim {
 protected:
  void publish(client& p, int first, int end, const mqtt::publish_properties& props = {}) {
    for (int i = first; i < end; ++i) {
      p.publish("t", std::to_string(i), 1, false, props);
      if (i % 50 == 0) world_->run();
    }
    world_->run();
    p.take();
  }
  client& back() {
    client& s = world_->make_client("s");
    world_->connect(s, persistent());
    return s;
  }
  // The client "s" has subscribed, and is offline.
  void begin_dropping_oldest(uint32_t messages_max, uint64_t bytes_max = 1 << 30) {
    proto::Limits limits;
    limits.set_queue_messages_max(messages_max);
    limits.set_queue_bytes_max(bytes_max);
    limits.set_queue_full(proto::Limits::DROP_OLDEST);
    begin(limits);
    client& s = ready("s", persistent());
    subscribe(s, "t");
    s.disconnect();
  }
  uint64_t listed_messages() {
    uint64_t n = ~0ull;
    api::start(list_clients(world_->dir(), {.prefix = "s"}),
               [&](const auto& page) { n = page->items.at(0).queued_messages; });
    world_->run();
    return n;
  }
  static std::string numbers(int first, int end) {
    std::string text;
    for (int i = first; i < end; ++i) text += (i > first ? " " : "") + std::to_string(i);
    return text;
  }
};

TEST_F(LongQueueSim, AClientGetsAllOfItInOrder) {
  begin({}, 2);
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.disconnect();
  client& p = ready("p", {}, v5, 1);
  publish(p, 0, 3000);
  EXPECT_EQ(back().payloads(), numbers(0, 3000));
  EXPECT_EQ(store().waiting_entries(), 0u);
}

TEST_F(LongQueueSim, ItSurvivesCrashesWhileItIsRead) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  begin();
  client& first = ready("s", persistent());
  subscribe(first, "t");
  first.disconnect();
  publish(ready("p"), 0, 2000);
  int next = 0, sent = 2000;
  for (int round = 0; round < 20; ++round) {
    if (random.one_in(2)) crash();
    client& s = world_->make_client("s");
    s.auto_ack = false;
    world_->connect(s, persistent());
    // The client takes some, one after the other, and goes again.
    int due = next;
    for (size_t left = random.below(300); left > 0; --left) {
      const auto all = s.take_packets();
      for (const received& r : all)
        if (r.type == mqtt::packet_type::publish) {
          ASSERT_EQ(r.payload, std::to_string(due++));
          s.ack(mqtt::packet_type::puback, r.id);
          next = due;
        }
      world_->run();
    }
    s.lose();
    world_->run();
    const int more = static_cast<int>(random.below(200));
    publish(ready("p" + std::to_string(round)), sent, sent + more);
    sent += more;
  }
  EXPECT_EQ(back().payloads(), numbers(next, sent));
}

TEST_F(LongQueueSim, ItsLimitCountsAllOfIt) {
  proto::Limits limits;
  limits.set_queue_messages_max(1000);
  begin(limits);
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.disconnect();
  publish(ready("p"), 0, 1200);
  EXPECT_EQ(world_->dropped(drop_reason::queue_full), 200u);
  EXPECT_EQ(back().payloads(), numbers(0, 1000));
}

TEST_F(LongQueueSim, ExpiredMessagesMakeRoom) {
  proto::Limits limits;
  limits.set_queue_messages_max(1000);
  begin(limits);
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.disconnect();
  client& p = ready("p");
  mqtt::publish_properties soon;
  soon.message_expiry_interval = 10;
  publish(p, 0, 1000, soon);
  world_->advance(12'000);
  publish(p, 1000, 1100);
  EXPECT_EQ(world_->dropped(drop_reason::queue_full), 0u);
  EXPECT_EQ(back().payloads(), numbers(1000, 1100));
}

TEST_F(LongQueueSim, ListsLeaveOutWhatHasExpired) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.disconnect();
  client& p = ready("p");
  mqtt::publish_properties soon;
  soon.message_expiry_interval = 10;
  publish(p, 0, 5);
  publish(p, 5, 1000, soon);
  publish(p, 1000, 1010);
  EXPECT_EQ(listed_messages(), 1010u);
  world_->advance(12'000);
  EXPECT_EQ(listed_messages(), 15u);
}

TEST_F(LongQueueSim, TheOldestGoAndDoNotComeBackAfterACrash) {
  begin_dropping_oldest(1000);
  publish(ready("p"), 0, 2500);
  EXPECT_EQ(world_->dropped(drop_reason::queue_full), 1500u);
  EXPECT_EQ(store().waiting_entries(), 1000u);
  const operate::client_event e = world_->dir().events.of("s", 100).back();
  EXPECT_EQ(e.reason, "queue_full");
  EXPECT_EQ(e.detail.view(), "offline, 1000 messages wait");
  EXPECT_EQ(e.count->load(), 1500u);
  crash();
  publish(ready("p"), 2500, 2600);
  EXPECT_EQ(back().payloads(), numbers(1600, 2600));
  EXPECT_EQ(store().waiting_entries(), 0u);
}

TEST_F(LongQueueSim, TheOldestGoBeforeTheyAreWritten) {
  begin_dropping_oldest(600);
  store().hold();
  for (int i = 0; i < 30; ++i) publish(ready("p" + std::to_string(i)), 50 * i, 50 * i + 50);
  store().release();
  world_->run();
  EXPECT_EQ(store().waiting_entries(), 600u);
  EXPECT_EQ(back().payloads(), numbers(900, 1500));
}

TEST_F(LongQueueSim, TheOldestMakeRoomInBytesButNotForWhatNeverFits) {
  begin_dropping_oldest(1000, 3500);
  client& p = ready("p");
  for (const char c : {'a', 'b', 'c'}) p.publish("t", std::string(1000, c), 1);
  p.publish("t", std::string(2000, 'd'), 1);
  p.publish("t", std::string(4000, 'e'), 1);
  world_->run();
  EXPECT_EQ(back().payloads(), std::string(1000, 'c') + " " + std::string(2000, 'd'));
}

TEST_F(LongQueueSim, TheOldestGoWithoutADiskAndWhatIsInFlightStays) {
  begin_dropping_oldest(10);
  client& slow = ready("slow", {.receive_max = 1});
  subscribe(slow, "t");
  slow.auto_ack = false;
  publish(ready("p"), 1, 31);
  world_->advance(2500);  // until it counts as slow
  const auto first = slow.take_packets();
  ASSERT_EQ(first.size(), 1u);
  EXPECT_EQ(first[0].payload, "1");
  slow.auto_ack = true;
  slow.ack(mqtt::packet_type::puback, first[0].id);
  world_->run();
  EXPECT_EQ(slow.payloads(), numbers(21, 31));
}

TEST_F(LongQueueSim, ACleanStartEndsAllOfIt) {
  begin();
  client& s = ready("s", persistent());
  subscribe(s, "t");
  s.disconnect();
  publish(ready("p"), 0, 2000);
  ready("s", {.clean = true});
  EXPECT_EQ(store().waiting_entries(), 0u);
  crash();
  EXPECT_EQ(ready("s", persistent()).payloads(), "");
}

TEST_F(LongQueueSim, ShortMemoryCostsNoMessageOfAStoredSession) {
  world& w = begin();
  client &s = ready("s", persistent()), &here = ready("here", persistent()), &p = ready("p");
  subscribe(s, "t");
  subscribe(here, "t");
  s.disconnect();
  p.publish("large", std::string(200'000, 'x'), 1, true);
  w.run();
  w.change_settings([](settings& c) { c.guard.kept_memory_bytes = 100'000; });
  w.advance(300);
  ASSERT_TRUE(w.dir().guard.kept.is_short());
  publish(p, 0, 200);
  EXPECT_EQ(here.payloads(), numbers(0, 200));
  EXPECT_EQ(back().payloads(), numbers(0, 200));
  EXPECT_EQ(w.dropped(drop_reason::memory_full), 0u);
}

TEST_F(LongQueueSim, AClientThatChangesItsConnectionIsNoOfflineSessionTooMany) {
  proto::Limits limits;
  limits.set_offline_sessions_max(1);
  begin(limits);
  ready("other", persistent()).disconnect();
  subscribe(ready("s", persistent()), "t");
  client& s = back();
  publish(ready("p"), 0, 3);
  EXPECT_EQ(s.payloads(), numbers(0, 3));
}

}  // namespace
}  // namespace dunlin::sim
