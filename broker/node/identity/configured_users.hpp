// Keeps the sessions and open commands of a user that has left access.users from a later user.
//
// The files of a cluster can differ, so "configured/NAME" in the catalog names the nodes that list
// the user. A node adds and removes itself, and then also drops the nodes that have stopped,
// because a pod never returns. The item is a removal if the last node to write it lacks the name.
// Only a removal without nodes makes a former user (broker/access/catalog/former_users.hpp).
//
// A user that appears with another credential cannot log in until the former one has been purged.
// If only stopped nodes list a removed name, that takes an operator.
//
//   users.hold_later_users(config, items);  // before its users can log in
//   users.record(config, items);            // when they are in force
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/held_names.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/node/identity/catalog_replication.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class configured_users {
 public:
  configured_users(access::held_names& held, catalog_replication& r)
      : published_(held), replication_(r) {}

  // Before hold_later_users() and record().
  void start(api::provider& p);
  void hold_later_users(const proto::Config& c, const catalog::store& items);
  // Works in the background, and tries again until it has succeeded.
  void record(const proto::Config& c, const catalog::store& items);
  // For all changes of the catalog. Corrects what another node has written about this one.
  void on_change(const std::vector<catalog::changed>& all);

 private:
  struct file {
    std::map<std::string, catalog::User> users;  // by name, with only their credentials
    std::map<std::string, bool> is_restricted;   // empty unless certificates give user names
    bool has_external_grants = false;
  };

  bool is_own(const catalog::Item& record) const;
  bool is_later_user(const catalog::User& u, const catalog::store& items,
                     const operate::cluster_facts& cluster) const;
  void request_write(std::unique_lock<std::mutex> lock);
  api::task<> run_until_successful();
  api::task<> write_and_purge();
  api::catalog_editor make_editor();
  // These two need the lock.
  void release_names(const operate::cluster_facts& cluster);
  std::optional<std::string> find_name_to_purge() const;

  access::held_names& published_;
  catalog_replication& replication_;
  api::provider* node_ = nullptr;
  std::string node_name_;
  std::mutex mutex_;                       // of the rest
  const catalog::store* items_ = nullptr;  // null: before the first record()
  std::shared_ptr<const file> in_force_ = std::make_shared<file>();
  std::map<std::string, std::string> dropped_;  // the hashes of removals that are not recorded yet
  access::held_names::names held_;
  bool is_running_ = false, is_outdated_ = false;
};

}  // namespace dunlin
