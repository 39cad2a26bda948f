#include "broker/modes/postgresql/spool/write_queue.hpp"

#include <gtest/gtest.h>

#include <random>
#include <set>

#include "tests/fakes/random.hpp"

namespace dunlin::spool {
namespace {

// One source, and its rows in the database.
struct WriteQueue : testing::Test {
  void append(bool may_hold) {
    const uint64_t sequence = appended++;
    const auto answer = [this, sequence](const absl::Status&) { EXPECT_EQ(sequence, answered++); };
    q.add({1, "r", {sequence, sequence, 1, 0, records}, answer, sequence}, may_hold);
  }
  void commit(const write_queue::batch& b) {
    for (const auto& i : b.items) rows.insert(i.entry.sequence);
    for (const auto& [source, before] : b.removals)
      rows.erase(rows.begin(), rows.lower_bound(before));
    q.finish(b.items);
    for (const auto& i : b.items)
      if (i.answer) i.answer(absl::OkStatus());
  }

  write_queue q;
  std::shared_ptr<const std::string> records = std::make_shared<const std::string>(1 << 20, 'x');
  uint64_t appended = 0, answered = 0;
  std::set<uint64_t> rows;
};

TEST_F(WriteQueue, WhatIsRemovedInTimeNeedsNoCall) {
  for (int i = 0; i < 200; ++i) {
    append(true);
    q.remove(1, appended);
  }
  q.queue_held(UINT64_MAX);
  EXPECT_EQ(answered, 200u);
  EXPECT_FALSE(q.has_items() || q.has_removals() || q.has_unwritten(1));
}

TEST_F(WriteQueue, AnEntryCountsAsWrittenUntilItsRemovalHasEnded) {
  append(true);
  EXPECT_FALSE(q.has_written(1));
  q.queue_held_of(1);
  commit(q.take(SIZE_MAX));
  EXPECT_TRUE(q.has_written(1));
  q.remove(1, appended);
  EXPECT_TRUE(q.has_written(1));
  const auto removal = q.take(SIZE_MAX);
  EXPECT_TRUE(q.has_written(1));
  commit(removal);
  EXPECT_FALSE(q.has_written(1));
}

TEST_F(WriteQueue, HeldEntriesAreWrittenByAgeAndBeforeADurableOne) {
  for (int i = 0; i < 3; ++i) append(true);
  q.queue_held(0);
  commit(q.take(SIZE_MAX));
  EXPECT_EQ(rows.size(), 1u);
  append(false);
  EXPECT_EQ(answered, 3u);
  commit(q.take(SIZE_MAX));
  EXPECT_EQ(rows.size(), 4u);
}

TEST_F(WriteQueue, AnswersStopAtTheLimit) {
  for (int i = 0; i < 70; ++i) append(true);
  EXPECT_EQ(answered, write_queue::answered_bytes_max / records->size());
  commit(q.take(SIZE_MAX));
  append(true);
  EXPECT_EQ(answered, 71u);
}

TEST_F(WriteQueue, TheRowsHaveNoGapAndNoneIsLeftBehind) {
  std::mt19937 random(fakes::seeded_random().seed());
  write_queue::batch in_flight;
  uint64_t removed = 0;
  for (int step = 0; step < 20'000; ++step) {
    if (random() % 2 == 0) append(random() % 10 != 0);
    if (random() % 8 == 0) q.remove(1, removed += random() % (answered - removed + 1));
    if (random() % 8 == 0) q.queue_held(removed + random() % 8);
    if (random() % 3 == 0) {
      commit(in_flight);
      in_flight = q.take(2 * records->size());
    }
    ASSERT_TRUE(rows.empty() || *rows.rbegin() - *rows.begin() + 1 == rows.size()) << step;
  }
  commit(in_flight);
  q.queue_held(UINT64_MAX);
  commit(q.take(SIZE_MAX));
  EXPECT_EQ(rows.size(), appended - removed);
}

}  // namespace
}  // namespace dunlin::spool
