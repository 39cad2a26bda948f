#include <gtest/gtest.h>

#include "rules/outbound/core.hpp"
#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

// A paused rule whose spool answers at once.
struct shared_rule {
  explicit shared_rule(proto::Rule::Acknowledge when, record_kind kind = record_kind::message)
      : core(options_of(when, kind), {.source = "s", .is_shared = true, .batch_interval_ms = 20}) {}

  static outbound_options options_of(proto::Rule::Acknowledge when, record_kind kind) {
    outbound_options o;
    o.rule.set_acknowledge(when);
    o.rule.set_paused(true);
    o.kind = kind;
    return o;
  }
  // One millisecond later.
  void store(int client, bool is_will = false) {
    now = {now.at + 1ms, now.ms + 1};
    core.store(1, record_of(std::to_string(client), "x"), 1, now, is_will);
    for (const auto& e : core.take_effects())
      if (const auto* w = std::get_if<effect::write_entry>(&e)) {
        durable.push_back(w->durable);
        core.entry_written(absl::OkStatus(), now);
      }
  }

  outbound_core core;
  instant now{std::chrono::steady_clock::time_point{} + 1h, 1000};
  std::vector<bool> durable;  // of each write
};

TEST(SharedSpool, WritesArePacedOnlyForManyClients) {
  shared_rule few(proto::Rule::STORED), many(proto::Rule::STORED);
  for (int i = 0; i < 1005; ++i) {
    few.store(i % 8);
    many.store(i);
  }
  EXPECT_EQ(few.durable.size(), 1005u);
  EXPECT_LE(many.durable.size(), 75u);
  EXPECT_EQ(many.core.due(), many.now.at + 15ms);
}

TEST(SharedSpool, TheTimerAStopAndATakeoverEndTheWait) {
  for (const auto end :
       {&outbound_core::wake, &outbound_core::stop, &outbound_core::hurry_next_round}) {
    shared_rule r(proto::Rule::STORED);
    for (int i = 0; i < 105; ++i) r.store(i);
    ASSERT_TRUE(r.core.has_next_round());
    (r.core.*end)(end == &outbound_core::wake ? instant{r.core.due(), r.now.ms + 15} : r.now);
    EXPECT_FALSE(r.core.has_next_round() || r.core.idle());
  }
}

TEST(SharedSpool, WillsEventsAndTheBacklogOfASlowBackendAreDurable) {
  shared_rule r(proto::Rule::DELIVERED), status(proto::Rule::DELIVERED, record_kind::event);
  for (const bool is_will : {false, true, false}) r.store(0, is_will);
  r.now.ms += spool_hold_ms;
  r.store(0);
  EXPECT_EQ(r.durable, (std::vector{false, true, false, true}));
  status.store(0);
  EXPECT_EQ(status.durable, std::vector{true});
}

// Whether a rule takes a message so long after one of this size, which it has not sent.
bool takes_more(bool is_short_of_space, size_t bytes, int64_t after_ms, uint32_t linger_ms = 0) {
  outbound_options o = shared_rule::options_of(proto::Rule::STORED, record_kind::message);
  o.rule.set_linger_ms(linger_ms);
  outbound_core core(o, {.source = "s", .is_shared = true, .shared_bytes_max = 32'000});
  core.set_short_of_space(is_short_of_space);
  instant now{std::chrono::steady_clock::time_point{} + 1h, 1000};
  core.store(1, record_of("c", std::string(bytes, 'x')), 1, now);
  core.entry_written(absl::OkStatus(), now);
  now.ms += after_ms;
  core.store(2, record_of("c", "x"), 1, now);
  return core.status(now).refused == 0;
}

TEST(SharedSpool, OnlyARuleWithABacklogYieldsWhenSpaceIsShort) {
  EXPECT_TRUE(takes_more(false, 1000, 60'000));
  EXPECT_TRUE(takes_more(true, 1000, 999));
  EXPECT_FALSE(takes_more(true, 1000, 1000));
  EXPECT_TRUE(takes_more(true, 10, 9999));
  EXPECT_FALSE(takes_more(true, 10, 10'000));
  EXPECT_TRUE(takes_more(true, 1000, 30'999, 30'000));
}

}  // namespace
}  // namespace dunlin::rules
