// Unsettled histories (tests/unsettled) against one disk node and a postgresql cluster.
// DUNLIN_SEED, SIM_SEEDS and SIM_HISTORY are as in random_history_sim_test.cpp.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iostream>

#include "tests/history/check.hpp"
#include "tests/sim/database.hpp"
#include "tests/sim/nodes.hpp"
#include "tests/sim/replay.hpp"
#include "tests/unsettled/generator.hpp"

namespace dunlin::sim {
namespace {

class fake_transport final : public unsettled::transport {
 public:
  fake_transport(world& w, size_t reactor) { w.open(client_, reactor); }

  void send(std::string_view bytes) override { client_.send_bytes(bytes); }
  void hang_up() override { client_.lose(); }
  bool receive(std::string& into) override {
    into += client_.connection().take_output();
    return client_.open();
  }

 private:
  client client_{"unsettled", mqtt::version::v5};  // only for its connection
};

struct setup {
  std::vector<std::vector<size_t>> layouts;  // the reactors of each node; the seed selects one
  proto::Store store = {};
  bool is_paced = false;
};

class simulated_nodes final : public unsettled::deployment {
 public:
  simulated_nodes(uint64_t seed, const setup& s)
      : is_paced_(s.is_paced),
        random_(seed),
        nodes_(random_, s.layouts[seed % s.layouts.size()], {}, s.store) {
    nodes_.set_step(step_ms);
  }

  size_t nodes() const override { return nodes_.size(); }
  std::unique_ptr<unsettled::transport> connect(size_t node) override {
    return std::make_unique<fake_transport>(nodes_[node], random_.below(nodes_[node].reactors()));
  }
  // A millisecond of the generator is a step of the network and the database. The reactors of one
  // node first take some turns in a random order.
  void wait(uint64_t ms) override {
    const size_t node = random_.below(nodes_.size());
    if (is_paced_) nodes_[node].pace_batches();
    nodes_.run_some_turns(node);
    nodes_[node].run();
    nodes_.advance(ms * step_ms);
  }
  uint64_t now_ms() const override { return nodes_.now_ms(); }

  std::string check_accounts() {
    return nodes_.has_database() ? nodes_.db().tables().check_accounts()
                                 : nodes_[0].check_identity();
  }

 private:
  static constexpr uint64_t step_ms = 10;

  const bool is_paced_;
  fakes::seeded_random random_;
  sim::nodes nodes_;
};

uint64_t setting(const char* name, uint64_t otherwise) {
  const char* given = std::getenv(name);
  return given ? std::strtoull(given, nullptr, 10) : otherwise;
}

history::report check_seed(const setup& s, uint64_t seed) {
  SCOPED_TRACE("DUNLIN_SEED=" + std::to_string(seed));
  const run_result run = run_isolated(seed, [&] {
    const auto n = std::make_unique<simulated_nodes>(seed, s);
    std::string text = to_text(unsettled::generate(*n, seed, 30'000));
    std::cerr << n->check_accounts();
    return text;
  });
  EXPECT_EQ(run.errors, "");
  if (const char* folder = std::getenv("SIM_HISTORY"))
    std::ofstream(folder + ("/Unsettled." + std::to_string(seed))) << run.value;
  const auto events = history::parse(run.value);
  EXPECT_TRUE(events.ok()) << events.status();
  if (!events.ok()) return {};
  history::report r = history::check(*events, history::mode::unsettled);
  EXPECT_TRUE(r.passed()) << r.text();
  return r;
}

void check_unsettled(const setup& s, uint64_t seeds) {
  const uint64_t first = setting("DUNLIN_SEED", 1);
  history::report all;
  for (uint64_t seed = first; seed < first + setting("SIM_SEEDS", seeds); ++seed)
    all.add(check_seed(s, seed));
  std::cout << all.text();
  for (const char* name : {"own_deliveries_due", "due_across_changes", "copies_due",
                           "group_messages_due", "qos0_behind", "retransmissions"})
    EXPECT_GT(all.counts[name], 0u) << name;
}

setup postgresql_cluster(bool is_paced) {
  setup s{.layouts = {{1, 1, 1}, {2, 3}, {1, 2, 1}, {2}}, .is_paced = is_paced};
  s.store.set_sessions(proto::Store::POSTGRESQL);
  return s;
}

TEST(UnsettledHistory, DiskSingleNode) { check_unsettled({.layouts = {{1}, {2}, {3}}}, 30); }
TEST(UnsettledHistory, Postgresql) { check_unsettled(postgresql_cluster(false), 60); }
TEST(UnsettledHistory, PostgresqlPaced) { check_unsettled(postgresql_cluster(true), 30); }

TEST(UnsettledHistory, RetainedMessageReachesTheInboxBeforeTheShards) {
  for (const uint64_t seed : {7'100'113, 7'100'276}) check_seed(postgresql_cluster(false), seed);
}

TEST(UnsettledHistory, RouteIsAddedWhileAQoS2ReceiptWaits) {
  check_seed(postgresql_cluster(true), 7'300'542);
}

TEST(UnsettledHistory, MessageIsForwardedToANodeWhoseSubscriberHasLeft) {
  for (const uint64_t seed : {7'501'362, 7'501'538}) check_seed(postgresql_cluster(true), seed);
}

}  // namespace
}  // namespace dunlin::sim
