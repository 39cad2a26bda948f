#include "broker/guard/memory.hpp"

#include <fcntl.h>
#include <mimalloc.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <fstream>
#include <sstream>
#include <string>

#include "base/control_groups.hpp"

// Null in a program that is not linked with mimalloc.
#pragma weak mi_collect

namespace dunlin::guard {
namespace {

std::string read(const std::filesystem::path& path) {
  std::ifstream in(path);
  std::ostringstream out;
  out << in.rdbuf();
  return out.str();
}

uint64_t leading_number(std::string_view s) {
  uint64_t n = 0;
  while (!s.empty() && (s.front() == ' ' || s.front() == '\t')) s.remove_prefix(1);
  std::from_chars(s.data(), s.data() + s.size(), n);
  return n;
}

// The number after `name`, which begins a line; 0: no such line.
uint64_t number_after(const std::string& name, const std::string& lines) {
  const size_t at = ('\n' + lines).find('\n' + name);
  return at == std::string::npos ? 0 : leading_number(lines.substr(at + name.size()));
}

struct group_limit {
  uint64_t bytes = 0;           // 0: none
  std::filesystem::path group;  // the innermost one with that limit
  bool is_known = true;         // false: there was no file descriptor to read a limit
};

group_limit lowest_limit(const std::vector<std::filesystem::path>& groups) {
  group_limit lowest;
  for (const auto& group : groups) {
    // Above memory.high, the kernel throttles the process. The last name is that of version 1.
    for (const char* name : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
      errno = 0;
      const uint64_t bytes = parse_limit(read(group / name));
      if (errno == EMFILE || errno == ENFILE) lowest.is_known = false;
      if (bytes == 0 || (lowest.bytes != 0 && bytes >= lowest.bytes)) continue;
      lowest.bytes = bytes;
      lowest.group = group;
    }
  }
  return lowest;
}

// Read again and again, because Kubernetes and systemd change the limit of a running process.
const group_limit& own_limit() {
  static const auto groups = control_groups("memory");
  thread_local group_limit last{.group = {}, .is_known = false};
  thread_local std::chrono::steady_clock::time_point read_at;
  const auto now = std::chrono::steady_clock::now();
  if (!last.is_known || now >= read_at + std::chrono::seconds(2)) {
    last = lowest_limit(groups);
    read_at = now;
  }
  return last;
}

}  // namespace

uint64_t resident_bytes() {
  static const int fd = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  static const auto page = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  char text[128];
  const ssize_t n = fd < 0 ? -1 : ::pread(fd, text, sizeof text, 0);
  if (n <= 0) return 0;
  const std::string_view s(text, static_cast<size_t>(n));
  const size_t space = s.find(' ');  // the fields are: size resident shared ...
  return space == std::string_view::npos ? 0 : leading_number(s.substr(space)) * page;
}

uint64_t socket_bytes() {
  const std::filesystem::path group = own_limit().group;
  if (group.empty()) return 0;
  return socket_bytes_of(group, number_after("sockets: used", read("/proc/self/net/sockstat")));
}

uint64_t socket_bytes_of(const std::filesystem::path& group, uint64_t sockets) {
  // The kernel reports a socket's structures together with its caches of files, which it can free.
  // So only as much counts as the sockets can have: TCP state, inode, file and epoll item.
  constexpr uint64_t structures_bytes_max = 5 << 10;
  const uint64_t most = sockets * structures_bytes_max;
  // Version 1 does not count the buffers of sockets toward the limit.
  if (const std::string used = read(group / "memory.kmem.usage_in_bytes"); !used.empty())
    return std::min(leading_number(used), most);
  const std::string stat = read(group / "memory.stat");
  const uint64_t slab =
      number_after("slab_reclaimable ", stat) + number_after("slab_unreclaimable ", stat);
  return std::min(slab, most) + number_after("sock ", stat);
}

uint64_t memory_limit_bytes() {
  const uint64_t machine = parse_mem_total(read("/proc/meminfo"));
  const group_limit& limit = own_limit();
  if (!limit.is_known) return 0;
  if (limit.bytes == 0) return machine;
  return machine == 0 ? limit.bytes : std::min(machine, limit.bytes);
}

uint64_t memory_limit_of(const std::vector<std::filesystem::path>& groups) {
  return lowest_limit(groups).bytes;
}

void give_memory_back() {
  if (mi_collect) mi_collect(true);
}

uint64_t parse_limit(std::string_view text) {
  constexpr uint64_t unlimited = 1ull << 60;  // version 1 writes a huge number for "no limit"
  const uint64_t n = leading_number(text);
  return n >= unlimited ? 0 : n;
}

uint64_t parse_mem_total(std::string_view meminfo) {
  constexpr std::string_view name = "MemTotal:";
  const size_t at = meminfo.find(name);
  return at == std::string_view::npos ? 0 : leading_number(meminfo.substr(at + name.size())) * 1024;
}

}  // namespace dunlin::guard
