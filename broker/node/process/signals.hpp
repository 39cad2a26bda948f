// What the main thread of a node waits for: signals, a changed file, and work of other threads.
//
//   block_signals();                                 // before any other thread begins
//   while (next_signal(file, each_second) == SIGHUP) reload();
//   on_main_thread([] { ... });                      // from any thread
#pragma once

#include <functional>
#include <optional>

#include "broker/node/process/config_watch.hpp"

namespace dunlin {

// Threads that are made from here on leave the signals to this one.
void block_signals();
// Waits for SIGHUP, SIGTERM or SIGINT. A changed file counts as SIGHUP.
int next_signal(std::optional<config_watch>& file, const std::function<void()>& each_second);
// Whether a signal to stop waits for the main thread.
bool must_stop();

// Runs `work` inside next_signal(), so never during a reload, and not when the node stops.
void on_main_thread(std::function<void()> work);

}  // namespace dunlin
