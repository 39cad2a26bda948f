// The write path of the catalog: every change of the API goes through change().
//
// It runs the request's editor on the present state, commits the result unless another change of
// the same items came first, and otherwise runs the editor again. So a change that reads an item
// and writes it back is atomic. With PostgreSQL this holds across nodes: the cache is brought up to
// date before the editor runs, and gets the items only after the database has committed them.
//
// Changes of one item run in the order of their arrival, and none runs after wait_max. Otherwise a
// request that its caller has given up could overwrite the confirmed repetition, from this node or
// from another.
//
// A change ends after the commit, also when the editor has refused or has found nothing to change.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/api/catalog_provider.hpp"

namespace dunlin {

// The database of which the node's catalog is a cache (shared_items.hpp).
struct catalog_database {
  std::function<bool()> is_loaded;
  std::function<void(std::function<void(int64_t version)>)> catch_up;
  // Takes serialized items. Aborted: one of them has changed after that version.
  std::function<void(const std::vector<std::string>&, int64_t seen, catalog::store::done)> commit;
  // For what no request waits for: the registration of a certificate at its first connection.
  std::function<void(const std::vector<std::string>&, std::function<void()> committed)> put;
};

class catalog_writer {
 public:
  using clock = std::chrono::steady_clock;

  // Beyond each of these limits, the API answers 503.
  static constexpr int attempts_max = 256;             // of one change
  static constexpr size_t changes_max = 10'000;        // that wait or run
  static constexpr std::chrono::seconds wait_max{30};  // below the timeout of the commands

  struct node_side {
    std::function<api::task<>()> on_worker;
    std::function<void(const std::vector<std::string>&)> send_to_peers;
    // Ends when this node and its peers apply all changes so far.
    std::function<api::task<>()> await_in_force;
    std::function<clock::time_point()> now = [] { return clock::now(); };
  };

  // `database` is empty unless store.sessions is postgresql.
  catalog_writer(const std::atomic<catalog::store*>& items,
                 const std::optional<catalog_database>& database, node_side n)
      : items_(items), database_(database), node_(std::move(n)) {}

  // The catalog must be open. `key` is that of the only item that `edit` changes. If it is empty,
  // the change runs alone.
  api::task<> change(std::string key, api::catalog_editor edit);

 private:
  struct waiting_change {
    std::string key;
    std::function<void(bool is_admitted)> resume;
  };
  api::task<> await_turn(std::string key);
  void end_turn(const std::string& key);
  void start_waiting();
  // Gives the editor's refusal, if any. Fails if nothing was committed.
  api::task<std::optional<api::failure>> edit_and_commit(api::catalog_editor edit,
                                                         clock::time_point deadline);
  api::task<absl::Status> commit(api::catalog_change c, uint64_t seen, int64_t database_version);

  const std::atomic<catalog::store*>& items_;
  const std::optional<catalog_database>& database_;
  const node_side node_;
  std::mutex mutex_;  // of these two
  std::deque<waiting_change> waiting_;
  std::set<std::string> running_;  // their keys
};

}  // namespace dunlin
