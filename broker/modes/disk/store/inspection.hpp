// Looks into the store of a node, which may run: it reads a copy of the files. For `dunlin store`.
//
//   auto i = store::inspection::of("data/sessions");
//   for (const auto& fault : (*i)->faults()) ...
//   for (const auto& s : (*i)->sessions()) ...
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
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
  // What waits for the session. Null: it cannot be read.
  virtual std::vector<mqtt::message_ptr> messages(const stored_session& s) = 0;

 protected:
  std::vector<std::string> faults_;
  std::vector<stored_session> sessions_;
  kept_messages* kept_ = nullptr;
};

}  // namespace dunlin::store
