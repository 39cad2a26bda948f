// `dunlin commands send` and `cancel` with --clients FILE: one request for each client, all with
// the same command ID. That ID makes a repetition safe, so a run keeps no state.
// `cancel --all` makes the same requests for a list of commands.
#pragma once

#include <chrono>
#include <string>

#include "broker/cli/ask.hpp"

namespace dunlin::commands {

struct fleet_options {
  std::string file = {};    // "-": standard input
  std::string column = {};  // see client_file.hpp
  uint32_t parallel = 32;   // half of the connections that long polls leave free by default
  bool dry_run = false;
  bool literal_topic = false;  // else see fleet_topics.hpp
};

// Prints the progress to standard error, and then a count for each state. Returns the exit code.
int send_to_fleet(const node_command& c, const fleet_options& o, const std::string& id,
                  const api::CommandRequest& request, std::chrono::seconds wait);

// The same for a cancellation. It succeeds if a client has the command, and none will be sent it.
int cancel_for_fleet(const node_command& c, const fleet_options& o, const std::string& id);

// Cancels those that are queued or sent. It succeeds if none will be sent any more.
int cancel_listed(const node_command& c, const fleet_options& o, const api::CommandList& all);

// For --dry-run: prints the client IDs, and checks them against the topics of `request`.
int show_fleet(const node_command& c, const fleet_options& o,
               const api::CommandRequest& request = {});

// Whether `commands send` succeeds for a command in this state.
bool is_send_success(std::string_view state, const api::CommandRequest& request, bool has_waited);

}  // namespace dunlin::commands
