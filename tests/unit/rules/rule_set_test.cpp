// The rules as the broker runs them, and what a reload does with them: CAF's own scheduler, the
// spool and the embedded queue on disk.
#include <gtest/gtest.h>

#include <caf/all.hpp>
#include <fstream>
#include <future>
#include <optional>
#include <set>

#include "proto/envelope.pb.h"
#include "rules/queue/embedded_queue.hpp"
#include "rules/record.hpp"
#include "rules/rule_set.hpp"
#include "runtime/spawn_function.hpp"
#include "runtime/told.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

constexpr auto timeout = 20s;  // of what must happen; none is ever waited for in full

std::string records_of(const std::string& client, int from, int to) {
  std::string records;
  for (int i = from; i < to; ++i) {
    auto payload = client + ":" + std::to_string(i);
    device_message m;
    m.topic = "sensors/t";
    m.client_id = client;
    m.payload = payload;
    m.qos = 1;
    m.born_ms = 1000;
    append_record(m, records);
  }
  return records;
}

ingress_actor::behavior_type echo_ingress(told<ingress_actor::base>*,
                                          std::shared_ptr<std::promise<inject>> got) {
  return {[got](const inject& i) {
    got->set_value(i);
    return injected{std::vector<injection>(i.messages.size(), injection::met)};
  }};
}

class RuleSetTest : public ::testing::Test {
 protected:
  ~RuleSetTest() override {
    stop_all();
    if (queue_) queue_->close();
  }

  void stop_all() {
    for (const auto& r : running_) stop_rule(r);
    running_.clear();
    if (rules_) rules_->close();
    rules_.reset();
  }

  void open_queue() {
    auto q = open_embedded_queue({.path = dir_ / "queue"});
    ASSERT_TRUE(q.ok()) << q.status();
    queue_ = *q;
  }

  static rule_list list(const std::vector<proto::Rule>& rules) {
    return {rules.begin(), rules.end()};
  }
  void start(const proto::Rule& rule, ingress_actor ingress = {}) {
    rules_.emplace(system_, rule_set::options{dir_.path()}, std::move(ingress));
    rules_->serve(true);
    reload({rule});
  }
  void reload(const std::vector<proto::Rule>& wanted) {
    // After a restart the former spool closes when the last actor has let go of it.
    const auto until = std::chrono::steady_clock::now() + timeout;
    auto s = rules_->prepare(list(wanted));
    while (!s.ok() && std::chrono::steady_clock::now() < until) s = rules_->prepare(list(wanted));
    ASSERT_TRUE(s.ok()) << s;
    rules_->put_in_force(list(wanted), queue_);
    running_ = rules_->all();
  }
  // Asks until the rule is in that state.
  void await_state(size_t i, const std::string& state) {
    const auto until = std::chrono::steady_clock::now() + timeout;
    std::string seen;
    while (seen != state && std::chrono::steady_clock::now() < until) {
      auto told = std::make_shared<std::promise<std::string>>();
      spawn_function(system_, [to = running_[i].outbound, told](function_actor* self) {
        self->request(to, timeout, describe{}).then([told](const rule_status& s) {
          told->set_value(s.state);
        });
      });
      seen = told->get_future().get();
    }
    EXPECT_EQ(seen, state);
  }

  // Both ask through an actor of ours: the mailbox of a caf::scoped_actor tells the thread
  // sanitizer nothing.
  void stop_rule(const running_rule& r) {
    auto stop_it = [&](const auto& a) {
      if (!a) return;
      auto ended = std::make_shared<std::promise<void>>();
      // Held here: a monitor alone does not keep the actor that waits alive.
      auto waits = spawn_function(system_, [a, ended](function_actor* self) -> caf::behavior {
        self->set_down_handler([self, ended](const caf::down_msg&) {
          ended->set_value();
          self->quit();
        });
        self->monitor(a);
        self->send(a, stop{});
        return {[](const stop&) {}};
      });
      ended->get_future().get();
    };
    stop_it(r.outbound);
    stop_it(r.status);
    stop_it(r.inbound);
  }

