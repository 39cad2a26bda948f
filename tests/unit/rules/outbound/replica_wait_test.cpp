// A backend that stores messages, but cannot flush or replicate them.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "rules/outbound/core.hpp"
#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;
using sent_batch = std::vector<queue_message>;

outbound_options in_batches_of_eight() {
  outbound_options o;
  o.rule.set_id("r");
  o.rule.set_topic("t");
  o.rule.set_queue("q");
  o.rule.set_in_flight_max(4);
  o.limits = {.messages_max = 8,
              .bytes_max = 1 << 20,
              .body_bytes_max = 1 << 20,
              .mixed_properties = true,
              .order = message_queue::ordering::lanes};
  return o;
}

queue_result no_replica(const sent_batch& /*batch*/) {
  return {.what = outcome::retry, .code = 12, .error = "no replica", .unreplicated = true};
}
queue_result confirms(const sent_batch& /*batch*/) { return {}; }

// Stores 100 messages of ten devices, and fails the first requests.
void begin_outage(outbound_world& w) {
  for (int i = 0; i < 100; ++i) w.store("c" + std::to_string(i % 10), std::to_string(i));
  w.advance(5ms);
  EXPECT_GE(w.serve(10ms, no_replica), 2);  // with an order, one for each lane that has a device
}

TEST(ReplicaWait, OneMessageProbesUntilItIsConfirmed) {
  for (const auto acknowledge : {proto::Rule::STORED, proto::Rule::DELIVERED}) {
    for (const auto order : {proto::Rule::NONE, proto::Rule::DEVICE}) {
      auto o = in_batches_of_eight();
      o.rule.set_acknowledge(acknowledge);
      o.rule.set_order(order);
      outbound_world w(o);
      begin_outage(w);
      std::vector<std::string> copies;
      w.serve(10min, [&](const sent_batch& batch) {
        for (const auto& m : batch) copies.push_back(m.message_id);
        return no_replica(batch);
      });
      // Ten in the first 102 s, and then one each minute.
      EXPECT_EQ(copies, std::vector<std::string>(18, copies.at(0)));
      EXPECT_GT(w.core.due(), w.now.at);
      const auto s = w.core.status(w.now);
      EXPECT_EQ(s.state, "retrying");
      EXPECT_EQ(s.last_error, "no replica");
      EXPECT_EQ(s.lag, 100u);
      EXPECT_EQ(w.answers.size(), acknowledge == proto::Rule::STORED ? 100u : 0u);

      EXPECT_LE(w.serve(1min, confirms), 20) << "the batches have their former size";
      ASSERT_EQ(w.sent.size(), 100u);
      EXPECT_EQ(w.answers.size(), 100u);
      EXPECT_TRUE(w.disk.empty() && w.dead.empty());
      EXPECT_EQ(w.core.state(), "running");
      if (order == proto::Rule::NONE) continue;
      std::vector<int> next{0, 1, 2, 3, 4, 5, 6, 7, 8, 9};
      for (const auto& body : w.sent_bodies()) {
        EXPECT_EQ(std::stoi(body), next[std::stoi(body) % 10]);
        next[std::stoi(body) % 10] += 10;
      }
    }
  }
}

TEST(ReplicaWait, ALateConfirmationOfAnotherRequestDoesNotEndIt) {
  outbound_world w(in_batches_of_eight());
  for (int i = 0; i < 100; ++i) w.store("c", "x");
  const uint64_t first = w.flying.at(0).first;
  w.flying.erase(w.flying.begin());
  w.core.batch_sent(first, no_replica({}), w.now);
  for (int i = 0; i < 3; ++i) w.answer(outcome::ok);
  EXPECT_TRUE(w.flying.empty());
  EXPECT_EQ(w.core.state(), "retrying");
}

TEST(ReplicaWait, OtherErrorsOfTheProbeAreRetriedAtTheUsualPace) {
  outbound_world w(in_batches_of_eight());
  begin_outage(w);
  w.serve(5min, no_replica);
  const int requests = w.serve(5min, [](const sent_batch& batch) {
    EXPECT_EQ(batch.size(), 1u);
    return queue_result{outcome::retry, 1, "no master"};
  });
  EXPECT_GE(requests, 24);
  EXPECT_LE(requests, 30);
  w.serve(11s, confirms);
  EXPECT_EQ(w.sent.size(), 100u);
}

TEST(ReplicaWait, AnotherMessageReplacesASkippedProbe) {
  outbound_world w(in_batches_of_eight());
  begin_outage(w);
  w.serve(5min, no_replica);
  EXPECT_TRUE(w.core.skip(w.now));
  w.settle();
  EXPECT_EQ(w.dead.size(), 1u);
  ASSERT_EQ(w.flying.size(), 1u);
  EXPECT_EQ(w.flying[0].second.size(), 1u);
  EXPECT_EQ(w.serve(59s, no_replica), 1);
  w.serve(2s, confirms);
  EXPECT_EQ(w.sent.size(), 99u);
}

TEST(ReplicaWait, ProbesDoNotSlowDownBeforeEachQueueOfAProxyHadItsTurn) {
  outbound_world w(in_batches_of_eight());
  begin_outage(w);
  int left = 15;
  w.serve(2s, [&](const sent_batch& batch) {
    queue_result r = left-- > 0 ? no_replica(batch) : confirms(batch);
    r.queues_in_turn = 32;
    return r;
  });
  EXPECT_EQ(w.sent.size(), 100u);
}

TEST(ReplicaWait, BatchesShrinkForAReplicaThatConfirmsOnlySmallOnes) {
  outbound_world w(in_batches_of_eight());
  begin_outage(w);
  w.serve(3s, [](const sent_batch& batch) {
    return batch.size() > 2 ? no_replica(batch) : confirms(batch);
  });
  EXPECT_EQ(w.sent.size(), 100u);
}

TEST(ReplicaWait, AConnectorThatAcceptsTheRiskEndsItAtOnce) {
  outbound_world w(in_batches_of_eight());
  begin_outage(w);
  w.serve(5min, no_replica);
  w.change([](outbound_options&) {});  // a reload gives the rule the new connector
  w.serve(1s, [](const sent_batch&) {
    return queue_result{.error = "accepted", .unreplicated = true};
  });
  const auto s = w.core.status(w.now);
  EXPECT_EQ(s.state, "running");
  EXPECT_EQ(s.sent, 100u);
  EXPECT_EQ(s.last_error, "accepted");
  EXPECT_TRUE(w.disk.empty());
}

}  // namespace
}  // namespace dunlin::rules
