// The node's store in a RocksDB database of its own.
//
//   auto disk = store::open_on_disk({.path = "data/sessions"});
//   if (!disk.ok()) return disk.status();
//   for (store::stored_session& s : (*disk)->load()) ...
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <memory>
#include <string>

#include "broker/routing/store/node_store.hpp"
#include "proto/config.pb.h"

namespace rocksdb {
class Env;
}

namespace dunlin::store {

struct disk_options {
  std::string path;
  proto::Store sync = {};                 // when a write reaches the disk
  rocksdb::Env* env = nullptr;            // tests: a file system with faults
  std::function<int64_t()> wall_ms = {};  // tests: another wall clock
  bool is_single_node = false;
  uint32_t inflight_max = 65535;  // limits.inflight_max
};

// Reads everything, so it may take a while. Its destructor writes what is left.
absl::StatusOr<std::unique_ptr<node_store>> open_on_disk(disk_options options);

}  // namespace dunlin::store
