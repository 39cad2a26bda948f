// Reads from /proc what this process uses: CPU time, memory, file descriptors, threads.
#pragma once

#include <cstdint>
#include <string_view>

namespace dunlin::metrics {

struct process_usage {
  double cpu_s = 0;
  double start_s = 0;  // since the epoch
  int64_t resident_bytes = 0, virtual_bytes = 0;
  int64_t open_fds = 0, max_fds = 0, threads = 0;
};

process_usage read_process();
// The pure part of read_process(): `stat` is the text of /proc/self/stat.
process_usage parse_stat(std::string_view stat, int64_t ticks_per_s, int64_t page_bytes,
                         double boot_s);

}  // namespace dunlin::metrics
