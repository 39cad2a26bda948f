// Purges a former user (broker/access/catalog/former_users.hpp) when a JWT or the authentication
// service brings a user of its name. That login is refused until the catalog has forgotten it.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "broker/api/handle_catalog.hpp"

namespace dunlin {

class external_successors {
 public:
  void start(std::shared_ptr<const api::provider> p, api::catalog_ptr c);
  // Any thread. After a failure, the next login tries again.
  void purge(const std::string& name);

 private:
  std::mutex mutex_;                           // of the rest
  std::shared_ptr<const api::provider> node_;  // null: the node is starting
  api::catalog_ptr catalog_;
  std::set<std::string> running_;
};

}  // namespace dunlin
