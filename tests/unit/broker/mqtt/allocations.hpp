// Counts calls of operator new in a program that links this library. Only for one thread.
//
//   size_t before = allocation_count();  f();  EXPECT_EQ(allocation_count() - before, 0u);
#pragma once

#include <cstddef>

namespace dunlin::mqtt {

size_t allocation_count();
size_t allocated_bytes();

}  // namespace dunlin::mqtt
