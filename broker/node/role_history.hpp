// Remembers the last day's versions of the roles across restarts (broker/access/role_changes.hpp):
// in a file, or in the database, because a node of a cluster may start with an empty disk.
//
//   history.load(data_dir, database);  while (!history.is_loaded()) ...;
//   settings.former_roles = history.add(config);   // at the start, and at each reload
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/access/role_changes.hpp"
#include "broker/config/config.hpp"
#include "broker/modes/postgresql/admin/shared_items.hpp"

namespace dunlin {

class role_history {
 public:
  void load(const std::string& data_dir, postgresql::database* db);  // null: there is none
  bool is_loaded() const { return !shared_ || shared_->is_loaded(); }
  // These roles are in force from now on. Returns the former ones.
  std::vector<access::role_version> add(const config& c);

 private:
  std::string file_;
  std::optional<shared_items> shared_;
  std::string stored_;  // for each version, when it was replaced and its part of the configuration
};

}  // namespace dunlin
