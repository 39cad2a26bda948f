#include "broker/guard/kept_memory.hpp"

#include <gtest/gtest.h>

namespace dunlin::guard {
namespace {

constexpr uint64_t mib = 1 << 20, none = ~0ull;

TEST(KeptMemory, IsAPartOfTheMemoryAndWellBelowTheOverloadProtection) {
  policy p;
  p.overload.enabled = true;
  EXPECT_EQ(kept_memory_max(p, 1000 * mib), 500 * mib);
  p.kept_memory_bytes = 100 * mib;
  EXPECT_EQ(kept_memory_max(p, 1000 * mib), 100 * mib);
  p.kept_memory_bytes = 900 * mib;
  EXPECT_LT(kept_memory_max(p, 1000 * mib), 600 * mib);  // the protection begins at 850
  p.overload.memory_high_bytes = 240 * mib;
  EXPECT_EQ(kept_memory_max(p, 1000 * mib), 140 * mib) << "the program needs the rest";
  p.overload.enabled = false;
  EXPECT_EQ(kept_memory_max(p, 1000 * mib), 900 * mib);
  EXPECT_EQ(kept_memory_max({}, 0), none) << "the memory of the machine is not known";
}

TEST(KeptMemory, TakesLessAndLessUntilItIsFull) {
  kept_memory m;
  EXPECT_EQ(m.queue_max(false), none);
  m.check({.bytes = 160 * mib}, 1000 * mib, 0);  // in blocks of 200 MiB
  EXPECT_FALSE(m.is_short());
  EXPECT_EQ(m.queue_max(false), 200 * mib);
  EXPECT_EQ(m.queue_max(true), 900 * mib);
  m.check({.bytes = 720 * mib}, 1000 * mib, 0);
  EXPECT_TRUE(m.is_short());
  EXPECT_EQ(m.queue_max(false), 25 * mib);
  EXPECT_EQ(m.queue_max(true), 200 * mib);
  m.check({.bytes = 720 * mib, .copies = 3 * mib}, 1000 * mib, 0);
  EXPECT_EQ(m.queue_max(false), 0u);
  EXPECT_EQ(m.queue_max(true), 8 * mib);
  m.check({.bytes = 2000 * mib}, 1000 * mib, 0);
  EXPECT_EQ(m.queue_max(true), 0u);
  m.check({.bytes = 2000 * mib}, none, 0);
  EXPECT_EQ(m.queue_max(false), none);
  EXPECT_FALSE(m.is_short());
}

}  // namespace
}  // namespace dunlin::guard
