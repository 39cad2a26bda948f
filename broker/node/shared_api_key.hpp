// Gives all nodes of a database the same generated API key (broker/config/generated_key.hpp).
//
// A node offers the secret of its file, and the first offer wins. Each node then writes the
// cluster's secret into its file. If an operator replaces that file, so does every other node.
//
//   key.note_file(config, false);    // at the start and after a reload, when the file is written
//   if (key.adopt(config)) ...       // after that, and after `changed`: the file has to be read
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <string>

#include "broker/config/config.hpp"
#include "broker/modes/postgresql/admin/shared_items.hpp"

namespace dunlin {

class shared_api_key {
 public:
  // `changed` runs on the database's thread.
  shared_api_key(postgresql::database& db, std::function<void()> changed);

  // These two belong to the main thread.
  // `replaces`: a secret that this node has not used until now replaces that of the cluster.
  void note_file(const loaded_config& c, bool replaces);
  bool adopt(const loaded_config& c);

  void follow(postgresql::due_work::version latest) { items_.follow(latest); }
  // Whether the node knows if its offer has won.
  bool is_settled() const { return offers_ == 0; }

 private:
  void replace(std::string secret);

  const std::function<void()> changed_;
  shared_items items_;
  std::atomic<int> offers_{0};
  std::string own_;  // the secret of the file; empty: this node generates no key
  std::mutex mutex_;
  std::string of_cluster_;  // empty: unknown
};

}  // namespace dunlin
