// Reads the lists of the product from the catalog, which stores items in groups by hash.
//
// It remembers how many items of a list a group has, under the group's checksum. So a later call
// skips the unchanged groups that have nothing for its page.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <mutex>

#include "broker/access/catalog/catalog.hpp"

namespace dunlin::product {

// An administrator has made this user, so no list of the product has it.
inline bool is_operators(const catalog::User& u) {
  return !u.name().empty() && u.sign_mode().empty();
}

class catalog_lists {
 public:
  struct query {
    std::string kind;         // "device/"
    std::string prefix = {};  // of the name
    std::string from = {};    // a catalog::place_of()
    size_t skip = 0;
  };
  using visitor = std::function<bool(const catalog::Item&)>;  // false: the page is full

  // Returns how many items it has skipped or visited. Blocks; any thread may call it.
  absl::StatusOr<size_t> read(const catalog::store& items, const query& q, const visitor& visit);

 private:
  static constexpr size_t counts_max = 64 << 10;  // beyond it, all are forgotten
  using counts = absl::flat_hash_map<uint64_t, size_t>;

  std::optional<size_t> find_count(uint64_t key) const;
  void remember(const counts& found);

  mutable std::mutex mutex_;
  counts counts_;
};

}  // namespace dunlin::product
