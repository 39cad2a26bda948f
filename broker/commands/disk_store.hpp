// The commands of a single node, in a RocksDB database that syncs every commit. Nothing of a
// command stays in memory, and opening it reads no records.
#pragma once

#include <functional>
#include <memory>

#include "broker/commands/store.hpp"

namespace dunlin::command {

inline constexpr const char* folder_name = "commands";  // in node.data_dir

// Blocks, and returns one result for each client ID.
using session_lookup =
    std::function<absl::StatusOr<std::vector<session_info>>(const std::vector<std::string>&)>;

absl::StatusOr<std::unique_ptr<command_store>> open_on_disk(const std::string& path,
                                                            const proto::Store& settings,
                                                            session_lookup sessions);

// For `dunlin store import`: every record, with its content if it is deliverable.
absl::Status read_from_disk(const std::string& path, const std::function<void(entry)>& take);

}  // namespace dunlin::command
