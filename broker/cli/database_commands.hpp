// `dunlin database`: what an operator or a DBA does with the database of store.postgresql.
#pragma once

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {

void add_database_commands(command_line& c);

}  // namespace dunlin::commands
