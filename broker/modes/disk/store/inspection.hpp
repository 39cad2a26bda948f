// Looks into the store of a node, which may run: it reads a copy of the files. For `dunlin store`.
//
//   auto i = store::inspection::of("data/sessions");
//   for (const auto& fault : (*i)->faults()) ...
//   for (const auto& s : (*i)->sessions()) ...
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/routing/store/node_store.hpp"

namespace dunlin::store {

class inspection {
 public:
  static absl::StatusOr<std::unique_ptr<inspection>> of(const std::string& path);
  virtual ~inspection() = default;

  // What is damaged, each with its name.
  const std::vector<std::string>& faults() const { return faults_; }
  const std::vector<stored_session>& sessions() const { return sessions_; }
  const kept_messages& kept() const { return *kept_; }
  // What waits for the session, in order. They read a part at a time.
  virtual void for_each_entry(const stored_session& s,
                              const std::function<void(const core::long_queue::stored&)>& f) = 0;
  // Also stored_session::messages. Without a message: it cannot be read.
  virtual void for_each_message(const stored_session& s,
                                const std::function<void(const core::delivery&)>& f) = 0;

 protected:
  std::vector<std::string> faults_;
  std::vector<stored_session> sessions_;
  kept_messages* kept_ = nullptr;
};

}  // namespace dunlin::store
