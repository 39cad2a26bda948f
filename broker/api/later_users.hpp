// Purges a former user (broker/access/catalog/former_users.hpp) before the API gives its name to
// a user with another password.
//
//   later_users::change(p, c, done, [](const auto& later, const respond& r) { ... });
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/api/handle_catalog.hpp"

namespace dunlin::api {

class later_users : public std::enable_shared_from_this<later_users> {
 public:
  using attempt = std::function<void(const std::shared_ptr<later_users>&, const respond&)>;

  // Runs `a`, and again after the purges that its editor has asked for.
  static void change(std::shared_ptr<const provider> p, catalog_ptr c, respond done, attempt a);

  // For a user that is being written. Adds to `changes` what forgets the former user, or refuses.
  std::optional<response> admit(const catalog_calls& c, const catalog::store& items,
                                const catalog::User& u, std::vector<catalog::Item>& changes);
  // The editor must then change nothing, and respond with 200.
  bool needs_purges() const { return !unpurged_.empty(); }

 private:
  void run();
  void purge_next();

  std::shared_ptr<const provider> node_;
  catalog_ptr catalog_;
  respond done_;
  attempt attempt_;
  std::set<std::string> unpurged_;
};

}  // namespace dunlin::api
