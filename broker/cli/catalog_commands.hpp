// dunlin users, devices, catalog: what changes while the node runs
// (docs/security/access-control.md).
#pragma once

#include "broker/cli/command_line.hpp"

namespace dunlin::commands {

void add_catalog_commands(command_line& c);
void add_certificate_commands(command_line& c);
void add_user_file_commands(command_line& c, CLI::App& users);

}  // namespace dunlin::commands
