// Several nodes of one cluster in the test's own thread: each is a world with all of the real code,
// and a network (network.hpp) that the test can damage is between them.
//
//   nodes n(random, {1, 3});  client& s = n.connect(0, "s");  client& p = n.connect(1, "p");
//   s.subscribe("t", 1);  n.run();  p.publish("t", "x", 1);  n.run();
//   n.pause(0);  n.advance(10'000);  n.go_on(0);
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/network.hpp"
#include "tests/sim/world.hpp"

namespace dunlin::sim {

class database;

class nodes {
 public:
  // One node for each number of reactors. They have found each other when this returns. A single
  // one does not look for others. With `store`, each has a disk that outlives its process, and
  // takes a step of the clock or some for a write. With `sessions: postgresql` they share a
  // database instead.
  explicit nodes(fakes::seeded_random& r, const std::vector<size_t>& reactors = {1, 1, 1},
                 const proto::Limits& limits = {}, std::optional<proto::Store> store = {});
  ~nodes();

  size_t size() const { return nodes_.size(); }
  world& operator[](size_t i) { return *nodes_[i].w; }
  network& net() { return net_; }
  database& db() { return *database_; }
  bool has_database() const { return database_ != nullptr; }
  bool has_disks() const { return store_.has_value(); }
  static std::string address(size_t i) { return "n" + std::to_string(i) + ":7946"; }

  // -- clients, which may go from node to node --
  client& make_client(std::string id, mqtt::version v = mqtt::version::v5);
  void begin_connect(size_t node, client& c, const connect_options& o = {});
  // A client that is connected and whose CONNACK has been read.
  client& connect(size_t node, std::string id, const connect_options& o = {},
                  mqtt::version v = mqtt::version::v5);
  void subscribe(client& c, std::string_view filter, uint8_t qos = 1);

  // -- time and work --
  // Lets the nodes work, and time pass, until nothing is on its way.
  void run();
  void advance(uint64_t ms);
  // Some turns of the node's reactors and writes of its disk, in random order. Work may remain.
  void run_some_turns(size_t i);
  // How far the clock moves at once.
  void set_step(uint64_t ms) { step_ms_ = ms; }
  uint64_t now_ms() const { return now_ms_; }

  // -- faults --
  uint64_t time_of_day_ahead_ms = 0;  // for all nodes; their other clocks go on as before
  // The process stands still, while time goes on and the others' bytes wait for it.
  void pause(size_t i) { nodes_[i].paused = true; }
  void go_on(size_t i) { nodes_[i].paused = false; }
  bool is_paused(size_t i) const { return nodes_[i].paused; }
  // Kills the only node. One that the test has made takes its place.
  void replace(std::unique_ptr<world> w) {
    kill(0);
    nodes_[0].w = std::move(w);
    nodes_[0].alive = true;
  }
  // The process ends at once, with its clients' connections.
  void kill(size_t i);
  void start(size_t i);
  bool runs(size_t i) const { return nodes_[i].alive; }
  // Its disk takes no more writes, or does so again.
  void hang_disk(size_t i, bool hangs = true);
  void fill_disk(size_t i, bool full = true);
  // Both ways.
  void cut(size_t a, size_t b);
  void heal(size_t a, size_t b);
  // Whether the node would accept clients.
  bool serves(size_t i) const;
  // Whether all nodes that run have heard what the clients of all others want.
  bool all_ready() const;

 private:
  struct disk;
  struct node {
    std::shared_ptr<disk> stored;  // null: it has none
    std::unique_ptr<world> w;
    size_t reactors = 1;
    bool alive = false, paused = false;
    bool is_interrupted = false;  // by run_some_turns()
  };
  struct guest {
    explicit guest(std::string id, mqtt::version v) : c(std::move(id), v) {}
    client c;
    size_t at = 0;  // the node
  };

  void work();
  void serve_database();

  fakes::seeded_random& random_;
  const proto::Limits limits_;
  std::optional<proto::Store> store_;   // none without disks
  std::unique_ptr<database> database_;  // null unless the sessions are in it
  uint64_t now_ms_ = 1'000'000, step_ms_ = 10;
  network net_{random_};
  std::vector<node> nodes_;
  std::vector<std::unique_ptr<world>> ended_;
  std::deque<guest> clients_;
};

}  // namespace dunlin::sim
