// Runs a simulation so that its result depends on the seed alone.
//
// The order of Abseil's hash tables depends on addresses, and the broker uses std::random_device.
// So each run gets a process of its own, with a heap at a fixed address and a seeded device.
// The calling process must not have run broker code, whose static state the child would inherit.
//
//   const run_result r = run_isolated(seed, [] { return to_text(simulate(...)); });
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace dunlin::sim {

// Sanitizers need their own allocator.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define DUNLIN_EXACT_REPLAY 0
#else
#define DUNLIN_EXACT_REPLAY 1
#endif

struct run_result {
  std::string value{};   // what the function has returned
  std::string errors{};  // its standard error, and the status of a process that has failed
};

run_result run_isolated(uint64_t seed, const std::function<std::string()>& run);

// The same heap and device for this thread, without a new process. The result then also depends on
// earlier runs in the process.
void begin_replay(uint64_t seed);
void end_replay();
// Until the next begin_replay(), std::random_device returns only this number.
void fix_random_device(unsigned int number);

}  // namespace dunlin::sim
