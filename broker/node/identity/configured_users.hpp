// Keeps the sessions and open commands of a removed user from a later user in access.users.
//
// A user can leave the file while the node is down, so the catalog has "configured/NAME" while it
// is there. A user that appears with another credential than a former one of its name
// (broker/access/catalog/former_users.hpp) cannot log in until the purge has ended.
//
// The files of a cluster can differ. So a node records only the removal of names that its own file
// had, and every node that still has such a name records it as present again. It keeps its names in
// the data directory. A single node, or one with an empty directory, adopts those of the catalog.
//
//   users.hold_later_users(config, items);  // before its users can log in
//   users.record(config, items);            // when they are in force
#pragma once

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/held_names.hpp"
#include "broker/api/handle_catalog.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class configured_users {
 public:
  configured_users(access::held_names& held, std::string names_path)
      : published_(held), names_path_(std::move(names_path)) {}

  // Before hold_later_users() and record().
  void start(std::shared_ptr<const api::provider> p, api::catalog_ptr c);
  void hold_later_users(const proto::Config& c, const catalog::store& items);
  // Works in the background, and tries again until it has succeeded.
  void record(const proto::Config& c, const catalog::store& items);
  // For all changes of the catalog.
  void contest_removals(const std::vector<catalog::changed>& all);

 private:
  struct file {
    std::map<std::string, catalog::User> users;
    std::map<std::string, bool> is_restricted;  // only if certificates name users
    bool has_external_grants = false;
  };

  using processes = std::set<std::pair<std::string, int64_t>>;  // a node's name, and its start

  bool is_later_user(const catalog::User& u, const catalog::store& items) const;
  void adopt_recorded_names(const catalog::store& items);
  void follow_departures(processes before, bool is_first);
  void request_write(std::unique_lock<std::mutex> lock);
  void write();
  void save_names();
  void purge_next();
  void try_again(const api::response& failure);

  access::held_names& published_;
  const std::string names_path_;
  std::shared_ptr<const api::provider> node_;
  api::catalog_ptr catalog_;
  std::optional<std::string> saved_names_;  // the contents of that file, if it exists
  std::mutex mutex_;                        // of the rest
  std::condition_variable written_;
  const catalog::store* items_ = nullptr;  // null: before the first record()
  // Until then, the names of the last run, without credentials.
  std::shared_ptr<const file> in_force_ = std::make_shared<file>();
  std::map<std::string, std::string> omitted_;  // removals to record, with the hash if it is known
  std::set<std::string> adopted_;  // from the catalog, and never in the file of this process
  access::held_names::names held_;
  bool is_running_ = false, is_outdated_ = false, has_failed_ = false;
};

}  // namespace dunlin
