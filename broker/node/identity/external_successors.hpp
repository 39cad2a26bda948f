// Purges a former user (broker/access/catalog/former_users.hpp) when a JWT or the authentication
// service brings a user of its name. That login is refused until the catalog has forgotten it.
#pragma once

#include <mutex>
#include <set>
#include <string>

#include "broker/api/provider.hpp"

namespace dunlin {

class external_successors {
 public:
  void start(api::provider& p);
  // Any thread. After a failure, the next login tries again.
  api::task<> purge(std::string name);

 private:
  std::mutex mutex_;               // of the rest
  api::provider* node_ = nullptr;  // null: the node is starting
  std::set<std::string> running_;
};

}  // namespace dunlin
