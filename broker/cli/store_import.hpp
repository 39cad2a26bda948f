// dunlin store import: from the data directories of disk-mode nodes into PostgreSQL.
#pragma once

#include <string>
#include <vector>

#include "proto/config.pb.h"

namespace dunlin::commands {

struct import_options {
  bool force = false;  // also if spools or backlogs have messages
  bool json = false;
};

// Whether a node is running on this database.
bool is_open_elsewhere(const std::string& rocksdb_path);

// Leaves the folders as they are. Returns the exit code.
int import_folders(const proto::Config& c, const std::vector<std::string>& folders,
                   const import_options& how);

}  // namespace dunlin::commands
