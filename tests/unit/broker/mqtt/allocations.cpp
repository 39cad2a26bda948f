#include "tests/unit/broker/mqtt/allocations.hpp"

#include <atomic>
#include <cstdlib>
#include <new>

namespace {
std::atomic<size_t> count{0};
std::atomic<size_t> bytes{0};
}  // namespace

// In a file of its own, because the compiler may remove a pair of new and free that it can inline.
void* operator new(size_t size) {
  count.fetch_add(1, std::memory_order_relaxed);
  bytes.fetch_add(size, std::memory_order_relaxed);
  if (void* p = std::malloc(size)) return p;
  std::abort();
}
// Otherwise a sanitizer's own version would allocate what the operators below free.
void* operator new(size_t size, const std::nothrow_t&) noexcept { return operator new(size); }
void operator delete(void* p) noexcept { std::free(p); }
void operator delete(void* p, size_t) noexcept { std::free(p); }

namespace dunlin::mqtt {

size_t allocation_count() { return count.load(std::memory_order_relaxed); }
size_t allocated_bytes() { return bytes.load(std::memory_order_relaxed); }

}  // namespace dunlin::mqtt
