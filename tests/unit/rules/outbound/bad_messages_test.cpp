// What an outbound rule does with messages that fail, and with a backlog for a slow backend.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "tests/fakes/random.hpp"
#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;
using bodies = std::vector<std::string>;
using sent_batch = std::vector<queue_message>;

outbound_options like_a_webhook(proto::Rule::Order order = proto::Rule::NONE) {
  outbound_options o;
  o.rule.set_order(order);
  o.limits = {.messages_max = 100,
              .mixed_properties = true,
              .order = message_queue::ordering::lanes,
              .refusals_max = 100};
  return o;
}

queue_result http_500() {
  return {.what = outcome::retry, .code = 500, .error = "500", .suspect = true};
}

// Answers a batch that has a body beginning with "bad" with `failure`.
auto failing_bad(const queue_result& failure) {
  return [failure](const sent_batch& batch) {
    const auto is_bad = [](const queue_message& m) { return m.body.starts_with("bad"); };
    return std::ranges::any_of(batch, is_bad) ? failure : queue_result{};
  };
}

TEST(BadMessages, A500IsADeadLetterOnlyAfterFiveFailuresWithASuccessBetweenEach) {
  for (const auto order : {proto::Rule::NONE, proto::Rule::DEVICE}) {
    auto o = like_a_webhook(order);
    o.rule.set_in_flight_max(1);  // all devices share one lane
    outbound_world w(o);
    w.store("faulty", "bad");
    w.store("faulty", "behind");
    w.serve(60s, failing_bad(http_500()));
    const bool ordered = order == proto::Rule::DEVICE;
    EXPECT_EQ(w.sent_bodies(), ordered ? bodies{} : bodies{"behind"});
    for (int accepted = ordered ? 0 : 1; accepted < 4; ++accepted) {
      EXPECT_TRUE(w.dead.empty()) << accepted;
      w.store("healthy", "good");
      w.serve(60s, failing_bad(http_500()));
    }
    ASSERT_EQ(w.dead.size(), 1u);
    EXPECT_EQ(w.dead[0].record, record_of("faulty", "bad"));
    EXPECT_EQ(std::ranges::count(w.sent_bodies(), "behind"), 1);
    EXPECT_TRUE(w.disk.empty());
    EXPECT_EQ(w.core.status(w.now).state, "running");
  }
}

TEST(BadMessages, WhatOtherRulesSendToTheEndpointCountsAsASuccess) {
  outbound_world w(like_a_webhook());
  w.store("faulty", "bad");
  uint64_t accepted = 0;
  const int requests = w.serve(60s, [&](const sent_batch&) {
    queue_result r = http_500();
    r.accepted_at_start = r.accepted_at_end = ++accepted;
    return r;
  });
  EXPECT_EQ(requests, 5);
  EXPECT_EQ(w.dead.size(), 1u);
}

TEST(BadMessages, AnEndpointThatFailsEverythingGetsNoDeadLetterAndNoFlood) {
  outbound_world w(like_a_webhook(proto::Rule::DEVICE));
  for (int i = 0; i < 3000; ++i) w.store(std::to_string(i % 1000), std::to_string(10000 + i));
  w.serve(300s, [](const sent_batch&) { return http_500(); });
  EXPECT_LT(w.serve(60s, [](const sent_batch&) { return http_500(); }), 300);
  w.serve(30s, [](const sent_batch&) { return queue_result{}; });
  EXPECT_TRUE(w.dead.empty());
  ASSERT_EQ(w.sent.size(), 3000u);
  std::map<int, int> last;
  for (const auto& body : w.sent_bodies()) {
    const int n = std::stoi(body);
    EXPECT_LT(std::exchange(last[n % 1000], n), n);
  }
}

TEST(BadMessages, ARunOfThemHoldsBackNoOtherMessage) {
  for (const queue_result& failure : {http_500(), queue_result{outcome::refused, 400, "400"}}) {
    outbound_world w(like_a_webhook());
    for (int i = 0; i < 150; ++i) w.store("faulty", "bad");
    w.serve(3s, failing_bad(failure));
    EXPECT_EQ(w.core.status(w.now).state, failure.suspect ? "retrying" : "misconfigured");
    w.store("faulty", "good");
    w.serve(3s, failing_bad(failure));
    EXPECT_EQ(w.sent_bodies(), bodies{"good"});
    EXPECT_EQ(w.dead.size(), failure.suspect ? 0u : 150u);
  }
}

