// The queues of shared subscriptions on a single disk node (broker/routing/queues/).
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "base/kept_bytes.hpp"
#include "base/log.hpp"
#include "broker/access/users.hpp"
#include "broker/node/guard_hooks.hpp"
#include "broker/routing/queues/directory.hpp"
#include "tests/fakes/log_lines.hpp"
#include "tests/fakes/random.hpp"
#include "tests/sim/stored_fixture.hpp"

namespace dunlin::sim {
namespace {

using numbers = std::vector<int>;

numbers range(int from, int to) {
  numbers all;
  for (int n = from; n < to; ++n) all.push_back(n);
  return all;
}

numbers sorted(numbers a, const numbers& b = {}) {
  a.insert(a.end(), b.begin(), b.end());
  std::ranges::sort(a);
  return a;
}

// The parameter is the group's filter: one that stands in one shard, and one that stands in all.
class GroupQueue : public StoredSim, public ::testing::WithParamInterface<std::string> {
 protected:
  void SetUp() override { begin({}, 2); }
  void TearDown() override {
    world_->advance(1000);
    StoredSim::TearDown();
  }
  static std::string share() { return "$share/g/" + GetParam(); }
  static shared_queue_settings declared(uint32_t member_max = 0, uint32_t queue_max = 0) {
    return {{GetParam()}, member_max, queue_max};
  }
  void configure(const shared_queue_settings& keys) {
    world_->change_settings([&](settings& s) {
      s.topics.shared_queues.clear();
      if (keys != shared_queue_settings{}) s.topics.shared_queues["g"] = keys;
    });
    world_->apply_group_settings();
  }
  void use(core::share_strategy how) {
    world_->change_settings([how](settings& s) { s.topics.shared = how; });
  }
  client& worker(const std::string& id, const connect_options& o = {}, bool acks = true,
                 uint8_t qos = 1) {
    client& c = world_->make_client(id);
    c.auto_ack = acks;
    world_->connect(c, o, id.back() % 2);
    c.subscribe(share(), qos);
    world_->run();
    return c;
  }
  void leave(client& c) {
    c.disconnect();
    world_->run();
  }
  static std::string topic_of(int n) {
    return GetParam() == "t/#" ? "t/" + std::to_string(n % 7) : "t/a";
  }
  // Returns the publisher.
  client& publish(int from, int to, uint8_t qos = 1, const mqtt::publish_properties& props = {}) {
    client& p = ready("p");
    for (int n = from; n < to; ++n) {
      p.publish(topic_of(n), std::to_string(n), qos, false, props);
      if (n % 50 == 0) world_->run();
    }
    world_->run();
    return p;
  }
  static numbers got(client& c) {
    numbers all;
    for (const received& r : c.take_packets())
      if (r.type == mqtt::packet_type::publish) all.push_back(std::stoi(r.payload));
    return all;
  }
  // A worker that has acknowledged nothing goes on. Returns all that it has got.
  numbers resume(client& c) {
    numbers all;
    c.auto_ack = true;
    for (const received& r : c.take_packets())
      if (r.type == mqtt::packet_type::publish) {
        all.push_back(std::stoi(r.payload));
        c.ack(mqtt::packet_type::puback, r.id);
      }
    world_->advance(3000);
    for (const int n : got(c)) all.push_back(n);
    return all;
  }
  static bool is_in_order_by_topic(numbers all) {
    std::ranges::stable_sort(all, {}, topic_of);
    return std::ranges::is_sorted(all, {}, [](int n) { return std::pair(topic_of(n), n); });
  }
  // Messages for a subscription that is not shared.
  void publish_own(int count) {
    client& p = ready("p");
    for (int n = 0; n < count; ++n) {
      p.publish("own", "-1", 1);
      world_->run();
    }
  }
  void expect_empty_store() {
    world_->advance(1000);
    EXPECT_EQ(store().waiting_entries(), 0u);
  }
};

// -- groups without a key -----------------------------------------------------

TEST_P(GroupQueue, AnOfflineMembersBacklogIsNeitherReadNorMovedAtTheStart) {
  for (const char* id : {"a", "b"}) leave(worker(id, persistent()));
  publish(0, 3000);
  const int64_t in_memory = static_cast<int64_t>(kept_bytes::total());
  crash();
  EXPECT_LT(static_cast<int64_t>(kept_bytes::total()), in_memory - 20'000);
  EXPECT_EQ(sorted(got(worker("a", persistent()))), range(0, 3000));
  expect_empty_store();
}

TEST_P(GroupQueue, ACleanMemberTakesABacklogInPartsAndACrashLosesNone) {
  leave(worker("a", persistent()));
  publish(0, 3000);
  EXPECT_EQ(got(worker("b", {.receive_max = 10}, false)).size(), 10u);
  const numbers other = got(worker("c"));
  EXPECT_EQ(other.size(), 3000u - 10 - 128) << "an added member helps at once";
  crash();
  EXPECT_EQ(sorted(other, got(worker("a", persistent()))), range(0, 3000));
}

TEST_P(GroupQueue, AllMembersShareAReturnedBacklog) {
  connect_options small = persistent();
  small.receive_max = 10;
  client& hung = worker("a", small, false);
  publish(0, 3000);
  client& b = worker("b", persistent());
  client& c = worker("c", persistent());
  leave(hung);
  world_->advance(1000);
  EXPECT_NEAR(static_cast<double>(got(b).size()), 1495, 100);
  EXPECT_NEAR(static_cast<double>(got(c).size()), 1495, 100);
}

TEST_P(GroupQueue, TheBacklogOfAnEndedSessionOutlivesACrash) {
  leave(worker("a", persistent()));
  publish(0, 3000);
  worker("b", {.clean = false, .expiry_s = 3600, .receive_max = 10}, false);
  leave(ready("a"));  // a clean start
  crash();
  EXPECT_EQ(world_->total([](const metrics::counters& c) -> auto& { return c.sessions; }), 1u);
  EXPECT_EQ(sorted(got(worker("b", persistent()))), range(0, 3000));
  expect_empty_store();
}

TEST_P(GroupQueue, ABacklogEndsWithTheLastMember) {
  leave(worker("a", persistent()));
  publish(0, 3000);
  leave(ready("a"));
  expect_empty_store();
  EXPECT_FALSE(disk_has("$share"));
}

TEST_P(GroupQueue, NewMessagesDoNotOvertakeABacklogWithAnOrderedStrategy) {
  use(core::share_strategy::hash_topic);
  leave(worker("a", persistent()));
  publish(0, 3000);
  store().hold_reads();
  client& b = worker("b", persistent());
  publish(3000, 3100);
  store().release_reads();
  world_->run();
  publish(3100, 3200);
  const numbers all = got(b);
  EXPECT_EQ(all.size(), 3200u);
  EXPECT_TRUE(is_in_order_by_topic(all));
  expect_empty_store();
}

TEST_P(GroupQueue, AReturnedBacklogDoesNotOvertakeThatOfAMember) {
  use(core::share_strategy::hash_topic);
  const connect_options slow{.clean = false, .expiry_s = 3600, .receive_max = 1};
  size_t returned = 0;
  // Whichever of them has the topics.
  for (const auto& [stays, leaves] : {std::pair("a", "b"), std::pair("b", "a")}) {
    client& first = worker(stays, slow, false);
    publish(0, 2000);
    client& second = worker(leaves, slow, false);
    publish(2000, 6000);
    const size_t in_flight = got(second).size();
    returned += in_flight;
    leave(second);
    publish(6000, 6200);
    const numbers all = resume(first);
    EXPECT_EQ(all.size(), 6200 - in_flight);
    EXPECT_TRUE(is_in_order_by_topic(all));
    leave(first);
    for (const char* id : {stays, leaves}) leave(ready(id));
  }
  EXPECT_GT(returned, 0u);
}

TEST_P(GroupQueue, TheOrderHoldsWhileTheShardsStopUsingTheQueue) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  use(core::share_strategy::hash_topic);
  for (int round = 0; round < 12; ++round) {
    leave(worker("a", persistent()));
    client& p = publish(0, 600);
    store().hold_reads();
    client& b = worker("b", round % 2 ? persistent() : connect_options{});
    store().release_reads();
    for (int n = 600; n < 900; ++n) {
      p.publish(topic_of(n), std::to_string(n), 1);
      for (size_t turns = random.below(3); turns > 0; --turns) world_->turn(random.below(2));
      b.poll();
    }
    world_->run();
    const numbers all = got(b);
    ASSERT_EQ(all.size(), 900u);
    ASSERT_TRUE(is_in_order_by_topic(all)) << "round " << round;
    leave(ready("b"));
    leave(ready("a"));
    EXPECT_TRUE(world_->dir().queues->is_empty());
  }
}

TEST_P(GroupQueue, AHungMemberDoesNotStopAReturnedBacklogOfAHashGroup) {
  use(core::share_strategy::hash_topic);
  leave(worker("a", persistent()));
  publish(0, 3000);
  store().hold_reads();
  worker("b", {.clean = false, .expiry_s = 3600, .receive_max = 1}, false);
  worker("c", persistent());
  store().release_reads();
  world_->run();
  EXPECT_TRUE(world_->dir().queues->is_empty()) << "the members have all of it";
}

TEST_P(GroupQueue, ASlowMemberGetsNothingOfAReturnedBacklog) {
  use(core::share_strategy::hash_topic);
  world_->change_settings([](settings& s) { s.limits.set_queue_messages_max(2000); });
  worker("b", {.receive_max = 1}, false);
  publish(0, 1500);
  world_->advance(30'000);
  client& a = worker("a", {.clean = false, .expiry_s = 3600, .receive_max = 1}, false);
  publish(2000, 2900);
  client& c = worker("c");
  leave(a);
  EXPECT_EQ(got(c).size(), 899u);
}

TEST_P(GroupQueue, AfterACrashAMemberKeepsOnlyWhatItIsSent) {
  leave(worker("a", persistent()));
  publish(0, 3000);
  crash();
  leave(worker("a", {.clean = false, .expiry_s = 3600, .receive_max = 10}, false));
  EXPECT_EQ(got(worker("b")).size(), 2990u);
}

TEST_P(GroupQueue, WhatAMemberReturnsWithUnsubscribeStaysReturnedAfterACrash) {
  for (const int count : {300, 3000})
    for (const bool is_declared : {false, true}) {
      client& a = worker("a", {.clean = false, .expiry_s = 3600, .receive_max = 1}, false);
      publish(0, 3000);
      is_declared ? configure(declared()) : leave(worker("b", persistent()));
      a.unsubscribe(share());
      world_->run();
      client& c = worker("c", {.receive_max = 1}, false);
      numbers done;
      while (done.size() < static_cast<size_t>(3000 - count))
        for (const received& r : c.take_packets())
          if (r.type == mqtt::packet_type::publish) {
            done.push_back(std::stoi(r.payload));
            c.ack(mqtt::packet_type::puback, r.id);
            world_->run();
          }
      crash();
      if (is_declared) configure(declared());
      client& back = world_->make_client("a");
      world_->connect(back, persistent());
      EXPECT_EQ(got(back), numbers{});
      EXPECT_EQ(sorted(done, got(worker("b", persistent()))), range(0, 3000));
      for (const char* id : {"a", "b"}) leave(ready(id));
      configure({});
      expect_empty_store();
    }
}

TEST_P(GroupQueue, AFullQueueOfItsOwnLeavesAMemberRoomForItsGroup) {
  world_->change_settings([](settings& s) { s.limits.set_queue_messages_max(1500); });
  client& a = worker("a", persistent());
  subscribe(a, "own");
  leave(a);
  publish_own(1500);
  publish(0, 1000);
  EXPECT_EQ(sorted(got(worker("b"))), range(0, 1000));
}

TEST_P(GroupQueue, ABacklogAtQos2ArrivesOnce) {
  leave(worker("a", persistent(), true, 2));
  publish(0, 2000, 2);
  crash();
  client& b = worker("b", {.clean = false, .expiry_s = 3600, .receive_max = 10}, true, 2);
  EXPECT_EQ(sorted(got(b)), range(0, 2000));
  expect_empty_store();
}

// -- groups with keys ---------------------------------------------------------

TEST_P(GroupQueue, ADeclaredGroupLosesNothingWithoutMembersOrInACrash) {
  configure(declared(5));
  publish(0, 100);
  EXPECT_EQ(got(worker("a", {}, false)).size(), 5u);
  publish(100, 200);
  crash();
  configure(declared(5));
  client& hung = worker("b", {}, false);
  hung.lose();
  world_->run();
  EXPECT_EQ(sorted(got(worker("c"))), range(0, 200));
  expect_empty_store();
  crash();
  EXPECT_EQ(got(worker("d")), numbers{});
}

TEST_P(GroupQueue, ACrashDuringARefillLosesNothing) {
  configure(declared());
  publish(0, 6000);
  store().hold();
  client& a = worker("a", {.receive_max = 100});
  EXPECT_EQ(got(a).size(), 6000u);
  for (int i = 0; i < 2; ++i) store().write_first();
  crash();
  configure(declared());
  store().hold_reads();
  EXPECT_EQ(got(worker("b")), numbers{});
  crash();
  configure(declared());
  EXPECT_EQ(got(worker("c")).size(), 5800u) << "the store has two windows as finished";
  expect_empty_store();
}

TEST_P(GroupQueue, APublisherWaitsUntilTheQueueHasStoredItsMessage) {
  configure(declared());
  client& p = ready("p");
  store().hold();
  p.publish("t/a", "0", 1);
  world_->run();
  EXPECT_EQ(p.take(), "");
  store().release();
  world_->run();
  EXPECT_EQ(p.take_packets().size(), 1u);
}

TEST_P(GroupQueue, EachMemberHoldsAtMostItsBoundAtEveryQos) {
  configure({.member_messages_max = 3});
  client &a = worker("a", {}, false), &b = worker("b", persistent(), false, 2);
  publish(0, 100, 2);
  world_->advance(5000);
  EXPECT_EQ(got(a).size(), 3u);
  EXPECT_EQ(got(b).size(), 3u);
  EXPECT_EQ(got(worker("c", {}, true, 0)).size(), 94u);
}

TEST_P(GroupQueue, TheBoundCountsWhatAMemberHeldBeforeACrash) {
  configure(declared(3));
  worker("a", persistent(), false, 2);
  publish(0, 100, 2);
  crash();
  configure(declared(3));
  EXPECT_EQ(got(worker("a", persistent(), false, 2)).size(), 3u);
}

TEST_P(GroupQueue, LoansDoNotOvertakeWhatAMemberGotBeforeTheFirstKey) {
  use(core::share_strategy::hash_topic);
  client& a = worker("a", {.clean = false, .expiry_s = 3600, .receive_max = 1}, false);
  publish(0, 2000);
  configure(declared());
  publish(2000, 2200);
  const numbers all = resume(a);
  EXPECT_EQ(all.size(), 2200u);
  EXPECT_TRUE(is_in_order_by_topic(all));
}

TEST_P(GroupQueue, LoansDoNotKeepAMemberFromItsOwnBacklog) {
  configure(declared(400));
  client& a = worker("a", {.clean = false, .expiry_s = 3600, .receive_max = 10}, false);
  subscribe(a, "own");
  publish_own(1200);
  publish(0, 6000);
  const numbers all = resume(a);
  ASSERT_EQ(all.size(), 7200u);
  EXPECT_EQ(std::count(all.begin(), all.begin() + 5000, -1), 1200);
}

TEST_P(GroupQueue, AMembersFullQueueDropsNoLoan) {
  world_->change_settings([](settings& s) {
    s.limits.set_queue_messages_max(20);
    s.limits.set_queue_full(proto::Limits::DROP_OLDEST);
    s.limits.set_back_pressure(proto::Limits::NONE);
  });
  configure(declared(10, 1000));
  client& a = worker("a", {.receive_max = 1}, false);
  subscribe(a, "own");
  publish(0, 10);
  publish_own(100);
  world_->advance(30'000);
  EXPECT_GT(world_->dropped(metrics::drop_reason::queue_full), 0u);
  numbers all = resume(a);
  std::erase(all, -1);
  EXPECT_EQ(sorted(all), range(0, 10));
}

TEST_P(GroupQueue, AMemberThatLosesAPermissionReturnsItsLoans) {
  const auto allow = [this](std::vector<access::right> rights) {
    const auto table = std::make_shared<access::role_table>(
        std::vector<access::role_lines>{
            {.name = "anonymous", .any_client_id = true, .rights = std::move(rights)}},
        true);
    world_->change_settings([&](settings& s) { s.roles = table; });
    check_rights(world_->dir());
    world_->run();
  };
  allow({{"t/#"}, {"own"}});
  configure(declared());
  client& a = worker("a", persistent(), false);
  subscribe(a, "own");
  publish(0, 5);
  a.unsubscribe(share());
  world_->run();
  allow({{"t/#"}});
  worker("a", persistent(), false).unsubscribe(share());
  world_->run();
  leave(ready("a"));
  EXPECT_EQ(sorted(got(worker("b"))), range(0, 5));
}

TEST_P(GroupQueue, TheLogTellsOfAQueueThatEndsWithItsLastMember) {
  configure({.member_messages_max = 3});
  client& a = worker("a", {}, false);
  publish(0, 100);
  log::configure(log::level::warn, log::format::text);
  fakes::log_lines logged;
  leave(a);
  EXPECT_NE(logged.end().find("share_queue_ended"), std::string::npos);
  EXPECT_EQ(world_->dropped(metrics::drop_reason::session_ended), 100u);
  expect_empty_store();
}

TEST_P(GroupQueue, APersistentMemberHasTheDelayToComeBack) {
  configure(declared(5));
  client& a = worker("a", {.clean = false, .expiry_s = 3600, .receive_max = 2}, false);
  publish(0, 5);
  client& b = worker("b");
  a.lose();
  world_->advance(9000);
  EXPECT_EQ(got(b).size(), 3u) << "unsent messages return at once";
  world_->advance(5000);
  EXPECT_EQ(got(b).size(), 2u);
  expect_empty_store();
}

TEST_P(GroupQueue, AMemberThatHasUnsubscribedReturnsItsMessages) {
  configure(declared());
  client& a = worker("a", {}, false);
  publish(0, 5);
  a.unsubscribe(share());
  world_->run();
  leave(a);
  EXPECT_EQ(sorted(got(worker("b"))), range(0, 5));
}

TEST_P(GroupQueue, AFullQueueDropsUnlessItsMembersKeepUp) {
  configure(declared(1, 10));
  publish(0, 15);
  EXPECT_EQ(world_->dropped(metrics::drop_reason::queue_full), 5u);
  client& a = worker("a");
  EXPECT_EQ(got(a).size(), 10u);
  publish(100, 1100);
  world_->advance(3000);
  EXPECT_EQ(sorted(got(a)), range(100, 1100));

  a.auto_ack = false;
  client& p = publish(0, 30);
  world_->advance(10'000);
  EXPECT_EQ(p.take_packets().size(), 30u) << "a hung worker does not stop publishers for good";
  EXPECT_EQ(world_->dropped(metrics::drop_reason::queue_full), 5u + 19);
}

TEST_P(GroupQueue, AFullQueueCanDropItsOldestMessages) {
  world_->change_settings([](settings& s) { s.limits.set_queue_full(proto::Limits::DROP_OLDEST); });
  configure(declared(0, 100));
  client& p = ready("p");
  for (int n = 0; n < 300; ++n) {
    p.publish("t/a", std::to_string(n), 1);
    world_->run();
  }
  EXPECT_EQ(got(worker("a")), range(200, 300));
  expect_empty_store();
}

TEST_P(GroupQueue, ExpiredMessagesLeaveAQueueWithoutMembers) {
  configure(declared());
  mqtt::publish_properties props;
  props.message_expiry_interval = 5;
  publish(0, 200, 1, props);
  world_->advance(10'000);
  expect_empty_store();
}

TEST_P(GroupQueue, RemovingADeclarationDeletesNothing) {
  configure(declared());
  publish(0, 100);
  configure({});
  publish(100, 200);
  crash();
  client& a = worker("a");
  EXPECT_EQ(sorted(got(a)), range(0, 100));
  publish(0, 1);
  EXPECT_EQ(got(a), range(0, 1));
  EXPECT_FALSE(disk_has("$share"));
}

TEST_P(GroupQueue, ANewKeyTakesOverTheBacklogsOfOfflineMembers) {
  leave(worker("a", persistent(60)));
  publish(0, 2000);
  configure(declared(5));
  publish(2000, 2100);
  world_->advance(100'000);
  crash();
  configure(declared(5));
  EXPECT_EQ(sorted(got(worker("b"))), range(0, 2100));
}

TEST_P(GroupQueue, APublisherKeepsItsMemberWithHashClient) {
  use(core::share_strategy::hash_client);
  configure(declared());
  publish(0, 200);
  crash();
  use(core::share_strategy::hash_client);
  configure(declared());
  store().hold_reads();
  client &a = worker("a"), &b = worker("b");
  store().release_reads();
  world_->run();
  EXPECT_EQ((std::set{got(a).size(), got(b).size()}), (std::set<size_t>{0, 200}));
}

TEST_P(GroupQueue, AHungMemberDoesNotStopAHashGroupForGood) {
  use(core::share_strategy::hash_topic);
  configure(declared());
  worker("a", {.receive_max = 1}, false);
  publish(0, 2000);
  client& b = worker("b");
  world_->advance(35'000);
  EXPECT_EQ(got(b).size(), 2000u - 129);
}

INSTANTIATE_TEST_SUITE_P(Filters, GroupQueue, ::testing::Values("t/a", "t/#"));

}  // namespace
}  // namespace dunlin::sim
