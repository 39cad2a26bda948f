// DUNLIN_INVARIANT(condition): an assertion that release builds check too. A violation is a bug in
// Dunlin, and the process aborts rather than continue with corrupt session state.
#pragma once

#include <cstdio>
#include <cstdlib>

namespace dunlin {

[[noreturn, gnu::cold]] inline void invariant_violated(const char* condition, const char* file,
                                                       int line) {
  (void)std::fprintf(stderr, "%s:%d: invariant violated: %s; please report this bug\n", file, line,
                     condition);
  std::abort();
}

}  // namespace dunlin

#define DUNLIN_INVARIANT(condition) \
  ((condition) ? void() : ::dunlin::invariant_violated(#condition, __FILE__, __LINE__))
