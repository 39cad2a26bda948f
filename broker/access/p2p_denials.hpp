// The roles that have recently lacked an ACL rule for point-to-point messages, for `dunlin status`.
// Any thread.
#pragma once

#include <string>
#include <vector>

#include "broker/access/rights.hpp"

namespace dunlin::access {

struct p2p_denial {
  std::string role;  // "user/NAME" for a user with its own ACL
  std::string missing_rule;
  auto operator<=>(const p2p_denial&) const = default;
};

// Does nothing unless the role is enforced and the decision has lacks_p2p_rule.
void note_p2p_denial(const role& r, const decision& d);
// Those of the last ten minutes, and at most 20.
std::vector<p2p_denial> recent_p2p_denials();

}  // namespace dunlin::access
