#include <gtest/gtest.h>

#include "rules/outbound/core.hpp"
#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

// A rule whose spool and backend respond at once. In each millisecond, another client publishes.
struct DiskPacing : ::testing::Test {
  void store(int count, bool may_wait) {
    for (int i = 0; i < count; ++i) {
      now = {now.at + 1ms, now.ms + 1};
      core.store(1, record_of(std::to_string(now.ms), "x"), 1, now, false, may_wait);
      for (auto all = core.take_effects(); !all.empty(); all = core.take_effects())
        for (const auto& e : all) carry_out(e);
    }
  }
  void carry_out(const outbound_effect& e) {
    if (std::holds_alternative<effect::write_entry>(e)) {
      ++writes;
      core.entry_written(absl::OkStatus(), now);
    } else if (const auto* s = std::get_if<effect::send_batch>(&e)) {
      sent += s->batch.size();
      core.batch_sent(s->id, {}, now);
    }
  }

  static outbound_options in_batches() {
    outbound_options o;
    o.limits = {.messages_max = 100, .mixed_properties = true, .records = true};
    return o;
  }

  outbound_core core{in_batches(), {.source = "s", .batch_interval_ms = 10}};
  instant now{std::chrono::steady_clock::time_point{} + 1h, 1000};
  size_t writes = 0, sent = 0;
};

TEST_F(DiskPacing, IdleClientsShareWritesAndDoNotLingerAfterwards) {
  store(1000, true);
  EXPECT_LE(writes, 120u);
  EXPECT_EQ(sent, 1000u);
}

TEST_F(DiskPacing, OtherPublishersNeverWait) {
  store(105, true);
  for (int i = 0; i < 100; ++i) {
    store(1, true);
    ASSERT_TRUE(core.has_next_round());
    store(1, false);
    ASSERT_FALSE(core.has_next_round());
  }
}

}  // namespace
}  // namespace dunlin::rules
