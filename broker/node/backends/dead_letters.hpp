// Finds dead letters, retries them, or deletes them.
//
// Used by the HTTP API. The letters are removed from the disk when the rule or the queue has stored
// them, so a crash in between makes copies, but loses none.
//   const size_t how_many = co_await retry_letters(system, running, rule, 100);
#pragma once

#include <absl/status/statusor.h>

#include <caf/fwd.hpp>
#include <memory>
#include <mutex>
#include <set>

#include "broker/api/http/task.hpp"
#include "rules/rule_set.hpp"

namespace dunlin {

// 404, 409 or 503.
api::failure dead_letter_error(const absl::Status& s);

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
// its queue. It first waits for another retry of that rule, on any node. Both give how many.
api::task<size_t> retry_letters(caf::actor_system& system, std::shared_ptr<running_retries> running,
                                rules::running_rule rule, size_t most);
api::task<size_t> delete_letters(std::shared_ptr<rules::spool> store, std::string rule);

}  // namespace dunlin
