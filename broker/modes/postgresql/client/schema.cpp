#include "broker/modes/postgresql/client/schema.hpp"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <cctype>

#include "broker/modes/postgresql/client/sql_constants.hpp"

namespace dunlin::postgresql {
namespace {

constexpr std::chrono::milliseconds install_timeout{60'000};

std::string constant_functions() {
  std::string sql;
  for (const auto& [name, value] : sql_constants)
    sql.append("CREATE FUNCTION ")
        .append(name)
        .append("() RETURNS int IMMUTABLE RETURN ")
        .append(std::to_string(value))
        .append(";\n");
  return sql;
}

// Comments and layout do not count.
std::string digest_of(std::string_view sql) {
  std::string code;
  for (size_t i = 0; i < sql.size(); ++i)
    if (sql.substr(i).starts_with("--"))
      i = std::min(sql.find('\n', i), sql.size());
    else if (std::isspace(static_cast<unsigned char>(sql[i])) == 0)
      code += sql[i];
  const key hash = key_of(code);
  return absl::BytesToHexString({reinterpret_cast<const char*>(hash.data()), 6});
}

std::string execute_statement(std::string_view sql) {
  return "EXECUTE $file$" + std::string(sql) + "\n$file$;\n";
}

// The lock timeout keeps backends from piling up behind a commit that waits for a standby.
constexpr std::string_view install_prologue = R"(
SET LOCAL lock_timeout = '3s';
SET LOCAL statement_timeout = 0;
SELECT pg_advisory_xact_lock(1685417580, 0);
DO $install$
DECLARE applied text; f regprocedure;
BEGIN
IF to_regnamespace('dunlin') IS NULL THEN CREATE SCHEMA dunlin; END IF;
SET LOCAL search_path = dunlin;
IF to_regclass('dunlin.migration') IS NULL THEN
  CREATE TABLE migration(name text PRIMARY KEY, digest text NOT NULL);
END IF;
)";

std::string migration_step(const sql_file& file) {
  const std::string name(file.name), digest = digest_of(file.text);
  return "SELECT digest INTO applied FROM migration WHERE name = '" + name + "';\n" +
         "IF NOT FOUND THEN\n" + execute_statement(file.text) + "INSERT INTO migration VALUES ('" +
         name + "', '" + digest + "');\n" + "ELSIF applied <> '" + digest +
         "' THEN RAISE 'the tables of " + name +
         " were created by an incompatible build of Dunlin; run that build, or use an empty "
         "database' USING ERRCODE = 'DN003'; END IF;\n";
}

std::string owner_prologue(const std::string& schema, std::string_view owner) {
  std::string role = "\"";
  for (const char c : owner) role.append(c == '"' ? 2 : 1, c);
  role += '"';
  return "CREATE SCHEMA IF NOT EXISTS dunlin AUTHORIZATION " + role +
         ";\nCREATE SCHEMA IF NOT EXISTS " + schema + " AUTHORIZATION " + role +
         ";\nSET LOCAL ROLE " + role + ';';
}

}  // namespace

std::string function_schema() {
  std::string all = constant_functions();
  for (const sql_file& file : function_files()) all += file.text;
  return "dunlin_v" + std::to_string(schema_version) + "_" + digest_of(all);
}

std::string install_script(std::string_view owner) {
  const std::string schema = function_schema();
  std::string script = owner.empty() ? "" : owner_prologue(schema, owner);
  script += install_prologue;
  for (const sql_file& file : migration_files()) script += migration_step(file);
  script += "IF (SELECT oldest_reader FROM cluster) > " + std::to_string(schema_version) +
            " THEN RAISE 'a newer release of Dunlin has upgraded the schema; upgrade this node' "
            "USING ERRCODE = 'DN003'; END IF;\n";
  script += "IF to_regnamespace('" + schema + "') IS NULL THEN CREATE SCHEMA " + schema + ";\n";
  script += "ELSIF to_regproc('" + schema + ".beat') IS NOT NULL THEN RETURN; END IF;\n";
  script += "SET LOCAL search_path = " + schema + ", dunlin;\n";
  script += execute_statement(constant_functions());
  for (const sql_file& file : function_files()) script += execute_statement(file.text);
  // A plan that cannot avoid a disabled scan type looks costly enough to be compiled each time.
  script += "FOR f IN SELECT oid FROM pg_proc WHERE pronamespace = '" + schema +
            "'::regnamespace AND obj_description(oid, 'pg_proc') IS DISTINCT FROM 'inherits' "
            "LOOP EXECUTE format('ALTER FUNCTION %s SET search_path = " +
            schema + ", dunlin SET jit = off', f);\n";
  // Without a lock timeout, each attempt that the node gives up would leave a backend waiting.
  script +=
      "IF (SELECT proconfig::text NOT LIKE '%lock_timeout%' FROM pg_proc WHERE oid = f) THEN "
      "EXECUTE format('ALTER FUNCTION %s SET lock_timeout = 3000', f); END IF;\n";
  return script + "END LOOP;\nEND $install$";
}

absl::Status install_schema(connection& c) {
  return c.execute_script(install_script(), install_timeout);
}

}  // namespace dunlin::postgresql
