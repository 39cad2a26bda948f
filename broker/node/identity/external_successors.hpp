// Purges a former user (broker/access/catalog/former_users.hpp) when a JWT or the authentication
// service brings a user of its name. That login is refused until the catalog has forgotten it.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "broker/api/provider.hpp"
#include "broker/node/identity/catalog_writer.hpp"

namespace dunlin {

class external_successors {
 public:
  explicit external_successors(catalog_writer& writer) : writer_(writer) {}

  void start(std::shared_ptr<const api::provider> p);
  // Any thread. After a failure, the next login tries again.
  void purge(const std::string& name);

 private:
  void forget(const std::string& name);
  void end(const std::string& name, const api::response& r);

  catalog_writer& writer_;
  std::mutex mutex_;                           // of the rest
  std::shared_ptr<const api::provider> node_;  // null: the node is starting
  std::set<std::string> running_;
};

}  // namespace dunlin
