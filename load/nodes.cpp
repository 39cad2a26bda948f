#include "load/nodes.hpp"

#include <stdio.h>

#include <algorithm>
#include <utility>

namespace dunlin::load {
namespace {

constexpr uint64_t timed_min = 100;  // latencies on a path before its p99 means something
// A node is slow when its p99 is over four times the median of all nodes, and 5 ms more.
constexpr uint64_t slow_times = 4;
constexpr uint64_t slow_ns = 5'000'000;

void add(std::string& to, const std::string& what) { to += (to.empty() ? "" : "; ") + what; }

std::string of_connections(const node_view& n) {
  const std::string why = " (" + n.error + ")";
  if (n.gone) return "down: " + std::to_string(n.ended) + " connections ended" + why;
  std::string out;
  if (n.refused > 0) add(out, std::to_string(n.refused) + " connections refused");
  if (n.ended > 0)
    add(out, std::to_string(n.ended) + " of " + std::to_string(n.connected) + " connections ended");
  return out.empty() ? out : out + why;
}

// The messages that went wrong on the paths of one node, and which paths these are.
std::string of_messages(const std::vector<node_view>& nodes, const std::vector<path_view>& paths,
                        size_t node) {
  constexpr size_t named_max = 4;
  const size_t n = nodes.size();
  uint64_t missing = 0, duplicates = 0, reordered = 0;
  std::vector<std::string> where;
  for (size_t i = 0; i < paths.size(); ++i) {
    const path_view& p = paths[i];
    if ((i / n != node && i % n != node) || p.faults() == 0) continue;
    missing += p.missing;
    duplicates += p.duplicates;
    reordered += p.reordered;
    where.push_back(nodes[i / n].name + " to " + nodes[i % n].name);
  }
  std::string out;
  if (missing > 0) add(out, std::to_string(missing) + " messages lost");
  if (duplicates > 0) add(out, std::to_string(duplicates) + " duplicated");
  if (reordered > 0) add(out, std::to_string(reordered) + " reordered");
  for (size_t i = 0; i < std::min(where.size(), named_max); ++i)
    out += (i == 0 ? " (" : ", ") + where[i];
  return out + (where.size() > named_max ? ", ...)" : ")");
}

// Charges the node that stands out, and then what is left to the next one. When none stands out,
// each node is charged with all its paths.
void charge(const std::vector<node_view>& nodes, std::vector<path_view> paths,
            std::vector<std::string>& out) {
  const size_t n = nodes.size();
  for (;;) {
    std::vector<uint64_t> faults(n, 0);
    for (size_t i = 0; i < paths.size(); ++i) {
      faults[i / n] += paths[i].faults();
      if (i / n != i % n) faults[i % n] += paths[i].faults();
    }
    const auto worst = size_t(std::max_element(faults.begin(), faults.end()) - faults.begin());
    if (faults[worst] == 0) return;
    const auto near = [&](uint64_t f) { return 3 * f > 2 * faults[worst]; };
    if (std::count_if(faults.begin(), faults.end(), near) > 1) {
      for (size_t i = 0; i < n; ++i) {
        if (faults[i] > 0) add(out[i], of_messages(nodes, paths, i));
      }
      return;
    }
    add(out[worst], of_messages(nodes, paths, worst));
    for (size_t i = 0; i < paths.size(); ++i) {
      if (i / n == worst || i % n == worst) paths[i] = {};
    }
  }
}

// The p99 of a node is that of its fastest path: a slow node also slows the paths that lead to it,
// but not those between the others. 0: not measured.
std::vector<uint64_t> fastest_paths(size_t n, const std::vector<path_view>& paths) {
  std::vector<uint64_t> fastest(n, 0);
  for (size_t i = 0; i < paths.size(); ++i) {
    if (paths[i].timed < timed_min) continue;
    for (const size_t node : {i / n, i % n}) {
      uint64_t& p99 = fastest[node];
      p99 = p99 == 0 ? paths[i].p99_ns : std::min(p99, paths[i].p99_ns);
    }
  }
  return fastest;
}

void add_slow(const std::vector<path_view>& paths, std::vector<std::string>& out) {
  const std::vector<uint64_t> fastest = fastest_paths(out.size(), paths);
  std::vector<uint64_t> sorted = fastest;
  std::erase(sorted, 0);
  if (sorted.empty()) return;
  std::sort(sorted.begin(), sorted.end());
  const uint64_t usual = sorted[(sorted.size() - 1) / 2];
  for (size_t i = 0; i < out.size(); ++i) {
    if (fastest[i] <= slow_times * usual + slow_ns) continue;
    char text[80];
    snprintf(text, sizeof text, "slow: p99 %.1f ms, where %.1f ms is usual",
             double(fastest[i]) / 1e6, double(usual) / 1e6);
    add(out[i], text);
  }
}

}  // namespace

void mark_gone(std::vector<node_view>& nodes) {
  const auto serves = [](const node_view& n) { return n.connected > n.ended; };
  if (std::none_of(nodes.begin(), nodes.end(), serves)) return;
  for (node_view& n : nodes) n.gone = n.connected > 0 && !serves(n);
}

std::vector<std::string> complaints(const std::vector<node_view>& nodes,
                                    std::vector<path_view> paths) {
  const size_t n = nodes.size();
  std::vector<std::string> out;
  for (const node_view& node : nodes) out.push_back(of_connections(node));
  for (size_t i = 0; i < paths.size(); ++i) {
    if (nodes[i / n].gone || nodes[i % n].gone) paths[i] = {};
  }
  add_slow(paths, out);
  charge(nodes, std::move(paths), out);
  return out;
}

}  // namespace dunlin::load
