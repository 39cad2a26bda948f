// Retries dead letters, or deletes them.
//
// Used by the HTTP API. The letters are removed from the disk when the rule or the queue has stored
// them, so a crash in between makes copies, but loses none.
//   retry_letters(system, rule, queue, 100, [](absl::StatusOr<size_t> how_many) { ... });
#pragma once

#include <absl/status/statusor.h>

#include <caf/fwd.hpp>
#include <functional>
#include <memory>

#include "rules/queue/message_queue.hpp"
#include "rules/rule_set.hpp"

namespace dunlin {

using letters_done = std::function<void(absl::StatusOr<size_t>)>;

// The oldest `most`: those of an outbound rule go to the rule again, those of an inbound rule into
// its queue. `done` runs once, on another thread.
void retry_letters(caf::actor_system& system, const rules::running_rule& r,
                   std::shared_ptr<rules::message_queue> queue, size_t most, letters_done done);
void delete_letters(const rules::running_rule& r, const letters_done& done);

}  // namespace dunlin
