// Keeps the sessions and open commands of a removed user from a later user in access.users.
//
// A user can leave the file while the node is down, so the catalog has "configured/NAME" while it
// is there. A user that appears with another credential than a former one of its name
// (broker/access/catalog/former_users.hpp) cannot log in until the purge has ended.
//
//   users.hold_later_users(config, items);  // before its users can log in
//   users.record(config, items);            // when they are in force
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "broker/access/held_names.hpp"
#include "broker/api/provider.hpp"
#include "broker/node/identity/catalog_writer.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class configured_users {
 public:
  configured_users(access::held_names& held, catalog_writer& writer)
      : published_(held), writer_(writer) {}

  // Before the other calls.
  void start(std::shared_ptr<const api::provider> p) { node_ = std::move(p); }
  void hold_later_users(const proto::Config& c, const catalog::store& items);
  // Works in the background, and tries again until it has succeeded.
  void record(const proto::Config& c, const catalog::store& items);

 private:
  struct file {
    std::map<std::string, catalog::User> users;
    std::map<std::string, bool> is_restricted;  // only if certificates name users
    bool has_external_grants = false;
  };

  bool is_later_user(const catalog::User& u, const catalog::store& items) const;
  void write();
  void purge_next();
  void try_again(const api::response& failure);

  access::held_names& published_;
  catalog_writer& writer_;
  std::shared_ptr<const api::provider> node_;
  std::mutex mutex_;  // of the rest
  const catalog::store* items_ = nullptr;
  std::shared_ptr<const file> in_force_ = std::make_shared<file>();
  std::map<std::string, std::string>
      omitted_;  // hashes, of reloads that the catalog has not recorded yet
  access::held_names::names held_;
  bool is_running_ = false, is_outdated_ = false, has_failed_ = false;
};

}  // namespace dunlin
