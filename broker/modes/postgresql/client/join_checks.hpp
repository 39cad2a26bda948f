// What a node checks and repairs before it joins: that the database is its cluster's, and is not
// in the middle of a restore. 70_faults.sql has the rules.
#pragma once

#include <absl/status/status.h>

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "broker/modes/postgresql/client/connection.hpp"

namespace dunlin::postgresql {

using protections = std::set<std::string>;  // their keys, such as "access.users"

struct cluster_identity {
  std::string name{};  // empty: any database is accepted, and the rest is ignored
  std::string secret{};
  std::optional<std::string> accepted_secret{};
  std::string id_file{};  // has the ID of the database that the node has used last
  // The database is empty or new, and the node has used another one.
  std::function<void()> awaits_restore{};
  // Whether a node that has never used a database may write to an empty one.
  std::function<absl::Status()> check_seeds{};
  // Whether a node that has never joined may do so, given the protections of the cluster.
  std::function<absl::Status(const protections&)> check_protections{};
};

// As `id_file` has it.
std::string id_text(const key& database_id);

// Before the schema is installed, these refuse a database that pg_restore has not finished, and an
// empty one if the node or one of its seeds has used another.
absl::Status check_not_being_restored(connection& c);
absl::Status check_not_replaced(connection& c, const cluster_identity& own);

// Calls own.check_protections, unless the node has joined before. Writes nothing.
absl::Status check_protections(connection& c, const std::string& schema,
                               const cluster_identity& own);

// Refuses the database of another cluster. `schema` has the functions.
absl::Status check_cluster(connection& c, const std::string& schema, const cluster_identity& own);

// Advances sequences that are behind, and completes a restore that was declared.
absl::Status repair_restore(connection& c, const std::string& schema);

// Expels all nodes, and makes the next repair_restore() tell each client that its session is gone.
absl::Status declare_restored(connection& c, const std::string& schema);

}  // namespace dunlin::postgresql
