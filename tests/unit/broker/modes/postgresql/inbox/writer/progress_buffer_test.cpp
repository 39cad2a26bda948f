#include "broker/modes/postgresql/inbox/writer/progress_buffer.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace dunlin::inbox {
namespace {

class ProgressBuffer : public testing::Test {
 protected:
  static constexpr uint64_t start_ms = 10'000, soon_ms = start_ms + progress_buffer::prompt_ms;

  void acknowledge(int64_t queue, uint64_t from, uint64_t to) {
    buffer_.add({.queue = queue}, {from, to, 0, to - from, 100 * (to - from)}, start_ms, deferral_);
  }
  std::vector<queue_change> due_at(uint64_t now_ms) {
    append_builder b(0);
    EXPECT_TRUE(buffer_.move_to(b, now_ms, 1000));
    return b.queues();
  }

  progress_buffer buffer_;
  progress_buffer::deferral deferral_{5000, 100'000, 1 << 30};
};

TEST_F(ProgressBuffer, AcknowledgementsWithinTheIntervalShareOneWrite) {
  acknowledge(1, 4, 5);
  acknowledge(1, 5, 7);
  EXPECT_TRUE(due_at(start_ms + 4999).empty());
  const auto written = due_at(start_ms + 5000);
  ASSERT_EQ(written.size(), 1u);
  EXPECT_EQ(written[0].done.acked_from, 4u);
  EXPECT_EQ(written[0].done.acked, 7u);
  EXPECT_EQ(written[0].done.freed_messages, 3u);
  EXPECT_EQ(written[0].done.freed_bytes, 300u);
  EXPECT_TRUE(due_at(start_ms + 20'000).empty());
}

TEST_F(ProgressBuffer, TheSeventeenthMessageEndsTheDeferral) {
  acknowledge(1, 0, 16);
  EXPECT_TRUE(due_at(soon_ms).empty());
  acknowledge(1, 16, 17);
  EXPECT_EQ(due_at(soon_ms).size(), 1u);
}

TEST_F(ProgressBuffer, NothingIsDeferredWithoutAnIntervalOrWithSmallQueues) {
  using deferral = progress_buffer::deferral;
  for (const deferral& d :
       {deferral{0, 100'000, 1 << 30}, {5000, 99, 1 << 30}, {5000, 1000, 999}}) {
    deferral_ = d;
    acknowledge(1, 0, 1);
    EXPECT_EQ(due_at(soon_ms).size(), 1u);
  }
}

TEST_F(ProgressBuffer, AFullCallTakesOnlyWhatIsUrgentOrAddsNoRow) {
  for (const int64_t queue : {1, 2, 3, 4}) acknowledge(queue, 0, 20);
  buffer_.add_urgent({.queue = 3}, {20, 20, 21});
  buffer_.remove(4);
  append_builder b(0);
  b.set_progress({}, 1, {});
  EXPECT_FALSE(buffer_.move_to(b, soon_ms, 1));
  ASSERT_EQ(b.rows(), 2u);
  EXPECT_EQ(b.queues()[0].done.acked, 20u);
  EXPECT_EQ(b.queues()[1].done.released, 21u);
  const auto rest = due_at(soon_ms);
  ASSERT_EQ(rest.size(), 1u);
  EXPECT_EQ(rest[0].queue, 2);
}

}  // namespace
}  // namespace dunlin::inbox
