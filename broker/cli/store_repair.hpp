// Verifies and repairs the RocksDB databases of a data directory, for `dunlin store`.
#pragma once

#include <string>
#include <vector>

#include "proto/config.pb.h"

namespace dunlin::commands {

// One error for each database that is corrupt or unreadable. The node may be running.
std::vector<std::string> verify_databases(const proto::Config& config);

// Rebuilds the corrupt ones, prints the losses, and returns the exit code. A process of root
// becomes the owner of the databases first.
int repair_databases(const proto::Config& config, bool json);

}  // namespace dunlin::commands
