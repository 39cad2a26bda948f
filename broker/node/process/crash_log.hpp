// Logs the version and the stack when a node crashes. The process still ends by its signal.
//
//   log_crashes(log::format::text);
//   // ... error crashed version=1.0.0 signal="SIGSEGV" thread="log" stack="0x4d2f31 libc.so.6+..."
//
// An address is an offset into its file, so addr2line resolves it with the symbols of the release.
#pragma once

#include "base/log.hpp"

namespace dunlin {

// Call it again when the format changes. Does nothing under sanitizers, which write their own
// reports.
void log_crashes(log::format format);

}  // namespace dunlin
