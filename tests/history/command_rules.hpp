// The six promises of commands (docs/reference/commands.md). The history ends when every command
// has had the time to end, and before the retention of any is over.
#pragma once

#include "tests/history/check.hpp"

namespace dunlin::history {

report check_commands(const events& all);

}  // namespace dunlin::history