TEST(BadMessages, OtherErrorsNeverMakeADeadLetterButTheOperatorCan) {
  const queue_result timeout{.what = outcome::retry, .error = "late", .timed_out = true};
  for (const queue_result& failure :
       {queue_result{outcome::retry, 503, "503"}, timeout, queue_result{outcome::retry, 0, "reset"},
        queue_result{outcome::misconfigured, 403, "403"}}) {
    auto o = like_a_webhook(proto::Rule::DEVICE);
    o.rule.set_in_flight_max(2);
    outbound_world w(o);
    EXPECT_FALSE(w.core.skip(w.now));
    for (int i = 0; i < 8; ++i) w.store("d" + std::to_string(i), i == 3 ? "bad" : "good");
    w.store("d3", "behind");
    for (int i = 0; i < 40; ++i) {
      w.store("d" + std::to_string(10 + i), "good");
      w.serve(10s, failing_bad(failure));
    }
    EXPECT_EQ(w.sent_bodies(), bodies(47, "good")) << failure.error;
    EXPECT_TRUE(w.dead.empty());
    EXPECT_TRUE(w.core.skip(w.now));
    w.settle();
    w.serve(1s, failing_bad(failure));
    ASSERT_EQ(w.dead.size(), 1u);
    EXPECT_EQ(w.dead[0].record, record_of("d3", "bad"));
    EXPECT_TRUE(w.disk.empty());
  }
}

TEST(BadMessages, ASkipHitsNoOtherMessageWhenTheFailingOnePassesAfterAll) {
  outbound_world w(like_a_webhook());
  for (const char* body : {"failing", "innocent"}) w.store("c", body);
  w.advance(1s);
  w.answer(outcome::retry);
  w.advance(60s);
  ASSERT_EQ(w.flying.size(), 1u);
  ASSERT_TRUE(w.core.skip(w.now));
  w.serve(10ms, [](const sent_batch&) {
    return queue_result{.what = outcome::retry, .error = {}, .delivered = {0}};
  });
  w.serve(5s, [](const sent_batch&) { return queue_result{}; });
  EXPECT_EQ(w.sent_bodies(), (bodies{"failing", "innocent"}));
  EXPECT_TRUE(w.dead.empty());
}

TEST(BadMessages, WhileTheDeadLettersAreFullTheMessageStaysAndOthersPass) {
  outbound_world w(like_a_webhook());
  const auto backend = failing_bad({outcome::refused, 400, "400"});
  w.dead_max = 1;
  for (const char* body : {"bad 1", "bad 2", "good"}) w.store("c", body);
  w.serve(5s, backend);
  EXPECT_EQ(w.sent_bodies(), bodies{"good"});
  EXPECT_EQ(w.core.status(w.now).state, "blocked");
  EXPECT_EQ(w.core.status(w.now).lag, 1u);
  w.dead.clear();
  w.serve(2s, backend);
  EXPECT_EQ(w.dead.size(), 1u);
  EXPECT_EQ(w.core.status(w.now).state, "running");
  EXPECT_TRUE(w.disk.empty());
}

TEST(Backlogs, BatchesShrinkAfterATimeoutAndGrowWhenTheBackendIsFastAgain) {
  outbound_world w(like_a_webhook());
  size_t possible = 10, largest = 0;
  const auto backend = [&](const sent_batch& batch) {
    largest = std::max(largest, batch.size());
    return queue_result{.what = batch.size() > possible ? outcome::retry : outcome::ok,
                        .error = {},
                        .timed_out = batch.size() > possible};
  };
  for (int i = 0; i < 300; ++i) w.store("c", "x");
  w.serve(5s, backend);
  EXPECT_EQ(w.sent.size(), 300u);
  possible = 100;
  largest = 0;
  for (int i = 0; i < 3000; ++i) w.store("c", "x");
  w.serve(5s, backend);
  EXPECT_EQ(largest, 100u);
}

TEST(Backlogs, OnlyTheRestOfABatchIsRepeatedAndProgressEndsTheBackoff) {
  auto o = like_a_webhook();
  o.limits.order = message_queue::ordering::total;
  outbound_world w(o);
  bodies all;
  for (int i = 0; i < 100; ++i) w.store("c", all.emplace_back(std::to_string(i)));
  w.serve(6s, [](const sent_batch& batch) {
    return batch.size() <= 2
               ? queue_result{}
               : queue_result{
                     .what = outcome::retry, .code = 0x97, .error = {}, .delivered = {0, 1}};
  });
  EXPECT_EQ(w.sent_bodies(), all);
}

// Accepts five requests in each second, unless they have a bad message.
auto with_request_quota(const outbound_world& w, const queue_result& failure) {
  return [&w, failure, used = std::map<int64_t, int>()](const sent_batch& batch) mutable {
    return ++used[w.now.ms / 1000] > 5 ? failure : failing_bad(failure)(batch);
  };
}

