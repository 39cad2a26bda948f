#include "storage/group_commit.hpp"

#include <gtest/gtest.h>

#include <optional>

namespace dunlin::storage {
namespace {

// Its pacer has no tokens left.
class paced_writer {
 public:
  static constexpr uint64_t century_ms = uint64_t{100} * 365 * 86'400'000;

  explicit paced_writer(uint64_t interval_ms = century_ms) {
    thread.emplace(
        [this](std::vector<int>& items) {
          const std::lock_guard lock(mutex_);
          if (!items.empty()) sizes_.push_back(items.size());
          handled_.notify_one();
          return group_commit<int>::no_wake;
        },
        interval_ms);
    for (int i = 0; i < batch_pacer::tokens_max; ++i) {
      thread->push_paced(0);
      EXPECT_EQ(next_group(), 1u);
    }
  }
  ~paced_writer() { thread.reset(); }

  // Gives the thread time to take the items too early.
  void push_paced(size_t count) {
    for (size_t i = 0; i < count; ++i) thread->push_paced(0);
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  size_t next_group() {
    std::unique_lock lock(mutex_);
    handled_.wait(lock, [this] { return seen_ < sizes_.size(); });
    return sizes_[seen_++];
  }

  std::optional<group_commit<int>> thread;

 private:
  std::mutex mutex_;
  std::condition_variable handled_;
  std::vector<size_t> sizes_;
  size_t seen_ = 0;
};

TEST(GroupCommit, AnUrgentItemTakesThePacedOnesAlong) {
  paced_writer w;
  w.push_paced(3);
  w.thread->push(0);
  EXPECT_EQ(w.next_group(), 4u);
}

TEST(GroupCommit, AFullGroupAndAStopEndTheWait) {
  paced_writer w;
  w.push_paced(batch_pacer::full_messages - 1);
  w.push_paced(3);
  const size_t first = w.next_group();
  EXPECT_GE(first, batch_pacer::full_messages);
  w.push_paced(1);
  w.thread.reset();
  EXPECT_EQ(first + w.next_group(), batch_pacer::full_messages + 3);
}

TEST(GroupCommit, APacedItemNeedsNoFurtherPush) {
  for (const uint64_t interval_ms : {0, 20}) {
    paced_writer w(interval_ms);
    w.push_paced(1);
    EXPECT_EQ(w.next_group(), 1u);
  }
}

}  // namespace
}  // namespace dunlin::storage
