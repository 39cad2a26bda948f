#include "broker/cli/database_commands.hpp"

#include <iostream>
#include <memory>

#include "broker/cli/ask.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/modes/postgresql/client/join_checks.hpp"
#include "broker/modes/postgresql/client/schema.hpp"

namespace dunlin::commands {
namespace {

absl::Status complete_restore(const proto::Config& c) {
  postgresql::connection db({c.store().postgresql().url(), c.store().postgresql().password_file()},
                            "dunlin restore");
  const auto name = db.execute("SELECT name FROM dunlin.cluster_name");
  if (name.ok() ? name->empty() : absl::IsNotFound(name.status()))
    return absl::NotFoundError("the database is empty; restore the backup first");
  if (!name.ok()) return name.status();
  if ((*name)[0][0].bytes() != c.cluster().name())
    return absl::FailedPreconditionError(
        "the database belongs to a cluster with another cluster.name; check the configuration");
  const std::string schema = postgresql::function_schema();
  absl::Status status = postgresql::install_schema(db);
  if (status.ok()) status = postgresql::declare_restored(db, schema);
  return status.ok() ? postgresql::repair_restore(db, schema) : status;
}

int database_restored(const loaded_config& c, bool json) {
  if (c.values.store().sessions() != proto::Store::POSTGRESQL) {
    std::cerr << "store.sessions is not postgresql; pass a node's configuration with --config\n";
    return wrong_configuration;
  }
  if (const absl::Status s = complete_restore(c.values); !s.ok()) {
    std::cerr << "store.postgresql: " << s.message() << '\n';
    return failed;
  }
  if (json)
    std::cout << json_object().flag("ok", true).line();
  else
    std::cout << "the database is ready; each client will get Session Present 0 once\n";
  return ok;
}

int print_database_schema(const std::string& owner, bool json) {
  const std::string sql = "BEGIN;\n" + postgresql::install_script(owner) + ";\nCOMMIT;\n";
  std::cout << (json ? json_object().text("sql", sql).line() : sql);
  return ok;
}

}  // namespace

void add_database_commands(command_line& c) {
  CLI::App& database =
      c.group("database", "prepare the PostgreSQL database, or complete a restore");
  const auto owner = std::make_shared<std::string>();
  c.with_json(c.add(database, "schema",
                    "print the SQL with which a DBA installs or upgrades the schema",
                    [&c, owner] { return print_database_schema(*owner, c.json()); }))
      .add_option("ROLE", *owner, "the role of store.postgresql.url, which will own the schema")
      ->required();
  c.with_json(c.configured(
      database, "restored",
      "after restoring an older backup: expel all nodes, and make clients subscribe again",
      [&c](const loaded_config& l) { return database_restored(l, c.json()); }));
}

}  // namespace dunlin::commands
