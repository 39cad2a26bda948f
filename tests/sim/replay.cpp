#include "tests/sim/replay.hpp"

#include <absl/container/flat_hash_set.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <random>
#include <utility>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#endif

namespace dunlin::sim {
namespace {

// Each power of two has a region and a free list.
class fixed_heap {
 public:
  fixed_heap() {
    void* const wanted = std::bit_cast<void*>(base);
    if (mmap(wanted, regions * region_bytes, PROT_READ | PROT_WRITE,
             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0) != wanted) {
      std::fputs("the simulation's heap cannot be mapped at its fixed address\n", stderr);
      std::abort();
    }
  }
  static bool contains(void* p) { return region_of(p) < regions; }

  // Null if the region is full.
  void* allocate(size_t bytes) {
    const size_t r = std::bit_width(std::max<size_t>(bytes, 16) - 1);
    if (r >= regions) return nullptr;
    if (free_[r]) return std::exchange(free_[r], *static_cast<void**>(free_[r]));
    if (used_[r] == region_bytes) return nullptr;
    const size_t offset = std::exchange(used_[r], used_[r] + (size_t{1} << r));
    return std::bit_cast<void*>(base + r * region_bytes + offset);
  }
  void release(void* p) { *static_cast<void**>(p) = std::exchange(free_[region_of(p)], p); }

 private:
  static constexpr uintptr_t base = uintptr_t{1} << 36;
  static constexpr size_t regions = 28, region_bytes = size_t{1} << 30;
  static size_t region_of(void* p) { return (std::bit_cast<uintptr_t>(p) - base) / region_bytes; }

  std::array<void*, regions> free_{};
  std::array<size_t, regions> used_{};
};

thread_local fixed_heap* heap = nullptr;  // set only in the thread of a simulation
thread_local std::mt19937 entropy;
thread_local std::optional<unsigned int> fixed_number;

std::string read_and_close(int file) {
  std::string text(lseek(file, 0, SEEK_END), '\0');
  if (pread(file, text.data(), text.size(), 0) != std::ssize(text)) std::abort();
  close(file);
  return text;
}

}  // namespace

void begin_replay(uint64_t seed) {
  if (DUNLIN_EXACT_REPLAY) {
    static fixed_heap only;
    heap = &only;
  }
  entropy.seed(seed);
  fixed_number.reset();
}

void end_replay() { heap = nullptr; }

void fix_random_device(unsigned int number) { fixed_number = number; }

run_result run_isolated(uint64_t seed, const std::function<std::string()>& run) {
  const int value = memfd_create("value", 0), errors = memfd_create("errors", 0);
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    dup2(errors, STDERR_FILENO);
#ifdef __SANITIZE_ADDRESS__
    const rlimit cpu_s{900, 900};  // that build is not optimized
#else
    const rlimit cpu_s{60, 60};  // ends a run that loops
#endif
    setrlimit(RLIMIT_CPU, &cpu_s);
    begin_replay(seed);
    const std::string text = run();
#ifdef __SANITIZE_ADDRESS__
    __lsan_do_leak_check();
#endif
    _exit(write(value, text.data(), text.size()) == std::ssize(text) ? 0 : 1);
  }
  int status = -1;
  if (child > 0) waitpid(child, &status, 0);
  run_result result{read_and_close(value), read_and_close(errors)};
  if (status != 0) result.errors += "the process ended with wait status " + std::to_string(status);
  return result;
}

}  // namespace dunlin::sim

// These definitions take precedence over those of the shared libraries.

unsigned int std::random_device::_M_getval() {
  return dunlin::sim::fixed_number ? *dunlin::sim::fixed_number : dunlin::sim::entropy();
}

#if DUNLIN_EXACT_REPLAY
[[gnu::noinline]] void* operator new(size_t bytes) {
  void* p = dunlin::sim::heap ? dunlin::sim::heap->allocate(bytes) : std::malloc(bytes);
  if (!p) std::abort();
  return p;
}
// What another thread frees is not reused, because the moment would differ between runs.
[[gnu::noinline]] void operator delete(void* p) noexcept {
  if (!dunlin::sim::fixed_heap::contains(p)) return std::free(p);
  if (dunlin::sim::heap) dunlin::sim::heap->release(p);
}
void operator delete(void* p, size_t) noexcept { operator delete(p); }

// The address of this variable seeds all hashes, and nothing reads its value. An absolute address
// also keeps unrelated changes to the program from changing the runs.
#define DUNLIN_QUOTE(name) #name
#define DUNLIN_HASH_SEED(version) \
  "_ZN4absl7" DUNLIN_QUOTE(version) "13hash_internal15MixingHashState5kSeedE"
asm(".globl " DUNLIN_HASH_SEED(ABSL_OPTION_INLINE_NAMESPACE_NAME));
asm(".set " DUNLIN_HASH_SEED(ABSL_OPTION_INLINE_NAMESPACE_NAME) ", 0x400000");

namespace absl {
ABSL_NAMESPACE_BEGIN
// Without NDEBUG, Abseil also shuffles insertions. The name depends on its version.
namespace container_internal {
// NOLINTBEGIN(readability-identifier-naming)
bool ShouldInsertBackwards(size_t, const ctrl_t*) { return false; }
bool ShouldInsertBackwardsForDebug(size_t, size_t, const ctrl_t*) { return false; }
// NOLINTEND(readability-identifier-naming)
}  // namespace container_internal
ABSL_NAMESPACE_END
}  // namespace absl
#endif
