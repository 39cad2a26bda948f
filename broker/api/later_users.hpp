// Purges a former user (broker/access/catalog/former_users.hpp) before the API gives its name to
// a user with another password.
//
//   later_users later(p);
//   co_await later.change(key, [&](const catalog::store& items) { ... later.admit(...) ... });
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/api/catalog_provider.hpp"

namespace dunlin::api {

class later_users {
 public:
  explicit later_users(provider& p) : node_(p) {}

  // As change_item(), or change_catalog() if the key is empty. If admit() finds former users, it
  // writes nothing, purges them, and runs `edit` again.
  task<> change(std::string key, catalog_editor edit);

  // For a user that `edit` writes. Adds to `changes` what forgets the former user, or refuses.
  std::optional<failure> admit(const catalog::store& items, const catalog::User& u,
                               std::vector<catalog::Item>& changes);
  bool has_purged() const { return has_purged_; }

 private:
  provider& node_;
  std::set<std::string> unpurged_;
  bool has_purged_ = false;
};

}  // namespace dunlin::api
