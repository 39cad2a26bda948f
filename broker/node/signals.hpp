// The signals for which the main thread waits. SIGTERM and SIGINT stop the node, and SIGHUP reloads
// it. SIGUSR1 only wakes the thread, when the API has asked it to empty the node.
#pragma once

#include <csignal>
#include <optional>

#include "broker/node/file_watch.hpp"

namespace dunlin {

sigset_t awaited_signals();
// Whether a signal to stop waits for the main thread.
bool must_stop();
// Waits for a signal. A changed file counts as SIGHUP.
int next_signal(const sigset_t& signals, std::optional<file_watch>& file);

}  // namespace dunlin
