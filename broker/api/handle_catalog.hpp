// What the handlers of users and device credentials share (docs/security/access-control.md).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/api/catalog_provider.hpp"

namespace dunlin::api {

// Adds to `changes` what removes this user of the catalog.
absl::Status add_removal(const catalog_provider& c, const catalog::store& items,
                         const catalog::Item& user, std::vector<catalog::Item>& changes);

// The audit log's subject for an import, whose body is too large for it to parse. An example is
// "dry run: 4000 users: ann, bob, ..., zoe".
std::string subject_of_import(bool dry_run, const std::string& noun,
                              const std::vector<std::string_view>& names);

std::string make_secret();
failure unknown_role(const std::string& name);

}  // namespace dunlin::api
