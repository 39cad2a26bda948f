// `dunlin store backup`: copies node.data_dir, also while the node runs.
//
// The copy is written under a temporary name, synced, and then renamed. So `to` is either complete
// or absent, however the command ends.
#pragma once

#include <string>

#include "proto/config.pb.h"

namespace dunlin::commands {

// Prints the result, and returns the exit code.
int back_up(const proto::Config& config, const std::string& to, bool json);

}  // namespace dunlin::commands
