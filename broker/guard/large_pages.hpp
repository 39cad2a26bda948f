// While it lives, the next so many bytes that the process allocates lie in pages of 2 MiB, where
// the system allows that. A node that starts with a million sessions would otherwise spend a third
// of its time on page faults.
//
// Not mimalloc's own option for it: that never gives such memory back, and it takes pages that the
// machine has set aside, which ends a process in a container that may not use them.
#pragma once

#include <sys/mman.h>

#include <cstddef>

// From mimalloc, if the program is linked with it.
extern "C" {
int mi_reserve_os_memory_ex(size_t size, bool commit, bool allow_large, bool exclusive, int* arena)
    __attribute__((weak));
void* mi_arena_area(int arena, size_t* size) __attribute__((weak));
}

namespace dunlin::guard {

class large_pages {
 public:
  explicit large_pages(size_t bytes) {
    int arena = 0;
    if (bytes < bytes_min || !mi_reserve_os_memory_ex || !mi_arena_area) return;
    if (mi_reserve_os_memory_ex(bytes, false, false, false, &arena) != 0) return;
    begin_ = mi_arena_area(arena, &bytes_);
    ::madvise(begin_, bytes_, MADV_HUGEPAGE);
  }
  ~large_pages() {
    if (begin_) ::madvise(begin_, bytes_, MADV_NOHUGEPAGE);
  }
  large_pages(const large_pages&) = delete;
  large_pages& operator=(const large_pages&) = delete;

 private:
  static constexpr size_t bytes_min = 128 << 20;

  void* begin_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace dunlin::guard
