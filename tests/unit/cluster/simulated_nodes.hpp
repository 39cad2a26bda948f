// The memberships of many nodes on one simulated clock. Their network delays and loses messages.
//
//   simulated_nodes nodes(200, seed);
//   nodes.run(10'000);
//   nodes.stop(7);
//   nodes.run_until([&] { return nodes.all_see(7, standing::dead); }, 3'000);
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <random>
#include <string>
#include <vector>

#include "cluster/membership.hpp"

namespace dunlin::cluster {

class simulated_nodes {
 public:
  // All nodes join through node 0, one after the other.
  simulated_nodes(int count, uint64_t seed);

  int join();                          // the number of the new node
  void restart(int node);              // a new process with the same name
  void stop(int node);                 // it falls silent and never comes back
  void kill(int node, int witness);    // as stop, and the witness finds its process gone
  void freeze(int node, uint64_t ms);  // what is sent to it waits until it goes on
  void leave(int node);
  // Whether messages from one node reach another; unset: all do.
  std::function<bool(int from, int to)> connected;

  void run(uint64_t ms);
  // Answers how long it took. Stops after `ms_max` with `ms_max` + 1.
  uint64_t run_until(const std::function<bool()>& done, uint64_t ms_max);

  bool all_see(int node, standing s) const;  // all that run, except itself
  bool all_alive() const;                    // for each other, and reachable

  uint64_t now() const { return now_; }
  membership& at(int node) { return *nodes_[node].state; }
  static std::string name(int node) { return "n" + std::to_string(node); }

  int deaths = 0;                // how often any node took another one for dead
  size_t largest_message = 0;    // in bytes
  std::vector<std::string> log;  // "12345 n1: n2 is dead: ..."
  std::vector<int> replaced;     // nodes that have heard of a later process with their name

 private:
  struct node {
    std::unique_ptr<membership> state;
    proto::Member process;
    bool running = true;
    uint64_t frozen_until = 0;
    // What it has said about the others, by their number: incarnation and standing.
    std::map<int, std::pair<uint64_t, standing>> seen;
  };
  struct event {
    uint64_t at = 0, number = 0;
    int from = 0, to = 0;  // from == to: a tick
    std::shared_ptr<const proto::Gossip> gossip;
    bool operator<(const event& e) const {
      return std::pair(at, number) > std::pair(e.at, e.number);
    }
  };

  void start(int node);
  void handle(const event& e);
  void carry_out(int node);

  std::mt19937_64 random_;
  std::vector<node> nodes_;
  std::priority_queue<event> events_;
  uint64_t now_ = 1'000'000, events_made_ = 0;
};

}  // namespace dunlin::cluster
