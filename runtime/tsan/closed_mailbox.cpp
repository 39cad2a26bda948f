// Orders the deletion of an ending actor's last messages after their sending.
//
// A message can arrive after told<>::cleanup() has synchronized with the senders, and before CAF
// closes the mailbox in uninstrumented code. So each deletion synchronizes again.
#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>
#include <caf/scheduled_actor.hpp>

#include <utility>

namespace caf {
namespace {

void*& ending_actor() {
  thread_local void* actor = nullptr;
  return actor;
}

}  // namespace

bool scheduled_actor::cleanup(error&& fail_state, execution_unit* host) {
  using function = bool (*)(scheduled_actor*, error&&, execution_unit*);
  static const auto of_library = reinterpret_cast<function>(
      ::dlsym(RTLD_NEXT, "_ZN3caf15scheduled_actor7cleanupEONS_5errorEPNS_14execution_unitE"));
  void* outer = std::exchange(ending_actor(), this);
  const bool result = of_library(this, std::move(fail_state), host);
  ending_actor() = outer;
  return result;
}

void memory_managed::request_deletion(bool /*decremented_rc*/) const noexcept {
  if (ending_actor()) __tsan_acquire(ending_actor());
  delete this;
}

}  // namespace caf
