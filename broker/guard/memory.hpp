// How much memory the process uses and how much it may use.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string_view>
#include <vector>

namespace dunlin::guard {

uint64_t resident_bytes();  // 0: unknown
// The kernel's memory for sockets that counts toward the limit of the control groups, and is not
// part of resident_bytes(). 0 without such a limit.
uint64_t socket_bytes();
// The memory of the machine, or the limit of the control groups if that is lower. 0: unknown.
uint64_t memory_limit_bytes();
// Asks the allocator to return this thread's unused memory to the operating system.
void give_memory_back();

// The lowest limit of these control groups (memory.max, memory.high, memory.limit_in_bytes);
// 0: none. The functions from here on are public for tests.
uint64_t memory_limit_of(const std::vector<std::filesystem::path>& groups);
// What this control group is charged for sockets, of which the network namespace has so many.
uint64_t socket_bytes_of(const std::filesystem::path& group, uint64_t sockets);
uint64_t parse_limit(std::string_view text);  // 0 for "max" and other text
uint64_t parse_mem_total(std::string_view meminfo);

}  // namespace dunlin::guard
