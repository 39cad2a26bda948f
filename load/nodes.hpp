// Which of several nodes misbehaved, judged by what clients saw at each node and between each two.
//
// verify.hpp counts; report.hpp prints one line for each node.
//   complaints(nodes, paths)[1] -> "down: 17 connections ended (closed by the broker)"
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace dunlin::load {

struct node_view {
  std::string name;
  uint64_t connected = 0;  // connections that were made in all
  uint64_t ended = 0;      // of those, ended by the node
  uint64_t refused = 0;    // attempts that no CONNACK answered
  std::string error;       // the first one
  bool gone = false;       // see mark_gone()
};

// Messages from the publishers at one node to the subscribers at one node.
struct path_view {
  uint64_t expected = 0, missing = 0, duplicates = 0, reordered = 0;
  uint64_t timed = 0, p99_ns = 0;  // how many latencies were measured, and what 99 % do not exceed

  uint64_t faults() const { return missing + duplicates + reordered; }
};

// A node is gone when all its connections ended while another node kept some. Without such another
// node there is nothing left to judge, so that none counts as gone.
void mark_gone(std::vector<node_view>& nodes);

// For each node what is wrong with it, or an empty text. paths[from * nodes.size() + to] leads from
// one node to another. Faults between two nodes are charged to the one that clearly has more faults
// in all, else to both.
std::vector<std::string> complaints(const std::vector<node_view>& nodes,
                                    std::vector<path_view> paths);

}  // namespace dunlin::load
