// The catalog: users and credentials of devices that change while the node runs, by the million, in
// a RocksDB of their own.
//
// Nothing of it is in memory: a login reads its item from the disk. Every node of a cluster has all
// items, and of two changes of one item the later one wins, whatever the order in which a node
// hears of them. So an item is whole in itself, and a removal is an item, too, for 30 days.
//
//   auto c = catalog::open({.path = "data/catalog"});
//   (*c)->put({device}, [](absl::Status s) { ... });   // it is on the disk
//   (*c)->find("device/lamp1")->device().secret();     // blocks: not on a reactor
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/catalog.pb.h"
#include "proto/config.pb.h"

namespace rocksdb {
class Env;
}

namespace dunlin::catalog {

inline constexpr int64_t removed_kept_ms = 30LL * 24 * 3600 * 1000;
inline constexpr size_t group_digits = 3;

struct options {
  std::string path;
  proto::Store sync = {};                // when a change reaches the disk
  std::function<int64_t()> now_ms = {};  // since 1970; none: the wall clock
  rocksdb::Env* env = nullptr;           // tests: a file system with faults
};

struct changed {
  std::string key, bytes;  // the item as it is stored
  bool from_here = false;  // put(), not learn()
  bool replaces = false;   // there was one, which is removed or another one now
};

using group_counts = std::vector<std::pair<std::string, size_t>>;  // {"3a7", 12}, in order

// All functions may be called from any thread.
class store {
 public:
  using done = std::function<void(absl::Status)>;

  virtual ~store() = default;

  // Nothing: there is no such item, or it was removed. An error when the disk fails.
  absl::StatusOr<std::optional<Item>> find(std::string_view key) const {
    auto found = find_with_removed(key);
    if (found.ok() && *found && (*found)->what_case() == Item::WHAT_NOT_SET) found->reset();
    return found;
  }
  virtual absl::StatusOr<std::optional<Item>> find_with_removed(std::string_view key) const = 0;
  // Items in the order of their groups, up to so many bytes and at least one. Those whose place
  // begins with `within`, from the place `from` on: "" is all, "user/" are the users. With
  // `removed`, also what was removed.
  virtual absl::StatusOr<Page> read(std::string_view within, std::string_view from,
                                    size_t bytes_max, bool removed) const = 0;
  // In their order, the first `most` keys that begin with `within`, from the key `from` on.
  virtual absl::StatusOr<std::vector<std::string>> keys(std::string_view within,
                                                        std::string_view from,
                                                        size_t most) const = 0;
  // The first `most` groups that have items of a list, from the group `from` on.
  virtual absl::StatusOr<group_counts> counts(std::string_view list, std::string_view from,
                                              size_t most) const = 0;

  // Changes of this node. They get their stamps here; an item without content removes the one that
  // there is. `stored` runs on another thread when they are on the disk.
  virtual void put(std::vector<Item> changed, done stored) = 0;
  // The highest stamp of the changes that are stored and have reached the listener.
  virtual uint64_t version() const = 0;
  // Like put(), but stores nothing and reports Aborted if one of the items has changed since
  // version() was `seen`.
  virtual void put_if_unchanged(std::vector<Item> changed, uint64_t seen, done stored) = 0;
  // Takes what another node or a file has, where it is newer.
  virtual void learn(const Page& items, done stored) = 0;

  // Two nodes whose sums are equal have the same items.
  virtual Sums sums() const = 0;

  // Sets a function that gets all changes when they are on the disk. Before the first change.
  using listener = std::function<void(const std::vector<changed>&)>;
  virtual void on_change(listener f) = 0;
};

absl::StatusOr<std::unique_ptr<store>> open(options o);

// Calls `visit` with each item of one kind, such as "rule/". Blocks.
absl::Status for_each(const store& items, std::string_view kind,
                      const std::function<void(const Item&)>& visit, bool with_removed = false);

// Where an item stands among the others: "user/3a7/ann". The middle is its group.
std::string place_of(std::string_view key);

// The list of Alibaba Cloud's OpenAPI that has the item: "user/", "client/" or "device/GID_a@@@".
// Empty: none.
std::string_view list_of(std::string_view key);
// The items of "client/" with this user name are in this list, too.
std::string list_of_user(std::string_view name);
// An administrator has made this user, so it is in no such list.
inline bool is_operators(const User& u) { return !u.name().empty() && u.sign_mode().empty(); }

}  // namespace dunlin::catalog
