#include "broker/access/catalog/external_grants.hpp"

#include <utility>

namespace dunlin::catalog {
namespace {

std::string external_grants_key(std::string_view name) {
  return std::string(external_grants_kind).append(name);
}

}  // namespace

Item external_grants_item(std::string_view name, Grants all) {
  Item item;
  item.set_key(external_grants_key(name));
  if (all.grants().empty()) return item;
  item.set_revoked(false);  // see Item in proto/catalog.proto
  *item.mutable_external_grants() = std::move(all);
  return item;
}

absl::Status remove_external_permissions(const store& items, std::string_view name,
                                         std::vector<Item>& changes) {
  const auto found = items.find(external_grants_key(name));
  if (!found.ok() || !*found) return found.status();
  const Grants& before = (*found)->external_grants();
  Grants denials;
  for (const Right& g : before.grants())
    if (!g.deny().empty()) *denials.add_grants() = g;
  if (denials.grants_size() < before.grants_size())
    changes.push_back(external_grants_item(name, std::move(denials)));
  return absl::OkStatus();
}

}  // namespace dunlin::catalog
