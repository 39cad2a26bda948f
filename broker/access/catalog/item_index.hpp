// What lets the catalog read a page without the items before it. It is derived from the items, and
// written with them, into the default column family:
//
//   count/LIST GROUP   how many items of a list (see catalog.hpp) the group has, if any
//   name/KEY           for each item that is not removed
#pragma once

#include <map>

#include "broker/access/catalog/catalog.hpp"
#include "storage/database.hpp"

namespace dunlin::catalog {

class item_index {
 public:
  // For one write.
  class changes {
   public:
    void replace(const Item& before, const Item& after);

   private:
    friend item_index;
    void count(const Item& item, int64_t change);

    std::map<std::string, bool> names_;  // false: it is removed
    std::map<std::string, int64_t> counts_;
  };

  explicit item_index(const storage::database& db) : db_(db) {}

  // On the writer's thread. Each batch must be written before the next call.
  absl::Status apply(const changes& c, rocksdb::WriteBatch& b) const;
  static void clear(rocksdb::WriteBatch& b);

  // As in catalog::store.
  absl::StatusOr<std::vector<std::string>> keys(std::string_view within, std::string_view from,
                                                size_t most) const;
  absl::StatusOr<group_counts> counts(std::string_view list, std::string_view from,
                                      size_t most) const;

 private:
  using visitor = std::function<void(const std::string& key, const std::string& value)>;
  absl::Status scan(const std::string& within, const std::string& from, size_t most,
                    const visitor& visit) const;

  const storage::database& db_;
};

}  // namespace dunlin::catalog
