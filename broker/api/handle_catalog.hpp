// What the handlers of users and device credentials share (docs/security/access-control.md).
#pragma once

#include <string>
#include <vector>

#include "broker/api/catalog_provider.hpp"

namespace dunlin::api {

// Adds to `changes` what removes this user of the catalog.
absl::Status add_removal(const catalog_provider& c, const catalog::store& items,
                         const catalog::Item& user, std::vector<catalog::Item>& changes);

std::string make_secret();
failure unknown_role(const std::string& name);

}  // namespace dunlin::api
