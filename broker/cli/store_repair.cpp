#include "broker/cli/store_repair.hpp"

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <iostream>
#include <utility>

#include "broker/cli/command_line.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/modes/disk/store/inspection.hpp"
#include "storage/copy_database.hpp"
#include "storage/database.hpp"
#include "storage/repair.hpp"

namespace dunlin::commands {
namespace {

std::vector<std::string> database_paths(const proto::Config& config) {
  std::vector<std::string> paths{
      store::folder_name, "catalog", "commands", "spool", "queue", "peers", "history"};
  for (std::string& path : paths) path.insert(0, config.node().data_dir() + "/");
  return paths;
}

bool has_database(const std::string& path) {
  std::error_code none;
  return std::filesystem::is_directory(path, none) && !std::filesystem::is_empty(path, none);
}

// A repair creates files that only their owner can read, so after `sudo` the node could not start.
bool become_owner_of(const std::string& path) {
  struct stat owner = {};
  if (::geteuid() != 0 || ::stat(path.c_str(), &owner) != 0 || owner.st_uid == 0) return true;
  return ::setgroups(0, nullptr) == 0 && ::setgid(owner.st_gid) == 0 &&
         ::setuid(owner.st_uid) == 0 && ::access(path.c_str(), W_OK) == 0;
}

struct repair_result {
  bool repaired = false;
  std::vector<std::string> losses = {};
  std::string error = {};
};

repair_result repair_database(const proto::Store& settings, const std::string& path) {
  auto families = storage::families_in(path);
  if (families.empty())
    return {.error = path +
                     ": has neither a MANIFEST nor an OPTIONS file. Hint: restore a backup, or "
                     "move the directory away"};
  storage::database db({.path = path,
                        .name = "database",
                        .families = std::move(families),
                        .sync = settings,
                        .accepted = storage::accepted_loss::any});
  const auto repaired = db.repair_if_damaged();
  if (!repaired.ok()) return {.error = std::string(repaired.status().message())};
  return {.repaired = *repaired, .losses = db.losses()};
}

void print_repair(const std::string& path, const repair_result& r) {
  if (!r.error.empty()) {
    std::cerr << r.error << '\n';
    return;
  }
  std::cout << path
            << (r.repaired ? ": repaired; the old files are in " + path + "/lost\n" : ": ok\n");
  for (const std::string& loss : r.losses) std::cout << "  " << loss << '\n';
  if (!r.losses.empty() && path.ends_with("/commands"))
    std::cout << "  Commands may be missing or back in an earlier state, so their receipts may be "
                 "wrong.\n";
  if (!r.losses.empty() && path.ends_with("/catalog"))
    std::cout
        << "  Users, removals and revocations may be missing. A node of a cluster fetches them "
           "from the others; on a single node, check them before clients connect.\n";
}

}  // namespace

std::vector<std::string> verify_databases(const proto::Config& config) {
  std::vector<std::string> errors;
  for (const std::string& path : database_paths(config)) {
    if (!has_database(path)) continue;
    const auto s = storage::verify_database(path, config.store().sync() != proto::Store::NEVER);
    if (!s.ok()) errors.emplace_back(s.message());
  }
  return errors;
}

int repair_databases(const proto::Config& config, bool json) {
  const std::string& data_dir = config.node().data_dir();
  if (::access(data_dir.c_str(), W_OK | X_OK) != 0) {
    std::perror(data_dir.c_str());
    std::cerr << "Hint: run the command as root or as the node's user, and name the data directory "
                 "with --config FILE or --set node.data_dir=DIRECTORY\n";
    return failed;
  }
  ::umask(S_IRWXG | S_IRWXO);  // as the node does
  bool all = true;
  std::vector<json_object> results;
  for (const std::string& path : database_paths(config)) {
    storage::finish_repair(path);
    if (!has_database(path)) continue;
    const repair_result r = become_owner_of(path)
                                ? repair_database(config.store(), path)
                                : repair_result{.error = path +
                                                         ": cannot be repaired as its owner. Hint: "
                                                         "run the command as the node's user"};
    all &= r.error.empty();
    if (!json) print_repair(path, r);
    results.emplace_back()
        .text("path", path)
        .flag("repaired", r.repaired)
        .texts("losses", r.losses)
        .text("error", r.error);
  }
  if (json) std::cout << json_object().flag("ok", all).objects("databases", results).line();
  return all ? ok : failed;
}

}  // namespace dunlin::commands
