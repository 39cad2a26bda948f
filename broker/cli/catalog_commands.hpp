// dunlin users, devices, catalog: what changes while the node runs
// (docs/security/access-control.md).
#pragma once

#include "broker/cli/command_line.hpp"
#include "broker/cli/user_file.hpp"

namespace dunlin::commands {

// For AccessDecision.not_for_tokens.
inline constexpr const char* tokens_unaffected_note =
    "note: clients that log in with a token (JWT) are not affected by this catalog user or its "
    "grants. Hint: they need access.external_grants (docs/security/external-grants.md)\n";

void add_catalog_commands(command_line& c);
void add_certificate_commands(command_line& c);
void add_user_file_commands(command_line& c, CLI::App& users);
void add_device_import(command_line& c, CLI::App& devices);
void add_grant_commands(command_line& c, CLI::App& users);

// Sends the users of the file at `path` to the node. Nothing: it has printed an error.
std::optional<catalog::ImportResult> import_users(const node_command& c, const std::string& path,
                                                  const user_file& f, bool dry_run);

}  // namespace dunlin::commands
