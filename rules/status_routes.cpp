#include "rules/status_routes.hpp"

#include <algorithm>

#include "rules/definition.hpp"

namespace dunlin::rules {

void status_routes::add(const std::string& group, std::vector<std::string> patterns,
                        const status_actor& rule) {
  if (patterns.empty())
    by_group_.emplace(group, rule);
  else
    by_pattern_.emplace_back(std::move(patterns), rule);
}

void status_routes::for_each(std::string_view client_id,
                             const std::function<void(const status_actor&)>& f) const {
  if (const size_t at = client_id.find("@@@"); at != std::string_view::npos)
    for (auto [it, end] = by_group_.equal_range(client_id.substr(0, at)); it != end; ++it)
      f(it->second);
  const auto matches = [&](const std::string& p) { return matches_client(p, client_id); };
  for (const auto& [patterns, rule] : by_pattern_)
    if (std::ranges::any_of(patterns, matches)) f(rule);
}

}  // namespace dunlin::rules