TEST(Backlogs, AQuotaOfRequestsIsNotSpentOnSingleMessages) {
  const queue_result wait{.what = outcome::retry, .code = 429, .error = "wait", .retry_after = 1s};
  for (const queue_result& failure : {queue_result{outcome::retry, 429, "429"}, wait, http_500()}) {
    for (const auto order : {proto::Rule::NONE, proto::Rule::DEVICE}) {
      SCOPED_TRACE(failure.error + ", order " + std::to_string(order));
      auto o = like_a_webhook(order);
      o.rule.set_paused(true);
      outbound_world w(o);
      for (int i = 0; i < 30'000; ++i) w.store(std::to_string(i % 200), "x");
      w.change([](auto& next) { next.rule.set_paused(false); });
      w.serve(60s, with_request_quota(w, failure));
      EXPECT_GT(w.sent.size(), 15'000u);  // half of what the quota allows
      // A good message that gets 500 again and again cannot be told from a bad one.
      EXPECT_LE(w.dead.size(), failure.suspect ? 10u : 0u);
    }
  }
}

TEST(BadMessages, OneIsFoundAlthoughTheBackendAlsoFailsGoodRequests) {
  outbound_world w(like_a_webhook(proto::Rule::DEVICE));
  int requests = 0;
  for (int i = 0; i < 6000; ++i) {
    w.store(std::to_string(i % 20), i == 1050 ? "bad" : "good");
    if (i % 100 == 99)
      w.serve(1s, [&](const sent_batch& batch) {
        return ++requests % 10 == 0 ? http_500() : failing_bad(http_500())(batch);
      });
  }
  EXPECT_EQ(w.dead.size(), 1u);
  EXPECT_EQ(w.sent.size(), 5999u);
}

TEST(Backlogs, TheRateIsKeptAndReached) {
  auto o = like_a_webhook();
  o.rule.set_messages_per_second_max(100);
  outbound_world w(o);
  for (int i = 0; i < 1000; ++i) w.store("c", "x");
  for (int second = 0; second < 5; ++second) {
    w.sent.clear();
    w.serve(1s, [](const sent_batch&) { return queue_result{}; });
    EXPECT_GE(w.sent.size(), 95u);
    EXPECT_LE(w.sent.size(), 105u);
  }
}

TEST(Backlogs, EachAttemptChecksTheExpiry) {
  outbound_world w(like_a_webhook());
  for (const uint32_t expiry_s : {0, 2, 600}) {
    device_message m;
    m.topic = m.payload = "x";
    m.born_ms = w.now.ms;
    m.expiry_s = expiry_s;
    std::string record;
    append_record(m, record);
    w.core.store(expiry_s, record, 1, w.now);
    w.settle();
  }
  w.serve(6s, [](const sent_batch&) { return queue_result{outcome::retry, 0, "down"}; });
  w.serve(1s, [](const sent_batch&) { return queue_result{}; });
  ASSERT_EQ(w.sent.size(), 1u);
  EXPECT_EQ(std::ranges::count(w.sent[0].properties, property{"mqtt5MsgExpireInterval", "594"}), 1);
  EXPECT_EQ(w.core.status(w.now).expired, 2u);
  EXPECT_TRUE(w.disk.empty());
}

TEST(Backlogs, MessagesKeepTheSourceOfTheirStart) {
  batch_options o = like_a_webhook();
  o.source = "new";
  o.former = {{2, "first"}, {3, "second"}};
  device_message m;
  m.topic = m.payload = "x";
  batch_builder singles(o, 1);
  for (uint64_t n = 1; n <= 3; ++n) singles.add(m, n, 30);
  bodies ids;
  for (const auto& one : singles.finish()) ids.push_back(one.message_id);
  EXPECT_EQ(ids, (bodies{"first-1", "second-2", "new-3"}));
  o.rule.set_format(proto::Rule::ENVELOPE);
  batch_builder envelope(o, 1);
  EXPECT_EQ(envelope.add(m, 1, 30), batch_builder::added);
  EXPECT_EQ(envelope.add(m, 2, 30), batch_builder::full);
}

// Every kind of answer at random, with skips and reloads.
TEST(BadMessages, NothingIsLostRepeatedOrReorderedInChaos) {
  const uint64_t first = fakes::seeded_random().seed();
  for (uint64_t seed = first; seed < first + 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    auto o = like_a_webhook(proto::Rule::DEVICE);
    o.rule.set_in_flight_max(1 + random() % 4);
    o.rule.set_retry_min_ms(10);
    o.rule.set_retry_max_ms(100);
    o.window_bytes_max = 5000;
    outbound_world w(o);
    const auto backend = [&](const sent_batch& batch) {
      const std::vector<queue_result> answers{
          http_500(),
          {outcome::retry, 503, "503"},
          {.what = outcome::retry, .error = {}, .timed_out = true},
          {.what = outcome::retry, .error = {}, .delivered = {0}},
          {outcome::refused, 400, "400"},
          {}};
      const bool bad =
          std::ranges::any_of(batch, [](const auto& m) { return m.body.ends_with("7"); });
      return bad ? answers[0] : answers[random() % answers.size()];
    };
    for (int i = 0; i < 500; ++i) {
      const std::string client(1, static_cast<char>('a' + random() % 6));
      w.store(client, client + std::to_string(1000 + i));
      if (random() % 3 == 0) w.serve(20ms, backend);
      if (random() % 50 == 0) w.core.skip(w.now);
      if (random() % 100 == 0) w.change([](auto&) {});
      w.settle();
    }
    w.serve(20s, [](const sent_batch&) { return queue_result{}; });
    EXPECT_EQ(w.sent.size() + w.dead.size(), 500u);
    EXPECT_TRUE(w.disk.empty());
    std::map<char, std::string> last;
    for (const auto& body : w.sent_bodies()) EXPECT_LT(std::exchange(last[body[0]], body), body);
  }
}

}  // namespace
}  // namespace dunlin::rules
