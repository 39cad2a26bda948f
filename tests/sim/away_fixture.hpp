// What the simulations of nodes that are away begin with.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/fakes/fake_store.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {

inline constexpr uint64_t minute = 60'000;
inline const connect_options stored = persistent(7200);

// The client s at node 0 has a stored session that subscribes to t; p is at node 1.
class AwaySim : public ClusterSim {
 protected:
  nodes& begin(const proto::Store& store = {}, const std::vector<size_t>& reactors = {2, 1, 1}) {
    nodes_ = std::make_unique<nodes>(random_, reactors, proto::Limits{}, store);
    s = &nodes_->connect(0, "s", stored);
    p = &nodes_->connect(1, "p");
    nodes_->subscribe(*s, "t", 2);
    return *nodes_;
  }
  void wait(uint64_t ms) {
    nodes_->set_step(50);
    nodes_->advance(ms);
    nodes_->set_step(10);
  }
  void kill(size_t i) {
    nodes_->kill(i);
    wait(2000);
  }
  void start_again(size_t i) {
    nodes_->start(i);
    wait(8000);
    EXPECT_TRUE(nodes_->all_ready());
  }
  // Returns the code of PUBACK, or -1.
  int publish(std::string_view payload, std::string_view topic = "t",
              const mqtt::publish_properties& props = {}) {
    p->publish(topic, payload, 1, false, props);
    nodes_->run();
    const auto got = p->take_packets();
    return got.empty() ? -1 : static_cast<int>(got[0].code);
  }
  std::string come(size_t to, const connect_options& o = stored) {
    nodes_->begin_connect(to, *s, o);
    wait(4000);
    return s->payloads();
  }
  // More messages than an offline session has in memory.
  void fill_queues(std::string_view topic) {
    for (int i = 0; i < 1000; ++i) {
      p->publish(topic, std::string(1000, 'x'), 1);
      if (i % 50 == 0) nodes_->run();
    }
    wait(100);
  }
  // The node of the publisher does not hear that s goes to node 2, nor that node 0 ends.
  void leave_unheard() {
    wait(5000);
    come(2);
    kill(0);
  }
  fakes::fake_store& disk(size_t i) {
    return static_cast<fakes::fake_store&>(*(*nodes_)[i].dir().disk);
  }
  uint64_t lost() {
    return (*nodes_)[1].total([](const metrics::counters& c) -> auto& { return c.forwards_lost; });
  }

  client *s = nullptr, *p = nullptr;
};

}  // namespace dunlin::sim
