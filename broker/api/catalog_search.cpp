#include "broker/api/catalog_search.hpp"

#include "broker/operate/text_search.hpp"

namespace dunlin::api {

absl::StatusOr<catalog::Page> search_catalog(const catalog::store& items,
                                             const catalog_search& what) {
  constexpr size_t found_bytes_max = 1 << 20;
  // The last key only begins the next page.
  const size_t scanned_max = what.contains.empty() ? what.most : what.scanned_max;
  const auto keys = items.keys(what.kind + what.prefix, what.kind + what.from, scanned_max + 1);
  if (!keys.ok()) return keys.status();
  catalog::Page page;
  size_t scanned = 0, bytes = 0;
  for (const std::string& key : *keys) {
    const std::string name = key.substr(what.kind.size());
    const bool is_last = ++scanned > scanned_max;
    if (!is_last && !operate::has_part(name, what.contains, what.ignores_case)) continue;
    if (is_last || static_cast<size_t>(page.items_size()) == what.most ||
        bytes >= found_bytes_max) {
      page.set_next(name);
      break;
    }
    const auto found = items.find(key);
    if (!found.ok()) return found.status();
    if (*found) bytes += (*page.add_items() = (*found)->SerializeAsString()).size();
  }
  return page;
}

}  // namespace dunlin::api
