// Decides whether a session may store another subscription: it has to be within the session's own
// limits (core/filter_usage.hpp), and its route within the cluster's. A part of session_link.
#pragma once

#include <memory>
#include <string_view>

#include "broker/core/filter_usage.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/session/base.hpp"

namespace dunlin::inbox {

class session_quota {
 public:
  // Counts the subscription, or logs why it is refused. `stored`: the session is.
  bool admits(session_base& s, const service& shared, bool stored, std::string_view filter,
              const core::subscription& wanted);
  void remove(std::string_view filter) {
    if (usage_) usage_->remove(filter);
  }

 private:
  // Null while the session has too few subscriptions to reach a limit, as most devices do.
  std::unique_ptr<core::filter_usage> usage_;
};

}  // namespace dunlin::inbox
