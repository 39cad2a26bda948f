// While it lives, the next so many bytes that the process allocates lie in pages of 2 MiB, where
// the system allows that. A node that starts with a million sessions would otherwise spend a third
// of its time on page faults.
//
// Not mimalloc's own option for it: that never gives such memory back, and it takes pages that the
// machine has set aside, which ends a process in a container that may not use them.
#pragma once

#include <mimalloc.h>
#include <sys/mman.h>

#include <cstddef>

// Null in a program that is not linked with mimalloc.
#pragma weak mi_reserve_os_memory_ex
#pragma weak mi_arena_area

namespace dunlin::guard {

class large_pages {
 public:
  explicit large_pages(size_t bytes) {
    mi_arena_id_t arena{};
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
