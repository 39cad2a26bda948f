// Lets the thread sanitizer see the reference counts of CAF and absl::Status.
//
// Debian's libraries decrement them in uninstrumented code, so every destructor would seem to race
// with the earlier owners. These definitions take precedence over a library's, also for its own
// calls.
#include <absl/status/status.h>
#include <caf/actor_control_block.hpp>
#include <caf/config.hpp>
#include <caf/ref_counted.hpp>

static_assert(CAF_VERSION / 100 == 17, "compare these functions with the new version of CAF");

namespace caf {

void ref_counted::deref() const noexcept {
  if (--rc_ == 0) request_deletion(true);
}

void intrusive_ptr_release_weak(actor_control_block* x) {
  if (--x->weak_refs == 0) x->block_dtor(x);
}

// All strong references together hold one weak reference.
void intrusive_ptr_release(actor_control_block* x) {
  if (--x->strong_refs != 0) return;
  x->data_dtor(x->get());
  intrusive_ptr_release_weak(x);
}

}  // namespace caf

#if ABSL_LTS_RELEASE_VERSION == 20220623  // Debian 12
void absl::Status::UnrefNonInlined(uintptr_t rep) {
  if (auto* shared = RepToPointer(rep); --shared->ref == 0) delete shared;
}
#endif
