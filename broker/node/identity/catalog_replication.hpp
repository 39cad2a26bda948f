// Replicates the catalog through the HTTP API of the other nodes: sends each change at once, and
// compares checksums every second (broker/access/catalog/sharing.hpp). Thread-safe after start().
#pragma once

#include <atomic>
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
  void start(api::provider& p, bool compares);
  // Blocks until this node has the items of the others, for at most a minute. Otherwise its first
  // clients would be refused, or their messages would miss a rule. False: nothing is replicated.
  bool catch_up();
  void changed(const std::vector<std::string>& items);
  // Ends when the other nodes have all changes so far, or after a timeout.
  api::task<> await_replicated();
  // Refreshes the list of live nodes.
  api::task<> find_others();
  // What find_others() has last found. Nothing: it got no response in time.
  std::optional<operate::cluster_facts> last_cluster_facts();

 private:
  api::task<> keep_comparing();
  api::task<> keep_noting_run();
  api::task<> begin_comparisons();
  std::vector<std::string> live_nodes();
  catalog::sharing::calls calls_to_others();

  const std::atomic<catalog::store*>& opened_;
  const std::string path_;
  bool compares_ = true;
  api::provider* provider_ = nullptr;
  std::unique_ptr<catalog::sharing> sharing_;
  std::atomic<catalog::sharing*> shared_{nullptr};  // sharing_, for other threads
  std::mutex mutex_;                                // of the rest
  std::vector<std::string> others_;                 // the live nodes
  std::optional<operate::cluster_facts> cluster_ = operate::cluster_facts();
};

}  // namespace dunlin
