// The commands of the program, as a tree. Each *_commands.cpp adds its own.
//
//   void add_ban_commands(command_line& c) {
//     CLI::App& bans = c.group("bans", "list, add or remove bans");
//     c.ask(bans, "list", "list all bans that are in force", list_bans);
//   }
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <string>
#include <vector>

#include "broker/cli/ask.hpp"
#include "broker/config/config.hpp"

namespace dunlin::commands {

class command_line {
 public:
  command_line();
  command_line(const command_line&) = delete;

  CLI::App& top() { return app_; }
  // A command that only has others below it, such as `dunlin bans`.
  CLI::App& group(const std::string& name, const std::string& help);
  // A command that needs no running node. `run` returns the exit code.
  CLI::App& add(CLI::App& below, const std::string& name, const std::string& help,
                std::function<int()> run);
  // A command that reads the configuration: it takes --config and --set.
  CLI::App& configured(CLI::App& below, const std::string& name, const std::string& help,
                       std::function<int(const loaded_config&)> run);
  // A command that asks a running node: it also takes --url, --key-file and --json.
  CLI::App& ask(CLI::App& below, const std::string& name, const std::string& help,
                std::function<int(const node_command&)> run);

  // Adds --json to a command that asks no node. json() says whether it was given.
  CLI::App& with_json(CLI::App& command);
  bool json() const { return json_; }

  // For commands that may do without the configuration: adds --config and --set, and reads it.
  void add_source(CLI::App& command);
  void add_watch(CLI::App& serve);
  absl::StatusOr<loaded_config> load();
  // For those that ask a running node: it runs whatever is wrong with its file by now.
  absl::StatusOr<salvaged_config> load_what_is_good(bool warn = true);

  // For commands that can do without a running node: adds --url, --key-file and --ca.
  void add_node(CLI::App& command);
  bool names_node() const { return !url_.empty(); }
  absl::StatusOr<node_command> find_node(bool warn);

  // Runs the command that the arguments name, and returns its exit code.
  int run(int argc, char** argv);

 private:
  CLI::App app_;
  std::function<int()> chosen_;
  config_source from_;
  std::string url_;  // of a running node; empty: http.address of the configuration
  std::string key_file_, ca_;
  bool json_ = false;
};

// An option for a duration in seconds that also takes 90s, 5m or 1h30m.
CLI::Option& add_seconds(CLI::App& command, const std::string& name, uint32_t& to,
                         const std::string& help);

// Null when `at` has no such command below it.
const CLI::App* command_below(const CLI::App& at, const std::string& name);
// Says what is wrong when the words name no command: "there is no command ...", with the one that
// was probably meant. Empty when the command is there.
std::string missing_command(const CLI::App& top, const std::vector<std::string>& words);

// Each in its *_commands.cpp.
void add_node_commands(command_line& c);
void add_trace_commands(command_line& c);
void add_client_commands(command_line& c);
void add_retained_commands(command_line& c);
void add_share_commands(command_line& c);
void add_rule_commands(command_line& c);
void add_dead_letter_commands(command_line& c);
void add_queue_commands(command_line& c);
void add_ban_commands(command_line& c);
void add_access_commands(command_line& c);
void add_message_commands(command_line& c);
void add_commands_for_devices(command_line& c);

}  // namespace dunlin::commands
