#include "broker/guard/large_pages.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>

namespace dunlin::guard {
namespace {

size_t mapped_bytes() {
  size_t pages = 0;
  std::ifstream("/proc/self/statm") >> pages;
  return pages * static_cast<size_t>(::getpagesize());
}

// The type of an arena's ID differs between mimalloc 2 and 3.
TEST(LargePages, ReserveAnArenaWithTheInstalledAllocator) {
  if (!mi_arena_area) GTEST_SKIP() << "the build uses the system's allocator";
  constexpr size_t bytes = size_t{256} << 20;
  const size_t before = mapped_bytes();
  const large_pages pages(bytes);
  EXPECT_GE(mapped_bytes(), before + bytes);
}

}  // namespace
}  // namespace dunlin::guard
