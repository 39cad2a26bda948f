#include "broker/product/catalog_lists.hpp"

namespace dunlin::product {
namespace {

// Returns whether it has reached the group's end.
absl::StatusOr<bool> visit_group(const catalog::store& items, const std::string& within,
                                 std::string from, const list_visitor& visit) {
  constexpr size_t page_bytes = 8 << 10;
  do {
    const auto page = items.read(within, from, page_bytes, false);
    if (!page.ok()) return page.status();
    catalog::Item item;
    for (const std::string& bytes : page->items())
      if (item.ParseFromString(bytes) && !catalog::is_operators(item.user()) && !visit(item))
        return false;
    from = page->next();
  } while (!from.empty());
  return true;
}

}  // namespace

absl::StatusOr<size_t> read_catalog_list(const catalog::store& items, const list_query& q,
                                         const list_visitor& visit) {
  constexpr size_t groups_per_read = 64;
  const std::string wanted = q.kind + q.prefix;
  // "a@@@" also has "a@@@b@@@".
  const std::string list =
      q.user.empty() ? std::string(catalog::list_of(wanted)) : catalog::list_of_user(q.user);
  std::string first =
      q.from.starts_with(q.kind) ? q.from.substr(q.kind.size(), catalog::group_digits) : "";
  size_t passed = 0;
  for (;;) {
    const auto groups = items.counts(list, first, groups_per_read);
    if (!groups.ok()) return groups.status();
    for (const auto& [group, count] : *groups) {
      const std::string within = q.kind + group + '/' + q.prefix;
      if (list == wanted && q.from <= within && passed + count <= q.skip) {
        passed += count;
        continue;
      }
      const auto has_ended = visit_group(items, within, q.from, [&](const catalog::Item& item) {
        return ++passed <= q.skip || visit(item);
      });
      if (!has_ended.ok()) return has_ended.status();
      if (!*has_ended) return passed;
    }
    if (groups->size() < groups_per_read) return passed;
    first = groups->back().first + '\0';
  }
}

}  // namespace dunlin::product
