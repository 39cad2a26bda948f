// What closes a node to strangers, and whether a configuration opens it without saying so.
//
// An editor may have written half of a file, and a disk may have been full. So the node does not
// take a protection that is missing as a whole for one that the operator has removed: only a
// written line ("users: []") opens a node. Single users and keys come and go freely. Pure.
//
//   const closures before = closed_by(*running);               // {"access.users", "http.keys"}
//   for (const std::string& fault : opened_silently(before, *wanted)) refuse(fault);
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/config/config.hpp"

namespace dunlin::configuration {

using closures = std::set<std::string>;  // the keys of the protections

// Only what the configuration states, and never a default, which another release may not share.
closures closed_by(const loaded_config& c);

// The protections of `before` that `wanted` has neither as a whole nor a line to remove. One line
// each, with a hint. `whom` is what they have protected.
std::vector<std::string> opened_silently(const closures& before, const loaded_config& wanted,
                                         const std::string& whom = "this node");

}  // namespace dunlin::configuration
