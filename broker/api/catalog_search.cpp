#include "broker/api/catalog_search.hpp"

#include <map>
#include <utility>

#include "broker/operate/text_search.hpp"

namespace dunlin::api {
namespace {

// The names of all groups, in order, including those of removed items.
class merged_names {
 public:
  merged_names(const catalog::store& items, const catalog_search& what)
      : items_(items), what_(what) {}

  // `group` is "user/3a7/".
  absl::Status read(const std::string& group, const std::string& from) {
    // Without `contains`, a page takes hardly more than one name from a group.
    const size_t bytes_max = what_.contains.empty() ? 1 : 1024;
    const auto page = items_.read(group + what_.prefix, group + from, bytes_max, true);
    if (!page.ok()) return page.status();
    catalog::Item item;
    for (const std::string& bytes : page->items())
      if (item.ParseFromString(bytes)) ahead_[item.key().substr(what_.kind.size())];
    if (!page->next().empty()) ahead_[page->next().substr(group.size())] = group;
    return absl::OkStatus();
  }

  // Empty: there are no more.
  absl::StatusOr<std::string> take() {
    while (!ahead_.empty()) {
      auto first = ahead_.extract(ahead_.begin());
      if (first.mapped().empty()) return std::move(first.key());
      if (auto s = read(first.mapped(), first.key()); !s.ok()) return s;
    }
    return std::string();
  }

 private:
  const catalog::store& items_;
  const catalog_search& what_;
  std::map<std::string, std::string> ahead_;  // the first unread name of a group has that group
};

}  // namespace

absl::StatusOr<catalog::Page> search_catalog(const catalog::store& items,
                                             const catalog_search& what) {
  constexpr size_t found_bytes_max = 1 << 20;
  merged_names names(items, what);
  const catalog::Sums in_use = items.sums();
  for (const auto& g : in_use.groups())
    if (g.group().starts_with(what.kind))
      if (auto s = names.read(g.group() + '/', what.from); !s.ok()) return s;
  catalog::Page page;
  for (size_t scanned = 0, bytes = 0;; ++scanned) {
    const auto name = names.take();
    if (!name.ok()) return name.status();
    page.set_next(*name);
    if (name->empty() || scanned == what.scanned_max) return page;
    if (!operate::has_part(*name, what.contains, what.ignores_case)) continue;
    const auto found = items.find(what.kind + *name);
    if (!found.ok()) return found.status();
    if (!*found) continue;
    if (static_cast<size_t>(page.items_size()) == what.most || bytes >= found_bytes_max)
      return page;
    bytes += (*page.add_items() = (*found)->SerializeAsString()).size();
  }
}

}  // namespace dunlin::api
