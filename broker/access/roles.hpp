// All roles of a node, and which user has which.
//
// Made from the configuration with each reload; the settings in force have one, or none where
// everybody may do everything.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <string>
#include <string_view>
#include <vector>

#include "broker/access/rights.hpp"

namespace dunlin::access {

inline constexpr std::string_view default_role = "default";      // of users without another one
inline constexpr std::string_view anonymous_role = "anonymous";  // of clients without a user

class role_table {
 public:
  // Not `enforced`: the node only tells what the roles would refuse.
  role_table(std::vector<role_lines> all, bool enforced);
  void give(std::string_view user_name, std::string_view role);

  bool enforced() const { return enforced_; }
  // Null: there is no such role.
  role_ptr find(std::string_view name) const;
  // The first role of the table that has one of these names. Null: none has.
  role_ptr first_of(const std::vector<std::string>& names) const;
  std::string_view role_of(std::string_view user_name) const;
  // Whether the filter is of a shared group that a role here names and `r` does not. Rights of
  // tokens, keys and single users are made without this table, and cannot know that.
  bool keeps_out(const role& r, std::string_view filter) const;

 private:
  bool enforced_;
  std::vector<role_ptr> all_;
  absl::flat_hash_map<std::string, std::string> given_;  // role by user
};

}  // namespace dunlin::access
