// Finds dead letters, retries them, or deletes them.
//
// Used by the HTTP API. The letters are removed from the disk when the rule or the queue has stored
// them, so a crash in between makes copies, but loses none.
//   retry_letters(system, running, rule, 100, [](absl::StatusOr<size_t> how_many) { ... });
#pragma once

#include <absl/status/statusor.h>

#include <caf/fwd.hpp>
#include <functional>
#include <memory>
#include <mutex>
#include <set>

#include "rules/rule_set.hpp"

namespace dunlin {

using letters_done = std::function<void(absl::StatusOr<size_t>)>;

// The rules whose dead letters this node is retrying. Thread-safe.
class running_retries {
 public:
  bool add(const std::string& rule);  // false: it is there already
  void remove(const std::string& rule);

 private:
  std::mutex mutex_;
  std::set<std::string> rules_;
};

// A search reads for about a second at most, so a page can be short or empty without being the
// last. Blocks.
absl::StatusOr<rules::dead_letter_page> find_letters(const rules::spool& store,
                                                     const std::string& rule,
                                                     const rules::dead_letter_query& q);

// The oldest `most`: those of an outbound rule go to the rule again, those of an inbound rule into
// its queue. It first waits for another retry of that rule, on any node. `done` runs once, on
// another thread.
void retry_letters(caf::actor_system& system, const std::shared_ptr<running_retries>& running,
                   const rules::running_rule& r, size_t most, letters_done done);
void delete_letters(rules::spool& store, const std::string& rule, const letters_done& done);

}  // namespace dunlin
