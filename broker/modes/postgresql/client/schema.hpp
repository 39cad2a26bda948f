// Creates and upgrades the schema from the files in ../sql/, which do not qualify their names.
//
// - Each file in migrations/ runs once for each database, in the schema `dunlin` and in the order
//   of the names. The database records its name and a digest, so after a release only its comments
//   and layout may change: add a file instead. ../sql/schema.sql shows the result.
// - The files in functions/ run once for each release, in a schema that is named after their hash.
//   So nodes of two releases work on the same tables, each with its own functions.
//
// Every function gets the search path of both schemas and a lock timeout, and runs without JIT
// compilation. Switching these settings costs more than a small function does, so one with the
// comment 'inherits' keeps those of its caller. If nodes call it directly, it must qualify its
// names.
#pragma once

#include <absl/status/status.h>

#include <span>
#include <string>
#include <string_view>

#include "broker/modes/postgresql/client/connection.hpp"

namespace dunlin::postgresql {

struct sql_file {
  std::string_view name;
  std::string_view text;
};
// BUILD generates these two.
std::span<const sql_file> migration_files();
std::span<const sql_file> function_files();

// A migration that earlier releases cannot work with raises this, and `cluster.oldest_reader`.
inline constexpr int32_t schema_version = 1;

// For example "dunlin_v1_0123456789ab".
std::string function_schema();

// The script of install_schema(). With an `owner` it is for a DBA: it creates both schemas for that
// role, which then needs no CREATE on the database.
std::string install_script(std::string_view owner = {});

// Does what is missing, in one transaction. Several nodes may call it at once.
absl::Status install_schema(connection& c);

}  // namespace dunlin::postgresql
