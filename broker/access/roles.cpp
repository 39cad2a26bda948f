#include "broker/access/roles.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/mqtt/topic.hpp"

namespace dunlin::access {

namespace {

std::set<std::string> groups_in(const role_lines& r) {
  std::set<std::string> out;
  for (const right& one : r.rights)
    if (const auto shared = mqtt::parse_shared(one.filter)) out.emplace(shared->group);
  return out;
}

}  // namespace

// A group that some role names is open only to the roles that name it: any other member would take
// messages away.
role_table::role_table(std::vector<role_lines> all, bool enforced) : enforced_(enforced) {
  std::set<std::string> named;
  for (const role_lines& r : all) named.merge(groups_in(r));
  for (role_lines& r : all) {
    r.enforced = enforced;
    const auto own = groups_in(r);
    std::vector<std::string> closed;
    std::set_difference(named.begin(), named.end(), own.begin(), own.end(),
                        std::back_inserter(closed));
    all_.push_back(std::make_shared<const role>(std::move(r), std::move(closed)));
  }
}

bool role_table::keeps_out(const role& r, std::string_view filter) const {
  const auto shared = mqtt::parse_shared(filter);
  return enforced_ && shared && !r.names_group(shared->group) &&
         std::ranges::any_of(all_,
                             [&](const role_ptr& o) { return o->names_group(shared->group); });
}

void role_table::give(std::string_view user_name, std::string_view role) {
  given_[std::string(user_name)] = role;
}

role_ptr role_table::find(std::string_view name) const {
  const auto it =
      std::find_if(all_.begin(), all_.end(), [&](const role_ptr& r) { return r->name() == name; });
  return it == all_.end() ? nullptr : *it;
}

role_ptr role_table::first_of(const std::vector<std::string>& names) const {
  const auto it = std::ranges::find_first_of(all_, names, {}, &role::name);
  return it == all_.end() ? nullptr : *it;
}

std::string_view role_table::role_of(std::string_view user_name) const {
  if (user_name.empty()) return anonymous_role;
  const auto it = given_.find(absl::string_view(user_name.data(), user_name.size()));
  return it == given_.end() ? default_role : std::string_view(it->second);
}

}  // namespace dunlin::access
