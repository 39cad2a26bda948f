// It is in this folder because the thread sanitizer covers it.
#include "base/locked_ptr.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace dunlin {
namespace {

TEST(LockedPtr, ALoadIsOrderedBeforeTheNextStore) {
  locked_ptr<int> shared(std::make_shared<int>(1));
  std::shared_ptr<int> seen;
  std::atomic<bool> loaded = false;  // relaxed, so that only the pointer orders the two threads
  std::thread reader([&] {
    seen = shared.load();
    loaded.store(true, std::memory_order_relaxed);
  });
  while (!loaded.load(std::memory_order_relaxed)) std::this_thread::yield();
  shared.store(std::make_shared<int>(2));
  reader.join();
  EXPECT_EQ(*seen, 1);
  EXPECT_EQ(*shared.load(), 2);
}

}  // namespace
}  // namespace dunlin