  uint32_t store_ok(const std::string& records, uint32_t count) {
    auto taken = std::make_shared<std::promise<uint32_t>>();
    spawn_function(system_, [to = running_[0].outbound, what = store{records, count},
                             taken](function_actor* self) {
      self->request(to, timeout, what)
          .then([taken](const stored& s) { taken->set_value(s.count); },
                [taken](const caf::error&) { taken->set_value(0); });
    });
    return taken->get_future().get();
  }

  std::vector<queue_message> receive(const std::string& topic, size_t wanted) {
    std::vector<queue_message> all;
    while (all.size() < wanted) {
      std::promise<received> got;
      queue_->receive({topic, "g", 32, timeout, 60s},
                      [&](received r) { got.set_value(std::move(r)); });
      auto r = got.get_future().get();
      if (r.messages.empty()) break;
      for (auto& m : r.messages) all.push_back(std::move(m));
    }
    return all;
  }

  temp_dir dir_;
  // As the node's: threads that share one queue of actors.
  struct config : caf::actor_system_config {
    config() { set("scheduler.policy", caf::atom("sharing")); }
  };
  config config_;
  caf::actor_system system_{config_};
  std::shared_ptr<message_queue> queue_;
  std::optional<rule_set> rules_;
  std::vector<running_rule> running_;
};

proto::Rule outbound_rule() {
  proto::Rule r;
  r.set_id("report");
  r.set_topic("sensors");
  r.set_queue("sensors_up");
  return r;
}

TEST_F(RuleSetTest, OutboundMessagesReachTheQueueEachOnceAndInOrder) {
  open_queue();
  start(outbound_rule());
  for (int i = 0; i < 50; ++i) EXPECT_EQ(store_ok(records_of("c", i * 4, i * 4 + 4), 4), 4u);
  auto all = receive("sensors_up", 200);
  ASSERT_EQ(all.size(), 200u);
  std::set<std::string> bodies, ids;
  for (auto& m : all) {
    bodies.insert(m.body);
    ids.insert(m.message_id);
  }
  EXPECT_EQ(bodies.size(), 200u);
  EXPECT_EQ(ids.size(), 200u);
}

TEST_F(RuleSetTest, EnvelopeIsDecodedByWhatProtocMakes) {
  open_queue();
  auto r = outbound_rule();
  r.set_format(proto::Rule::ENVELOPE);
  start(r);
  EXPECT_EQ(store_ok(records_of("c", 0, 100), 100), 100u);
  auto all = receive("sensors_up", 1);
  ASSERT_EQ(all.size(), 1u);
  Envelope e;
  ASSERT_TRUE(e.ParseFromString(all[0].body));
  ASSERT_EQ(e.messages_size(), 100);
  EXPECT_EQ(e.messages(7).payload(), "c:7");
  EXPECT_EQ(e.messages(7).topic(), "sensors/t");
}

TEST_F(RuleSetTest, InboundMessageReachesTheIngressAndIsAcknowledged) {
  open_queue();
  std::promise<queue_result> sent;
  queue_message command;
  command.body = "on";
  command.properties = {{"mqttSecondTopic", "/p2p/c1"}};
  queue_->send("down", {command}, [&](queue_result r) { sent.set_value(r); });
  ASSERT_EQ(sent.get_future().get().what, outcome::ok);
  auto got = std::make_shared<std::promise<inject>>();
  proto::Rule r;
  r.set_id("command");
  r.set_type(proto::Rule::INBOUND);
  r.set_topic("sensors");
  r.set_queue("down");
  start(r, system_.spawn(echo_ingress, got));
  auto future = got->get_future();
  ASSERT_EQ(future.wait_for(timeout), std::future_status::ready);
  auto i = future.get();
  ASSERT_EQ(i.messages.size(), 1u);
  EXPECT_EQ(i.messages[0].topic, "sensors/p2p/c1");
  EXPECT_EQ(i.messages[0].payload, "on");
  EXPECT_EQ(running_[0].config.group(), "DUNLIN_command");
}

