// The commands of a cluster, in PostgreSQL (../sql/functions/commands.sql). Its calls share the
// lane of the spools, and wait through an outage.
#pragma once

#include <memory>

#include "broker/commands/store.hpp"
#include "broker/modes/postgresql/client/database.hpp"

namespace dunlin::command {

std::unique_ptr<command_store> open_in_database(postgresql::database& db);

// The arguments of import_commands().
postgresql::parameters import_parameters(const std::vector<entry>& all);

}  // namespace dunlin::command
