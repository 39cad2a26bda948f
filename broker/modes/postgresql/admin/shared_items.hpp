// A family of items in the database: the catalog, the bans, or the generated API key. The node's
// own copy is a cache that is empty at each start. A change commits here before the API confirms it
// or a peer receives it, and each node reads the changes of all when a heartbeat reports any. Of
// two changes of an item the later one wins everywhere. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "broker/guard/ban.hpp"
#include "broker/modes/postgresql/client/database.hpp"

namespace dunlin {

class shared_items {
 public:
  // 3: sql/functions/joining.sql
  enum class family : uint8_t { catalog = 1, bans = 2, api_key = 4 };
  struct item {
    std::string name;
    uint64_t stamp = 0;
    int64_t expires_ms = 0;  // Unix time at which the database may forget it; 0: never
    std::string value;
  };
  // Gives items to the cache, and calls back from any thread with whether the cache has them.
  using apply = std::function<void(std::vector<std::string> values, std::function<void(bool)>)>;
  // Gives item::expires_ms for a stored value. Release 0.6 stored removals without one.
  using expiry = int64_t (*)(const std::string& value);

  shared_items(postgresql::database& db, family f, apply a, expiry e = nullptr)
      : db_(db), family_(f), apply_(std::move(a)), expiry_of_(e) {}

  // The arguments of put_items() in sql/functions/items.sql, after the node.
  static postgresql::parameters to_parameters(family f, const std::vector<item>& all);
  void put(const std::vector<item>& all, std::function<void()> committed);
  // Commits the items, unless one of them has changed after the version `seen`: then it reports
  // Aborted. Without items it waits like when_written().
  void put_if_unchanged(const std::vector<item>& all, int64_t seen,
                        std::function<void(absl::Status)> done);
  // Calls `done` when all items so far have committed.
  void when_written(std::function<void()> done);
  // Reads what is new, unless it has done so for this version or a read is under way.
  void follow(postgresql::due_work::version latest);
  // Calls `done` when the cache has all that was committed before this call, with its version.
  void catch_up(std::function<void(int64_t version)> done);
  bool is_loaded() const { return is_loaded_; }

 private:
  void refresh();
  void read_page();
  void add_missing_expiries(const postgresql::rows& page, const std::vector<std::string>& values);
  void end_read(bool is_complete);

  postgresql::database& db_;
  const family family_;
  const apply apply_;
  const expiry expiry_of_;
  std::atomic<bool> is_loaded_{false};
  std::mutex mutex_;  // of the next four
  postgresql::due_work::version followed_;
  bool reading_ = false;
  std::vector<std::function<void(int64_t)>> served_, waiting_;  // by this read; for the next one
  int64_t version_ = 0;  // belongs to the read that is under way
};

shared_items::item to_shared_item(const guard::ban& b);

}  // namespace dunlin
