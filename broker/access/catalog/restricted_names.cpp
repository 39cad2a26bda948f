#include "broker/access/catalog/restricted_names.hpp"

#include <algorithm>

#include "broker/access/roles.hpp"

namespace dunlin::catalog {

bool is_restricted(const User& u) {
  return (!u.role().empty() && u.role() != access::default_role) || !u.topics().empty() ||
         std::ranges::any_of(u.grants(), [](const Right& g) { return !g.deny().empty(); });
}

absl::StatusOr<bool> is_restricted_name(const store& items, std::string_view name) {
  const auto found = items.find(std::string(restricted_kind).append(name));
  if (!found.ok()) return found.status();
  return found->has_value();
}

absl::Status set_restricted_name(const store& items, std::string_view name, bool restricted,
                                 std::vector<Item>& changes) {
  const auto before = is_restricted_name(items, name);
  if (!before.ok() || *before == restricted) return before.status();
  Item& item = changes.emplace_back();
  item.set_key(std::string(restricted_kind).append(name));
  if (restricted) item.set_revoked(false);  // see Item in proto/catalog.proto
  return absl::OkStatus();
}

}  // namespace dunlin::catalog
