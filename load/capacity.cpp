#include "load/capacity.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <cmath>
#include <fstream>

namespace dunlin::load {
namespace {

constexpr double time_wait_s = 60;  // Linux keeps the port of a closed connection this long

uint64_t ports_needed(const options& o, uint32_t target) {
  const int family = o.targets[target].address.ss_family;
  if (family == AF_UNIX) return 0;
  const auto share = [&](const std::vector<uint32_t>& at) {
    return double(std::ranges::count(at, target)) / double(at.size());
  };
  const client_counts clients = clients_of(o);
  const double closed = o.fleet.reconnect_rate * std::min(time_wait_s, o.warmup + o.seconds);
  double ports = (double(clients.at_targets) + closed) * share(o.publish_at) +
                 double(clients.at_subscriber_targets) * share(o.subscribe_at);
  if (o.per_address > 0 && family == AF_INET)
    ports *= std::min(1.0, double(o.per_address) / double(clients.all()));
  return uint64_t(std::llround(ports));
}

std::string more_workers(const options& o, uint64_t needed, uint64_t limit) {
  const uint64_t workers = (needed * o.workers + limit - 1) / std::max<uint64_t>(1, limit);
  return "or divide the clients among at least " + std::to_string(workers) + " workers";
}

}  // namespace

machine_limits raise_limits() {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  uint64_t low = 0, high = 0;
  std::ifstream range("/proc/sys/net/ipv4/ip_local_port_range");
  return {files.rlim_cur, range >> low >> high ? high - low + 1 : 65'535};
}

std::string check_capacity(const options& o, const machine_limits& limits) {
  constexpr uint64_t other_files = 50;
  const uint64_t clients = clients_of(o).all();
  std::string wrong;
  if (const uint64_t files = clients + other_files + o.workers - 1; files > limits.files) {
    wrong = std::to_string(clients) + " clients need more open files than the hard limit of " +
            std::to_string(limits.files) + " (ulimit -Hn). Raise it to " + std::to_string(files) +
            ", " + more_workers(o, files, limits.files) + ".";
  }
  for (uint32_t target = 0; target < o.targets.size(); ++target) {
    const uint64_t ports = ports_needed(o, target);
    if (ports <= limits.ports) continue;
    if (!wrong.empty()) wrong += ' ';
    return wrong + "Connections to " + o.targets[target].text + " need " + std::to_string(ports) +
           " local ports, but net.ipv4.ip_local_port_range has " + std::to_string(limits.ports) +
           ". Widen the range, add targets, use --per-address on loopback, " +
           more_workers(o, ports, limits.ports) + " with their own IP addresses.";
  }
  return wrong;
}

}  // namespace dunlin::load
