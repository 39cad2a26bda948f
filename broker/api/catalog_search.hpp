// Searches the items of one kind in the order of their names.
#pragma once

#include <string>

#include "broker/access/catalog/catalog.hpp"

namespace dunlin::api {

struct catalog_search {
  std::string kind;                        // "user/"
  std::string prefix = {}, contains = {};  // of the name
  std::string from = {};                   // the first name to look at
  size_t most = 100;
  bool ignores_case = false;    // of `contains`
  size_t scanned_max = 25'000;  // when it is reached, the page is short and has `next`
};

// Blocks. The page's `next` is a name.
absl::StatusOr<catalog::Page> search_catalog(const catalog::store& items,
                                             const catalog_search& what);

}  // namespace dunlin::api
