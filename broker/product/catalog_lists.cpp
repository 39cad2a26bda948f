#include "broker/product/catalog_lists.hpp"

#include "base/stable_hash.hpp"

namespace dunlin::product {
namespace {

// Returns whether it has reached the group's end.
absl::StatusOr<bool> visit_group(const catalog::store& items, const std::string& within,
                                 std::string from, const catalog_lists::visitor& visit) {
  constexpr size_t page_bytes = 8 << 10;
  do {
    const auto page = items.read(within, from, page_bytes, false);
    if (!page.ok()) return page.status();
    catalog::Item item;
    for (const std::string& bytes : page->items())
      if (item.ParseFromString(bytes) && !is_operators(item.user()) && !visit(item)) return false;
    from = page->next();
  } while (!from.empty());
  return true;
}

}  // namespace

absl::StatusOr<size_t> catalog_lists::read(const catalog::store& items, const query& q,
                                           const visitor& visit) {
  const catalog::Sums sums = items.sums();
  size_t passed = 0;
  counts found;
  for (const auto& g : sums.groups()) {
    if (!g.group().starts_with(q.kind)) continue;
    const std::string within = g.group() + '/' + q.prefix;
    const bool is_whole = q.from <= within;
    if (!is_whole && !q.from.starts_with(within)) continue;
    const uint64_t key = stable_hash(within) ^ g.sum();
    if (const auto count = find_count(key);
        count && is_whole && (*count == 0 || passed + *count <= q.skip)) {
      passed += *count;
      continue;
    }
    const size_t before = passed;
    const auto has_ended = visit_group(items, within, q.from, [&](const catalog::Item& item) {
      return ++passed <= q.skip || visit(item);
    });
    if (!has_ended.ok()) return has_ended.status();
    if (!*has_ended) break;
    if (is_whole) found[key] = passed - before;
  }
  // A count may include an item that was added meanwhile, and whose removal restores the checksum.
  if (!found.empty() && items.sums().SerializeAsString() != sums.SerializeAsString())
    absl::erase_if(found, [](const auto& count) { return count.second > 0; });
  remember(found);
  return passed;
}

std::optional<size_t> catalog_lists::find_count(uint64_t key) const {
  const std::lock_guard lock(mutex_);
  const auto at = counts_.find(key);
  return at == counts_.end() ? std::nullopt : std::optional(at->second);
}

void catalog_lists::remember(const counts& found) {
  const std::lock_guard lock(mutex_);
  if (counts_.size() + found.size() > counts_max) counts_.clear();
  counts_.insert(found.begin(), found.end());
}

}  // namespace dunlin::product
