// What a node checks and repairs before it joins: that the database is its cluster's, and is not
// in the middle of a restore. sql/functions/joining.sql has the rules.
#pragma once

#include <absl/status/status.h>

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/modes/postgresql/client/connection.hpp"
#include "broker/modes/postgresql/client/lease.hpp"

namespace dunlin::postgresql {

using protections = std::set<std::string>;  // their keys, such as "access.users"

// What a node finds in a database before it writes to it.
struct database_use {
  std::string id{};      // empty: there is no schema
  bool is_used = false;  // a node or an import has written the cluster's name
  std::vector<node_row> nodes{};
  std::string replaced{};  // why the node must wait for a restore; empty: it need not
};

// In place of an ID in `id_file`: a seed has told the node to wait for a restore.
inline constexpr char unknown_database_id[] = "unknown";

struct cluster_identity {
  std::string name{};  // empty: any database is accepted, and the rest is ignored
  std::string secret{};
  std::optional<std::string> accepted_secret{};
  std::string id_file{};  // has the ID of the database that the node has used last
  // Whether the node may use the database. Nothing: read it, and ask again.
  std::function<std::optional<absl::Status>(const database_use&, bool is_first_reading)> judge{};
  // Whether a node that has never joined may do so, given the protections of the cluster.
  std::function<absl::Status(const protections&)> check_protections{};
};

// As `id_file` has it.
std::string id_text(const key& database_id);

// Before the schema is installed, these refuse a database that pg_restore or logical replication
// still writes, and one that own.judge does not accept.
absl::Status check_not_being_restored(connection& c);
absl::Status check_not_replaced(connection& c, const cluster_identity& own);

// Calls own.check_protections, unless the node has joined before. Writes nothing.
absl::Status check_protections(connection& c, const std::string& schema,
                               const cluster_identity& own);

// Refuses a database that no node has joined yet, if `to` lists servers to fail over to and commits
// wait for none. After the first join, a missing standby must not keep a node from starting.
absl::Status check_first_standby(connection& c, const server& to);

// Refuses the database of another cluster. `schema` has the functions.
absl::Status check_cluster(connection& c, const std::string& schema, const cluster_identity& own);

// Advances sequences that are behind, and completes a restore that was declared.
absl::Status repair_restore(connection& c, const std::string& schema);

// Expels all nodes, and makes the next repair_restore() tell each client that its session is gone.
absl::Status declare_restored(connection& c, const std::string& schema);

}  // namespace dunlin::postgresql
