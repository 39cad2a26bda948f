// Reads the lists of the product from the catalog, which stores items in groups by hash. The
// catalog counts the items of a list in each group, so only the groups of the page are read.
#pragma once

#include "broker/access/catalog/catalog.hpp"

namespace dunlin::product {

struct list_query {
  std::string kind;         // "device/"
  std::string prefix = {};  // of the name; that of devices ends with "@@@"
  std::string from = {};    // a catalog::place_of()
  size_t skip = 0;
  std::string user = {};  // a hint for "client/": the items of other users may be omitted
};
using list_visitor = std::function<bool(const catalog::Item&)>;  // false: the page is full

// Returns how many items it has skipped or visited. Blocks.
absl::StatusOr<size_t> read_catalog_list(const catalog::store& items, const list_query& q,
                                         const list_visitor& visit);

}  // namespace dunlin::product