TEST_F(RuleSetTest, StatusEventReachesTheQueue) {
  open_queue();
  proto::Rule r;
  r.set_id("presence");
  r.set_type(proto::Rule::STATUS);
  r.set_group("GID_demo");
  r.set_queue("presence");
  start(r);
  caf::anon_send(running_[0].status,
                 client_event{client_event_kind::tcpclean, "GID_demo@@@1", "ch", "1.2.3.4:5", 7});
  auto all = receive("presence", 1);
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].tag, "tcpclean");
  EXPECT_EQ(all[0].keys, std::vector<std::string>{"GID_demo@@@1"});
  EXPECT_EQ(
      all[0].body,
      R"({"clientId":"GID_demo@@@1","channelId":"ch","clientIp":"1.2.3.4:5","eventType":"tcpclean","time":7})");
}

TEST_F(RuleSetTest, DataDirectoryThatIsAFileIsToldWithItsPath) {
  std::ofstream(dir_ / "file") << "x";
  rule_set rules(system_, {dir_ / "file"}, {});
  const auto s = rules.prepare(list({outbound_rule()}));
  ASSERT_FALSE(s.ok());
  EXPECT_NE(s.message().find(dir_ / "file"), std::string::npos);
}

TEST_F(RuleSetTest, RuleIsAddedToANodeThatHadNone) {
  open_queue();
  rules_.emplace(system_, rule_set::options{dir_.path()}, ingress_actor{});
  reload({});
  EXPECT_TRUE(running_.empty());
  reload({outbound_rule()});
  ASSERT_EQ(running_.size(), 1u);
  EXPECT_EQ(store_ok(records_of("c", 0, 3), 3), 3u);
  EXPECT_EQ(receive("sensors_up", 3).size(), 3u);
}

TEST_F(RuleSetTest, PausedRuleKeepsItsMessagesAndSendsThemWhenItIsRemoved) {
  open_queue();
  auto r = outbound_rule();
  r.set_paused(true);
  start(r);
  EXPECT_EQ(store_ok(records_of("c", 0, 3), 3), 3u);
  await_state(0, "paused");
  reload({});
  ASSERT_EQ(running_.size(), 1u);
  EXPECT_TRUE(running_[0].removed);
  EXPECT_EQ(receive("sensors_up", 3).size(), 3u);
  await_state(0, "removed");
  r.set_paused(false);
  reload({r});  // the same rule comes back
  EXPECT_FALSE(running_[0].removed);
  EXPECT_EQ(store_ok(records_of("c", 3, 5), 2), 2u);
  EXPECT_EQ(receive("sensors_up", 2).size(), 2u);
}

TEST_F(RuleSetTest, MessagesOfARuleThatIsGoneAfterARestartAreToldAndSentWhenItIsBack) {
  open_queue();
  auto r = outbound_rule();
  r.set_paused(true);
  start(r);
  EXPECT_EQ(store_ok(records_of("c", 0, 3), 3), 3u);
  stop_all();
  rules_.emplace(system_, rule_set::options{dir_.path()}, ingress_actor{});
  reload({});
  auto left = rules_->left_on_disk();
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[0].id, "report");
  EXPECT_EQ(left[0].lag, 3u);
  r.set_paused(false);
  reload({r});
  EXPECT_TRUE(rules_->left_on_disk().empty());
  EXPECT_EQ(receive("sensors_up", 3).size(), 3u);
}

TEST_F(RuleSetTest, RuleKeepsItsTypeWhileTheNodeRuns) {
  open_queue();
  start(outbound_rule());
  auto r = outbound_rule();
  r.set_type(proto::Rule::INBOUND);
  const auto s = rules_->prepare(list({r}));
  ASSERT_FALSE(s.ok());
  EXPECT_EQ(s.message().substr(0, 13), "rules.0.type:");
}

}  // namespace
}  // namespace dunlin::rules
