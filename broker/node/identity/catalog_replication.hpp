// Replicates the catalog through the HTTP API of the other nodes: sends each change at once, and
// compares checksums every second (broker/access/catalog/sharing.hpp). Thread-safe after start().
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/catalog/sharing.hpp"
#include "broker/api/provider.hpp"

namespace dunlin {

class catalog_replication {
 public:
  // `opened` is null until the catalog at `path` is open.
  catalog_replication(const std::atomic<catalog::store*>& opened, std::string path)
      : opened_(opened), path_(std::move(path)) {}

  // Without `compares`, it only sends changes: a database supplies those that a node has missed.
  void start(std::shared_ptr<const api::cluster_provider> p, bool compares);
  // Blocks until this node has the items of the others, for at most a minute. Otherwise its first
  // clients would be refused, or their messages would miss a rule. False: nothing is replicated.
  bool catch_up();
  void changed(const std::vector<std::string>& items);
  // Calls `done` when the other nodes have all changes so far, or after a timeout.
  void when_replicated(std::function<void()> done);
  // Refreshes the list of live nodes, and then calls `next`.
  void find_others(const std::function<void()>& next);
  // What find_others() has last found. Nothing: it got no response in time.
  std::optional<operate::cluster_facts> last_cluster_facts();

 private:
  void tick();
  void keep_noting_run();
  void compare_with_others(const std::function<void()>& begun);
  catalog::sharing::calls calls_to_others();
  void ask(const std::string& name, api::request r, std::function<void(const std::string*)> done);

  const std::atomic<catalog::store*>& opened_;
  const std::string path_;
  bool compares_ = true;
  std::shared_ptr<const api::cluster_provider> provider_;
  std::unique_ptr<catalog::sharing> sharing_;
  std::atomic<catalog::sharing*> shared_{nullptr};  // sharing_, for other threads
  std::mutex mutex_;                                // of the rest
  std::vector<std::string> others_;                 // the live nodes
  std::optional<operate::cluster_facts> cluster_ = operate::cluster_facts();
};

}  // namespace dunlin
