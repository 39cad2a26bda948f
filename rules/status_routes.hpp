// Finds the status rules that report a client.
//
// The node fills it, and sessions read it when a client connects or disconnects.
//
//   routes.for_each("GID_a@@@lamp", [&](const status_actor& rule) { send(rule, event); });
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "rules/interfaces.hpp"

namespace dunlin::rules {

class status_routes {
 public:
  // A rule has either a group ("GroupID@@@DeviceID") or patterns (matches_client()).
  void add(const std::string& group, std::vector<std::string> patterns, const status_actor& rule);
  bool empty() const { return by_group_.empty() && by_pattern_.empty(); }
  // Calls f once for each rule that covers the client.
  void for_each(std::string_view client_id,
                const std::function<void(const status_actor&)>& f) const;
  bool operator==(const status_routes&) const = default;

 private:
  std::multimap<std::string, status_actor, std::less<>> by_group_;
  std::vector<std::pair<std::vector<std::string>, status_actor>> by_pattern_;
};

}  // namespace dunlin::rules
