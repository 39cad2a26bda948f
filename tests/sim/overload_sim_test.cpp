// Overload with impatient clients, on one disk node and in a PostgreSQL cluster. Besides safety,
// the tests judge progress during the overload and recovery after it.
#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/site.hpp"

namespace dunlin::sim {
namespace {

class Overload : public testing::TestWithParam<bool> {};
INSTANTIATE_TEST_SUITE_P(, Overload, testing::Bool(),
                         [](const auto& i) { return i.param ? "Postgresql" : "Disk"; });

TEST_P(Overload, AFleetBelowTheRateOfItsBackendWaitsUnderASecond) {
  run_repeatably([] {
    for (const char* filter : {"up/#", "$share/g/up/#"}) {
      site s(GetParam(), 1, {}, {.filter = filter, .takes_per_s = backend_per_s});
      const crowd fleet = s.add("sensor", 90, {.topic = "up/x"});
      s.make_backlog(11'000);
      s.sensors = fleet;
      s.run(10'000);
      EXPECT_LT(longest_wait_ms(fleet), 1000u) << filter;
      s.expect_recovery();
    }
  });
}

TEST_P(Overload, OneEndlessUploadGetsMostOfTheRateAndTheQueueReachesHalf) {
  run_repeatably([] {
    site s(GetParam(), 2);
    const crowd gateway = s.add("gateway", 1, {.topic = "up/x", .window = 500});
    s.make_backlog(8000);
    s.uploaders = gateway;
    s.run(10'000);
    EXPECT_GT(acknowledged(gateway), 10 * backend_per_s * 3 / 4);
    EXPECT_TRUE(s.run(20'000, [&] { return std::cmp_less(s.backlog(), queue_max / 2); }));
    s.expect_recovery();
  });
}

TEST_P(Overload, GatewaysThatTimeOutCreateNoWork) {
  run_repeatably([] {
    site s(GetParam(), 3);
    const crowd gateways = s.add("gateway", 6, {.topic = "up/x", .window = 1000, .repeats = true});
    s.make_backlog(7000);
    s.uploaders = gateways;
    s.run(30'000);
    EXPECT_GT(sum_of(gateways, &impatient_client::lost_connections), 0u);
    EXPECT_EQ(sum_of(gateways, &impatient_client::failed_connects), 0u);
    EXPECT_GT(acknowledged(gateways), 30 * backend_per_s / 2);
    EXPECT_LE(s.duplicates, GetParam() ? s.received_once / 10 : 0);
    s.expect_recovery();
  });
}

TEST_P(Overload, PublishersKeepTheirRateWhileTheBackendRestarts) {
  run_repeatably([] {
    site s(GetParam(), 4);
    s.uploaders = s.add("gateway", 3, {.topic = "up/x", .window = 200});
    s.run(12'000);
    const uint64_t before = acknowledged(s.uploaders);
    s.backend->leave(3000);
    s.run(3000);
    EXPECT_GT(acknowledged(s.uploaders) - before, 2 * backend_per_s);
    EXPECT_LT(acknowledged(s.uploaders) - before, 4 * backend_per_s);
    s.run(3000);
    s.expect_recovery();
  });
}

TEST_P(Overload, ABackendThatStaysAwayStopsSettingTheRate) {
  run_repeatably([] {
    proto::Limits limits;
    limits.set_receiver_stall_ms(1000);
    site s(GetParam(), 5, limits);
    s.uploaders = s.add("gateway", 3, {.topic = "up/x", .window = 200});
    s.run(12'000);
    s.backend->leave(for_ever);
    s.run(1500);
    const uint64_t before = acknowledged(s.uploaders);
    s.run(2000);
    EXPECT_GT(acknowledged(s.uploaders) - before, 4 * backend_per_s);
  });
}

// It shares the backend with a gateway, and so stays below the minimum rate.
TEST_P(Overload, AServiceIsNotBlamedForItsOwnBackend) {
  run_repeatably([] {
    site s(GetParam(), 6);
    const crowd service =
        s.add("service", 1, {.topic = "up/x", .filter = "raw", .window = 200, .forwards = true});
    const crowd raw = s.add("device", 3, {.topic = "raw", .window = 200});
    const crowd gateway = s.add("gateway", 1, {.topic = "up/x", .window = 200});
    s.make_backlog(9000);
    s.uploaders = {raw[0], raw[1], raw[2], gateway[0]};
    s.run(20'000);
    s.expect_recovery();
    EXPECT_EQ(acknowledged(service), acknowledged(raw));
  });
}

TEST_P(Overload, AServiceThatFeedsItselfKeepsMoving) {
  for (uint64_t seed = 1; seed <= 8; ++seed)
    run_repeatably([seed] {
      site s(GetParam(), seed);
      const crowd service =
          s.add("service", 1, {.topic = "loop", .filter = "loop", .window = 200, .forwards = true});
      const crowd starter = s.add("starter", 1, {.topic = "loop", .window = 1000});
      s.run(2000);
      starter[0]->produce(7000);
      s.run(5000);
      const uint64_t before = acknowledged(service);
      s.run(10'000);
      EXPECT_GT(acknowledged(service) - before, 5000u);
      EXPECT_EQ(service[0]->lost_connections, 0u);
    });
}

// They wait behind a nearly full queue, leave, and never repeat. The result is the share
// of their messages that the backend gets.
double share_of_sleepers(bool has_database, uint32_t forget_ms, uint64_t stay_ms) {
  proto::Limits limits;
  limits.set_forget_waiting_after_ms(forget_ms);
  site s(has_database, 18, limits);
  const crowd gateways = s.add("gateway", 60, {.topic = "up/x"});
  const crowd sleepers = s.add("sleeper", 3, {.topic = "up/z", .window = 200});
  s.make_backlog(11'000);
  s.uploaders = gateways;
  s.run(1000);
  uint64_t got = 0;
  s.backend->on_message = [&got](const received& r) { got += r.topic == "up/z" ? 1 : 0; };
  for (impatient_client* c : sleepers) c->produce(200);
  s.run(stay_ms);
  for (impatient_client* c : sleepers) c->leave(for_ever);
  s.uploaders.clear();
  s.run(13'000);
  EXPECT_GE(got, acknowledged(sleepers));
  return static_cast<double>(got) / 600;
}

TEST_P(Overload, OnlyMessagesThatHaveWaitedLongAreForgotten) {
  run_repeatably([] { EXPECT_LT(share_of_sleepers(GetParam(), 1000, 2000), 0.5); });
  run_repeatably([] { EXPECT_EQ(share_of_sleepers(GetParam(), 1000, 500), 1); });
  run_repeatably([] { EXPECT_EQ(share_of_sleepers(GetParam(), 0, 2000), 1); });
}

// The backend is healthy. `count` more subscribers return to a backlog, and publish their status
// to their own subscription. The result is the share of the sensors' messages that have a PUBACK.
double rate_beside_slow_services(bool has_database, size_t count,
                                 const impatient_client::habits& h) {
  site s(has_database, 8, {}, {.filter = "up/#"});
  const crowd services = s.add("service", count, h);
  const crowd fleet = s.add("sensor", 50, {.topic = "up/x"});
  s.run(1000);
  s.make_backlog(h.filter.starts_with("$share") && !has_database ? 7000 * count : 7000, services);
  s.sensors = fleet;
  s.reporters = services;
  s.run(12'000);
  EXPECT_EQ(sum_of(fleet, &impatient_client::lost_connections), 0u);
  return static_cast<double>(acknowledged(fleet)) /
         static_cast<double>(sum_of(fleet, &impatient_client::produced));
}

TEST_P(Overload, ASlowServiceThatPublishesToItselfDoesNotSetTheRate) {
  for (const char* filter : {"up/#", "$share/g/up/#"})
    for (const size_t count : {1, 2})
      run_repeatably([=] {
        const impatient_client::habits h{
            .topic = "up/status", .filter = filter, .takes_per_s = 100};
        EXPECT_GT(rate_beside_slow_services(GetParam(), count, h), 0.9) << count << ' ' << filter;
      });
}

TEST_P(Overload, APromptClientThatFloodsItselfLosesNothing) {
  run_repeatably([] {
    site s(GetParam(), 9, {},
           {.topic = "up/own", .filter = "up/#", .window = 1000, .receive_max = 20});
    s.backend->produce(20'000);
    s.run(60'000, [&] { return s.backend->is_done(); });
    s.expect_recovery();
  });
}

// Its status makes it a publisher of its own queue, but it waits for the backend.
TEST_P(Overload, AServiceThatAlsoReceivesItsOwnMessagesIsNotBlamedForItsBackend) {
  run_repeatably([] {
    site s(GetParam(), 10);
    impatient_client& service =
        *s.add("service", 1, {.topic = "up/x/y", .filter = "+/x/+", .window = 200})[0];
    uint64_t got = 0;
    service.on_message = [&](const received& r) {
      if (r.topic != "raw/x/y") return;
      ++got;
      service.forward_last();
    };
    const crowd raw = s.add("device", 3, {.topic = "raw/x/y", .window = 200});
    const crowd gateway = s.add("gateway", 1, {.topic = "up/x", .window = 200});
    s.make_backlog(9000);
    for (impatient_client* c : raw) c->produce(2500);
    s.uploaders = gateway;
    s.run(15'000);
    s.expect_recovery();
    EXPECT_EQ(got, acknowledged(raw));
  });
}

TEST_P(Overload, ASlowSubscriberInACrashLoopDoesNotSetTheRate) {
  for (const char* filter : {"up/#", "$share/g/up/#"})
    run_repeatably([filter] {
      site s(GetParam(), 11, {}, {.filter = "up/#"});
      const crowd crashing = s.add("crashing", 1, {.filter = filter, .takes_per_s = 100});
      const crowd fleet = s.add("sensor", 150, {.topic = "up/x"});
      s.run(1000);
      s.make_backlog(7500, crashing);
      s.sensors = fleet;
      s.run(1500);
      crashing[0]->leave(for_ever);
      s.run(500);
      EXPECT_GT(acknowledged(fleet), 0.9 * sum_of(fleet, &impatient_client::produced)) << filter;
    });
}

TEST_P(Overload, ABackendWhoseQueueGrowsLongDuringItsShutdownKeepsSettingTheRate) {
  run_repeatably([] {
    site s(GetParam(), 17, {}, {.filter = "up/#"});
    const crowd gateway = s.add("gateway", 1, {.topic = "up/x", .window = 100});
    s.run(1000);
    s.backend->is_paused = true;
    s.uploaders = gateway;
    s.run(5000, [&] { return std::cmp_greater(s.backlog(), queue_max / 2 + 200); });
    s.run(200);
    s.backend->leave(3000);
    s.backend->is_paused = false;
    s.run(4000);
    s.expect_recovery();
  });
}

TEST(OverloadOfOneNode, SyncsOfQos2ExchangesDoNotMakeASubscriberSlow) {
  run_repeatably([] {
    site s(false, 12, {}, {.filter = "up/#", .qos = 2, .receive_max = 20});
    s.sync_ms = 30;
    s.uploaders = s.add("gateway", 2, {.topic = "up/x", .window = 100, .qos = 2});
    s.run(15'000);
    EXPECT_GT(s.backlog(), queue_max / 4);
    s.sync_ms = 10;
    s.expect_recovery();
  });
}

TEST(OverloadOfOneNode, SyncsOfQos2ExchangesDoNotExcuseASlowSubscriber) {
  run_repeatably([] {
    site s(false, 13, {}, {.filter = "up/#", .takes_per_s = 50, .qos = 2, .receive_max = 20});
    const crowd gateways = s.add("gateway", 2, {.topic = "up/x", .window = 100, .qos = 2});
    s.sync_ms = 30;
    s.uploaders = gateways;
    EXPECT_TRUE(s.run(20'000, [&] { return acknowledged(gateways) > queue_max; }));
  });
}

proto::Limits with_back_pressure(proto::Limits::BackPressure who) {
  proto::Limits limits;
  limits.set_back_pressure(who);
  return limits;
}

TEST_P(Overload, AnExcludedWatcherOfLargeMessagesDoesNotSetTheRate) {
  run_repeatably([] {
    proto::Limits limits = with_back_pressure(proto::Limits::PERSISTENT);
    limits.set_queue_bytes_max(8 << 20);
    site s(GetParam(), 14, limits, {.filter = "up/#"});
    s.add("watcher", 1, {.filter = "up/#", .takes_per_s = 300, .clean = true});
    const crowd fleet = s.add("sensor", 80, {.topic = "up/x", .padding = 8192});
    s.run(1000);
    s.sensors = fleet;
    s.run(6000);
    EXPECT_GT(acknowledged(fleet), 0.9 * sum_of(fleet, &impatient_client::produced));
  });
}

TEST_P(Overload, AnExcludedBackendDoesNotDelayAcknowledgements) {
  run_repeatably([] {
    site s(GetParam(), 15, with_back_pressure(proto::Limits::NONE),
           {.filter = "up/#", .takes_per_s = 100});
    const crowd sensor = s.add("sensor", 1, {.topic = "up/x", .window = 1});
    s.make_backlog(8000);
    s.run(3000);
    s.sensors = sensor;
    s.run(3000);
    EXPECT_GT(acknowledged(sensor), 25u);
  });
}

TEST_P(Overload, AnExcludedBackendThatLeavesDoesNotSetTheRate) {
  run_repeatably([] {
    site s(GetParam(), 16, with_back_pressure(proto::Limits::NONE));
    const crowd gateways = s.add("gateway", 3, {.topic = "up/x", .window = 200});
    s.make_backlog(6500);
    s.uploaders = gateways;
    s.run(1000);
    s.backend->leave(for_ever);
    const uint64_t before = acknowledged(gateways);
    s.run(1000);
    EXPECT_GT(acknowledged(gateways) - before, 2 * backend_per_s);
  });
}

// The bits of the seed select the causes, and the rest is random.
void run_combination(bool has_database, uint64_t seed) {
  const bool has_backlog = seed & 1, has_storm = seed & 2, has_slow_subscriber = seed & 4;
  constexpr uint64_t seconds = 10;
  site s(has_database, seed);
  const crowd sensors = s.add("sensor", 12, {.topic = "up/x", .repeats = s.random.one_in(2)});
  const crowd gateways = s.add("gateway", 1 + s.random.below(3),
                               {.topic = "up/y", .window = 100 + s.random.below(200)});
  s.make_backlog(has_backlog ? 9000 + s.random.below(2000) : 0);
  if (has_slow_subscriber)
    s.add("viewer", 1, {.filter = "up/#", .takes_per_s = 50, .clean = s.random.one_in(2)});
  s.run(200);

  const uint64_t row_ms = 30 + s.random.below(30);
  s.slow_rows(static_cast<int64_t>(row_ms));
  const crowd storm = s.add("returning", has_storm ? 1200 : 0, {});
  for (impatient_client* c : storm) c->leave(s.random.below(impatient_client::timeout_ms));
  s.sensors = sensors;
  s.uploaders = gateways;
  s.run(seconds * 1000);

  EXPECT_LT(longest_wait_ms(sensors), has_slow_subscriber ? 2500u : 1000u);
  EXPECT_GT(acknowledged(gateways), seconds * backend_per_s / (has_slow_subscriber ? 5 : 3));
  const uint64_t capacity = has_database ? s.cluster.size() * seconds * 1000 / row_ms : for_ever;
  EXPECT_GE(static_cast<uint64_t>(std::ranges::count_if(storm, &impatient_client::is_up)),
            std::min<uint64_t>(storm.size(), capacity / 2));
  EXPECT_EQ(s.duplicates, 0u);
  s.expect_recovery();
}

TEST_P(Overload, SeededCombinations) {
  const char* seeds = std::getenv("SIM_SEEDS");
  for (uint64_t seed = 0; seed < (seeds ? std::stoull(seeds) : 8); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    run_repeatably([seed] { run_combination(GetParam(), seed); });
  }
}

}  // namespace
}  // namespace dunlin::sim
