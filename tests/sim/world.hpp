// A whole node in the test's own thread. The test drives the reactors and moves the clock, clients
// use fake connections, and the test decides what rules answer.
//
//   world w;  client& a = w.make_client("a");  w.connect(a);
//   a.subscribe("t", 1);  w.run();  EXPECT_EQ(a.take(), "connack 00; suback 01");
#pragma once

#include <caf/all.hpp>
#include <caf/scheduler/test_coordinator.hpp>

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "broker/peers/other_nodes.hpp"
#include "broker/routing/node_context.hpp"
#include "runtime/counters.hpp"
#include "tests/sim/client.hpp"

namespace dunlin::inbox {
class shared_store;
struct service;
}  // namespace dunlin::inbox

namespace dunlin::sim {

// An outbound rule that answers at once, or when the test says so.
struct fake_rule {
  enum class mode { answer, hold, fail };
  mode how = mode::answer;
  std::deque<std::pair<caf::typed_response_promise<rules::stored>, uint32_t>> held;
  std::vector<std::string> records;  // "topic=payload" of each message that the rule got
  uint32_t requests = 0;

  void release_one();
  void fail_one();
};

class world {
 public:
  static constexpr uint64_t start_ms = 1'000'000;  // what its clock shows at first

  // `clustered`: the node can join others (nodes.hpp). `disk`: null: sessions end with the node.
  explicit world(const proto::Limits& limits = {}, size_t reactors = 1, bool clustered = false,
                 std::unique_ptr<store::node_store> disk = {});
  // store.sessions: postgresql
  world(const proto::Limits& limits, size_t reactors, bool clustered,
        std::unique_ptr<inbox::shared_store> database);
  ~world();

  // -- clients --
  client& make_client(std::string id, mqtt::version v = mqtt::version::v5);
  // Opens a connection on that reactor, sends CONNECT and runs until there is nothing left to do.
  void connect(client& c, const connect_options& o = {}, size_t reactor = 0);
  // The same, but does not run.
  void begin_connect(client& c, const connect_options& o = {}, size_t reactor = 0);
  void open(client& c, size_t reactor = 0);

  // -- time and work --
  void run();
  void turn(size_t reactor) { reactors_[reactor]->run_turn(); }
  void run_rules() { scheduler().run(); }
  // Moves the clock in small steps (or in steps of the given size) and runs after each.
  void advance(uint64_t ms, uint64_t step_ms = 0);
  // Moves the clock alone.
  void pass(uint64_t ms);

  // -- other nodes --
  void join(other_nodes::options o);
  dunlin::other_nodes& others() { return *others_; }

  // -- rules and the node's own messages --
  fake_rule& bind_rule_to(const std::string& topic);
  std::vector<rules::client_event>& watch_group(const std::string& group);
  // The answer as text, for example "met no_receiver refused"; "waiting" until it is there.
  std::shared_ptr<std::string> inject(std::vector<rules::inbound_message> messages);
  void publish_from_node(const std::string& topic, const std::string& payload);
  // For real rules, and other actors of a test.
  caf::actor_system& system() { return system_; }
  const rules::ingress_actor& ingress() const { return ingress_; }

  // -- what the node counted, over all reactors --
  uint64_t total(const metrics::relaxed_counter& (*of)(const metrics::counters&)) const;
  uint64_t dropped(metrics::drop_reason r) const;
  // Checks published = delivered + queued + expired + refused + dropped. Empty when it holds.
  std::string check_identity() const;
  std::string counters_text() const;

  node_context& dir() { return node_; }
  // Replaces the settings like a reload.
  template <class Change>
  void change_settings(Change change) {
    settings s = node_.in_force();
    change(s);
    node_.put(std::move(s));
  }
  // What a reload does after that for the queues of groups.
  void apply_group_settings();
  net::reactor& reactor(size_t i) { return *reactors_[i]; }
  size_t reactors() const { return reactors_.size(); }
  uint64_t now_ms() const { return now_ms_; }
  // For the next half second, batches for the database wait as on a node with many active clients.
  void pace_batches();
  // From now on, even the smallest append skips locked rows, and leaves a part to a second call.
  void split_all_appends();

 private:
  struct config : caf::actor_system_config {
    config() { set("scheduler.policy", caf::atom("testing")); }
  };
  caf::scheduler::test_coordinator& scheduler() {
    return dynamic_cast<caf::scheduler::test_coordinator&>(system_.scheduler());
  }
  void make_reactors(const proto::Limits& limits, size_t reactors, bool clustered);
  void start_actors();
  void drive();

  uint64_t now_ms_ = start_ms;
  config config_;
  caf::actor_system system_{config_};
  std::unique_ptr<inbox::service> inboxes_;  // null unless sessions are in the database
  node_context node_;
  listener_ptr profile_ = std::make_shared<listener_profile>(listener_profile{"tcp"});
  std::vector<std::unique_ptr<net::reactor>> reactors_;
  std::unique_ptr<dunlin::other_nodes> others_;  // null: the node is alone
  rules::ingress_actor ingress_;
  std::deque<client> clients_;
  std::deque<std::shared_ptr<fake_rule>> rules_;
  std::deque<std::shared_ptr<std::vector<rules::client_event>>> events_;
  std::vector<caf::actor> helpers_;
};

}  // namespace dunlin::sim
