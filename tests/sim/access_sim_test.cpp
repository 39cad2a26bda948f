// What clients may do by their role (access.roles): the answers to what is forbidden.
#include <deque>
#include <random>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/product_keys.hpp"
#include "broker/access/tokens.hpp"
#include "broker/access/users.hpp"
#include "broker/node/guard_hooks.hpp"
#include "tests/fakes/log_lines.hpp"
#include "tests/fakes/random.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

using access::right;

class AccessSim : public SimTest {
 protected:
  // Users u1 and u2, and clients without a user, which may do everything below "open".
  void begin(std::vector<right> of_users, size_t reactors = 1) {
    start({}, reactors);
    auto users = std::make_shared<access::user_table>("secret");
    for (const char* name : {"u1", "u2"}) users->add_password(name, "pw");
    world_->change_settings([&](settings& s) { s.users = users; });
    roles(std::move(of_users));
  }
  void roles(std::vector<right> of_users, bool enforced = true, bool any_client_id = false) {
    const auto table = std::make_shared<access::role_table>(
        std::vector<access::role_lines>{
            {.name = "default", .any_client_id = any_client_id, .rights = std::move(of_users)},
            {.name = "anonymous", .any_client_id = true, .rights = {{"open/#"}}}},
        enforced);
    world_->change_settings([&](settings& s) { s.roles = table; });
  }
  // Like a reload.
  void change(std::vector<right> of_users) {
    roles(std::move(of_users));
    check_rights(world_->dir());
    world_->run();
  }
  static connect_options as(const char* user, connect_options o = {}) {
    o.user_name = user;
    o.password = "pw";
    return o;
  }
  // Of a new connection.
  std::string connack(client& c, const connect_options& o) {
    if (c.open()) c.lose();
    world_->run();
    world_->connect(c, o);
    return c.take();
  }
  uint64_t forbidden(access::act a) {
    uint64_t n = 0;
    for (size_t i = 0; i < world_->reactors(); ++i)
      n += world_->reactor(i).count().forbidden[a].value();
    return n;
  }
};

TEST_F(AccessSim, AForbiddenMessageIsDroppedAndAnsweredByVersion) {
  begin({{"home/%u/#"}});
  client &s = ready("s"), &p = ready("u1", as("u1")), &old = ready("u2", as("u2"), v311);
  subscribe(s, "open/#");
  p.publish("home/u1/x", "1", 1);
  p.publish("home/u2/x", "2", 1);
  p.publish("home/u2/x", "3", 2);
  p.publish("home/u2/x", "4", 0);
  old.publish("home/u1/x", "5", 1);
  old.publish("home/u1/x", "6", 2);
  world_->run();
  EXPECT_EQ(p.take(), "puback 1 10; puback 2 87; pubrec 3 87");
  EXPECT_EQ(old.take(), "puback 1; pubrec 2; pubcomp 2") << "version 3 has no other answer";
  EXPECT_EQ(forbidden(access::act::publish), 5u);
  EXPECT_EQ(world_->total([](const metrics::counters& c) -> auto& { return c.refused; }), 5u);
}

// The topic of the message before is not compared again, but only if that message was allowed.
TEST_F(AccessSim, EveryMessageOfAReadIsRefusedByItself) {
  begin({{"a/%u"}, {.filter = "b", .retain = false, .qos_max = 1}});
  client& p = ready("u1", as("u1"));
  std::string bytes;
  uint16_t id = 0;
  const auto add = [&](const char* topic, uint8_t qos, bool retain) {
    mqtt::publish m;
    m.topic = topic;
    m.qos = qos;
    m.retain = retain;
    m.packet_id = ++id;
    mqtt::encode(m, v5, bytes);
  };
  for (const char* topic : {"no", "no", "a/u1", "a/u1", "no", "a/u1"}) add(topic, 1, false);
  add("b", 1, false);
  add("b", 1, true);
  add("b", 2, false);
  add("b", 1, false);
  p.send_bytes(bytes);
  world_->run();
  EXPECT_EQ(p.take(),
            "puback 1 87; puback 2 87; puback 3 10; puback 4 10; puback 5 87; puback 6 10; "
            "puback 7 10; puback 8 87; pubrec 9 87; puback 10 10");
}

TEST_F(AccessSim, AForbiddenSubscriptionIsRefusedAloneAndNamed) {
  begin({{"home/%u/#"}});
  client &c = ready("u1", as("u1")), &old = ready("u2", as("u2"), v311);
  c.subscribe({{"home/u1/#", {.qos = 1}}, {"home/#", {.qos = 1}}, {"$share/g/#", {}}});
  old.subscribe({{"home/u2/on", {.qos = 1}}, {"#", {}}});
  world_->run();
  EXPECT_EQ(old.take(), "suback 01 80");
  const auto got = c.take_packets();
  ASSERT_EQ(got.size(), 1u);
  EXPECT_EQ(got[0].text, "suback 01 87 87");
  EXPECT_EQ(got[0].properties, "reason=this client may not subscribe to home/#");
  EXPECT_EQ(forbidden(access::act::subscribe), 3u);
}

TEST_F(AccessSim, OnlyItsUserMayUseAClientId) {
  begin({{"#"}});
  client& c = world_->make_client("c");
  const auto id = [&](const char* user, const char* client_id, connect_options o = {}) {
    o.client_id = client_id;
    return connack(c, as(user, o));
  };
  EXPECT_EQ(id("u1", "u2"), "connack 87; closed");
  EXPECT_EQ(id("u1", "GID_x@@@u2"), "connack 87; closed");
  EXPECT_EQ(id("u1", "GID_x@@@u1"), "connack 00");
  EXPECT_EQ(id("u1", "u1"), "connack 00");
  EXPECT_EQ(forbidden(access::act::connect), 2u);
  client& old = world_->make_client("u2", v311);
  EXPECT_EQ(connack(old, as("u1")), "connack 87; closed");
}

TEST_F(AccessSim, AClientIdThatTheNodeMadeCanBeUsedAgain) {
  begin({{"#"}});
  client& c = world_->make_client("");
  world_->connect(c, as("u1", persistent()));
  const std::string told = c.take_packets().at(0).properties;
  const size_t at = told.find("assigned=") + 9;
  const std::string id = told.substr(at, told.find(' ', at) - at);
  EXPECT_TRUE(id.ends_with("@@@u1")) << told;
  auto again = as("u1", persistent());
  again.client_id = id;
  EXPECT_EQ(connack(c, again), "connack 00 present");
  auto other = as("u2", persistent());
  other.client_id = id;
  EXPECT_EQ(connack(c, other), "connack 87; closed");
}

TEST_F(AccessSim, AnotherUserWithTheSameClientIdBeginsAnew) {
  begin({});
  roles({{"t"}, {"own/%u"}}, true, /*any_client_id=*/true);
  client &c = ready("shared", as("u1", persistent())), &p = ready("p", as("u2"));
  subscribe(c, "t");
  subscribe(c, "own/u1");  // without it, the other user would resume the session
  c.lose();
  world_->run();
  p.publish("t", "for u1", 1);
  world_->run();
  EXPECT_EQ(connack(c, as("u2", persistent())), "connack 00");
  p.publish("t", "for nobody", 1);
  world_->run();
  EXPECT_EQ(c.take(), "");
}

TEST_F(AccessSim, AWillNeedsTheRightToPublishIt) {
  begin({{.filter = "gone/%u", .retain = false}});
  const auto with_will = [&](const char* topic, bool retain) {
    auto o = as("u1");
    o.will = mqtt::will_message{.topic = topic, .payload = "x", .retain = retain};
    return connack(world_->make_client("u1"), o);
  };
  EXPECT_EQ(with_will("gone/u2", false), "connack 87; closed");
  EXPECT_EQ(with_will("gone/u1", true), "connack 87; closed");
  EXPECT_EQ(with_will("gone/u1", false), "connack 00");
}

// Where nobody checks user names, a client must not get the rights of a user by giving his name.
TEST_F(AccessSim, AUserNameThatNobodyHasCheckedIsNone) {
  begin({{"home/%u/#"}});
  world_->change_settings([](settings& s) { s.users = nullptr; });
  client& c = ready("u1", as("u1"));
  c.subscribe({{"home/u1/#", {}}, {"open/x", {}}});
  world_->run();
  EXPECT_EQ(c.take(), "suback 87 00");
}

TEST_F(AccessSim, ARoleThatDoesNotExistLetsNobodyIn) {
  begin({{"#"}});
  const auto only_anonymous = std::make_shared<access::role_table>(
      std::vector<access::role_lines>{{.name = "anonymous", .any_client_id = true}}, true);
  world_->change_settings([&](settings& s) { s.roles = only_anonymous; });
  EXPECT_EQ(connack(world_->make_client("u1"), as("u1")), "connack 87; closed");
  EXPECT_EQ(connack(world_->make_client("x"), {}), "connack 00");
}

TEST_F(AccessSim, RolesThatAreOnlyTriedRefuseNothingAndTellEverything) {
  begin({});
  roles({}, /*enforced=*/false);
  client &s = ready("other", as("u2")), &p = ready("not-its-own", as("u1"));
  log::configure(log::level::warn, log::format::text);  // a simulation logs nothing by itself
  fakes::log_lines logged;
  s.subscribe("a/#", 1);
  world_->run();
  for (const char* payload : {"1", "2", "3"}) p.publish("a/b", payload, 1);
  world_->run();
  EXPECT_EQ(s.take(), "suback 01; a/b=1 q1; a/b=2 q1; a/b=3 q1");
  EXPECT_EQ(forbidden(access::act::connect), 2u);
  EXPECT_EQ(forbidden(access::act::subscribe), 1u);
  EXPECT_EQ(forbidden(access::act::publish), 3u);
  world_->advance(61'000, 10'000);
  p.publish("a/c", "4", 0);
  world_->run();
  const std::string log = logged.end();
  EXPECT_NE(log.find("would_be_forbidden client_id=not-its-own user=u1 role=default act=publish "
                     "topic=a/b why=\"no matching ACL rule\" more_before=0"),
            std::string::npos)
      << log;
  EXPECT_NE(log.find("topic=a/c why=\"no matching ACL rule\" more_before=2"), std::string::npos)
      << log;
}

// -- rights that change --------------------------------------------------------

TEST_F(AccessSim, AConnectedClientLosesWhatItMayNotReadAnyMore) {
  begin({{"home/%u/#"}, {"news/#"}}, 2);
  client &c = ready("u1", as("u1", persistent())), &p = ready("u2", as("u2"));
  c.subscribe({{"home/u1/#", {.qos = 1}}, {"news/+", {.qos = 1}}, {"news/1", {.qos = 1}}});
  world_->run();
  c.take();
  world_->change_settings([](settings& s) { s.purges_on_reload = true; });
  change({{"home/%u/#"}, {.filter = "news/#", .subscribe = false}, {"home/u1/x"}});
  EXPECT_EQ(c.take(), "disconnect 87; closed");
  EXPECT_EQ(p.take(), "") << "its rights are enough";
  p.publish("news/1", "secret", 1);
  p.publish("home/u1/x", "kept", 1);
  world_->run();
  EXPECT_EQ(connack(c, as("u1", persistent())), "connack 00; home/u1/x=kept q1")
      << "the client hears that it has to subscribe again";
  c.subscribe("news/1");
  world_->run();
  EXPECT_EQ(c.take(), "suback 87");
}

TEST_F(AccessSim, AnOfflineClientDoesNotGetWhatWaitedForIt) {
  begin({{"#"}});
  client &c = ready("u1", as("u1", persistent())), &p = ready("u2", as("u2"));
  c.auto_ack = false;
  subscribe(c, "a/+");
  subscribe(c, "b");
  p.publish("a/1", "in flight", 1);
  world_->run();
  EXPECT_EQ(c.payloads(), "in flight");
  c.lose();
  world_->run();
  p.publish("a/2", "queued", 1);
  p.publish("b", "mine", 1);
  world_->run();
  change({{"b"}, {.filter = "a/#", .subscribe = false}});
  c.auto_ack = true;
  EXPECT_EQ(connack(c, as("u1", persistent())), "connack 00 present; b=mine q1");
}

TEST_F(AccessSim, ASuspensionEndsAfterADay) {
  begin({{"#"}});
  const auto o = as("u1", persistent());
  client& c = ready("u1", o);
  subscribe(c, "open/a");
  change({{"b"}});
  ready("p").publish("open/a", "lost", 1);
  world_->advance(uint64_t{23} * 3'600'000);
  EXPECT_EQ(c.take(), "");
  world_->advance(uint64_t{2} * 3'600'000);
  EXPECT_EQ(c.take(), "disconnect 87; closed");
  change({{"#"}});
  EXPECT_EQ(connack(c, o), "connack 00");
}

TEST_F(AccessSim, ARelabeledMessageWaitsForItsSubscription) {
  begin({{"#"}});
  client& c = ready("u1", as("u1", persistent()));
  subscribe(c, "a");
  subscribe(c, "b");
  change({{"b"}});
  rules::inbound_message m;
  m.topic = "a";
  m.shown_topic = "b";
  m.payload = "secret";
  world_->inject({m});
  world_->run();
  EXPECT_EQ(c.take(), "");
  change({{"#"}});
  EXPECT_EQ(c.payloads(), "secret");
}

TEST_F(AccessSim, ADeniedDelayedMessageWaitsForADay) {
  begin({{"#"}});
  client& s = ready("s");
  subscribe(s, "open/#");
  for (const uint64_t hours : {23, 25}) {
    ready("u1", as("u1")).publish("$delayed/5/open/a", std::to_string(hours), 1);
    world_->run();
    change({{"b"}});
    world_->advance(10'000);
    world_->advance(hours * 3'600'000);
    EXPECT_EQ(s.payloads(), "");
    change({{"#"}});
    world_->advance(1000);
    EXPECT_EQ(s.payloads(), hours < 24 ? "23" : "");
  }
}

// Nothing forbidden is delivered, and nothing permitted is lost or overtaken.
TEST_F(AccessSim, SuspensionsFollowTheirModel) {
  begin({{"#"}});
  client &c = ready("u1", as("u1", persistent())), &p = ready("p");
  const std::string topics[] = {"open/0", "open/1", "open/2"};
  for (const std::string& topic : topics) subscribe(c, topic);
  std::mt19937 random(fakes::seeded_random::pick());
  int sent[3] = {}, got[3] = {};
  uint32_t allowed = 7;
  for (int step = 0; step < 3000; ++step) {
    const uint32_t what = random() % 8, t = random() % 3;
    if (what < 4) {
      p.publish(topics[t], std::to_string(sent[t]++ * 3 + t), 1);
    } else if (what < 6) {
      allowed ^= 1u << t;
      std::vector<right> rights{{"other"}};
      for (uint32_t i = 0; i < 3; ++i)
        if (allowed >> i & 1) rights.push_back({topics[i]});
      change(std::move(rights));
    } else if (c.open()) {
      c.lose();
    } else {
      world_->connect(c, as("u1", persistent()));
    }
    world_->run();
    std::istringstream payloads(c.payloads());
    for (int n = 0; payloads >> n;) {
      ASSERT_TRUE(allowed >> n % 3 & 1) << step;
      ASSERT_EQ(n / 3, got[n % 3]++) << step;
    }
    for (uint32_t i = 0; i < 3; ++i)
      ASSERT_TRUE(!c.open() || !(allowed >> i & 1) || got[i] == sent[i]) << step;
  }
}

TEST_F(AccessSim, AWillThatIsForbiddenMeanwhileIsNotPublished) {
  begin({{"#"}});
  auto o = as("u1");
  o.will = mqtt::will_message{.topic = "open/will", .payload = "x"};
  client &s = ready("s"), &c = ready("u1", o);
  subscribe(s, "open/#");
  change({{"other"}});
  EXPECT_EQ(c.take(), "");
  c.lose();
  world_->run();
  EXPECT_EQ(s.take(), "");
}

TEST_F(AccessSim, TheNextMessageOfAConnectedClientIsRefused) {
  begin({{"#"}});
  client& c = ready("u1", as("u1"));
  c.publish("a", "1", 1);
  world_->run();
  change({{"b"}});
  c.publish("a", "2", 1);
  world_->run();
  EXPECT_EQ(c.take(), "puback 1 10; puback 2 87");
}

TEST_F(AccessSim, AUserWhoIsGoneIsDisconnected) {
  begin({{"#"}});
  client &c = ready("u1", as("u1")), &other = ready("u2", as("u2")), &nobody = ready("x");
  const auto users = std::make_shared<access::user_table>("secret");
  users->add_password("u2", "pw");
  world_->change_settings([&](settings& s) { s.users = users; });
  check_rights(world_->dir());
  world_->run();
  EXPECT_EQ(c.take(), "disconnect 87; closed");
  EXPECT_EQ(other.take() + nobody.take(), "");
}

// Nobody has checked the name, so it brings no rights when there are roles.
TEST_F(AccessSim, RolesComeIntoForceForClientsThatAreConnected) {
  start();
  client& c = ready("u1", {.user_name = "u1"});
  subscribe(c, "+/#");
  client& p = ready("p");
  change({{"home/%u/#"}});
  p.publish("open/a", "forbidden", 1);
  world_->run();
  EXPECT_EQ(c.take(), "");
}

TEST_F(AccessSim, WhatTheOperatorHasSubscribedToStays) {
  begin({{"#"}});
  world_->change_settings([](settings& s) {
    s.topics.auto_subscribe = {{core::topic_pattern("c/%c", 0), {.qos = 1}}};
  });
  client &c = ready("u1", as("u1")), &s = ready("s");
  change({{"x"}});
  s.publish("open/x", "", 0);
  world_->run();
  EXPECT_EQ(c.take(), "");
}

// -- clients of the product ----------------------------------------------------

class ProductSim : public AccessSim {
 protected:
  static constexpr const char* secret = "TestSecret0123456789";

  void SetUp() override {
    start();
    auto keys =
        std::make_shared<access::product_keys>(std::vector<std::string>{"home", "a", "b", "c"});
    keys->add("LTAI5t", secret);
    world_->change_settings([&](settings& s) { s.product = keys; });
  }
  // Of each connection there is one, since connect_options hold views.
  const connect_options& as(const std::string& mode, std::string password) {
    const auto& user = texts_.emplace_back(mode + "|LTAI5t|mqtt-cn-1");
    const auto& pass = texts_.emplace_back(std::move(password));
    return options_.emplace_back(connect_options{.user_name = user, .password = pass});
  }
  std::string token(bool subscribe, bool publish, const char* filter, uint64_t seconds = 3600) {
    return access::make_token(
        {publish, subscribe, wall_clock_ms() / 1000 + seconds, {std::string(filter)}}, secret);
  }
  std::deque<std::string> texts_;
  std::deque<connect_options> options_;
};

TEST_F(ProductSim, ASignedClientIdOpensTheTopicsOfTheProduct) {
  client& c = world_->make_client("GID_test@@@1", v311);
  EXPECT_EQ(connack(c, as("Signature", access::sign(secret, "GID_test@@@2"))),
            "connack 86; closed");
  EXPECT_EQ(connack(c, as("Signature", access::sign(secret, "GID_test@@@1"))), "connack 00");
  c.subscribe("home/#", 1);
  c.publish("$SYS/enableOrderMsg", "{\"order\":\"true\"}", 1);
  world_->run();
  EXPECT_EQ(c.take(), "puback 1; suback 01");
  c.publish("home/a", "1", 1);
  world_->run();
  EXPECT_EQ(c.payloads(), "1");
  c.publish("other/a", "1", 1);
  world_->run();
  EXPECT_EQ(c.take(), "closed") << "as the product answers";
  EXPECT_EQ(connack(world_->make_client("x"), as("DeviceCredential", "")), "connack 86; closed");
}

TEST_F(ProductSim, ATokenCanBeReplacedWhileTheClientIsConnected) {
  client& c = world_->make_client("any", v311);
  EXPECT_EQ(
      connack(c, as("Token", "W|" + token(false, true, "a/#") + "|R|" + token(true, false, "b"))),
      "connack 00");
  c.publish("$SYS/uploadToken", R"({"token":")" + token(true, false, "c") + R"(","type":"R"})", 1);
  world_->run();
  EXPECT_EQ(c.take(), "puback 1");
  c.subscribe("c");
  c.publish("a/b", "", 1);
  world_->run();
  EXPECT_EQ(c.take(), "suback 00; puback 2");
  c.subscribe("b");
  world_->run();
  EXPECT_EQ(c.take(), "closed") << "the new token does not have it";
}

TEST_F(ProductSim, AWrongTokenIsToldAndEndsTheConnection) {
  client& c = world_->make_client("any", v311);
  EXPECT_EQ(connack(c, as("Token", "R|" + token(true, false, "b") + "|W|x")), "connack 86; closed");
  EXPECT_EQ(connack(c, as("Token", "R|" + token(true, false, "b"))), "connack 00");
  c.publish("$SYS/uploadToken", R"({"token":"x","type":"R"})", 1);
  world_->run();
  EXPECT_EQ(c.take(), "$SYS/tokenInvalidNotice={\"code\":1} q0; closed");
}

TEST_F(ProductSim, AClientHearsBeforeAndWhenItsTokenEnds) {
  client& c = world_->make_client("any", v311);
  const std::string said = connack(c, as("Token", "RW|" + token(true, true, "b", 120)));
  EXPECT_TRUE(said.starts_with("connack 00; $SYS/tokenExpireNotice={\"expireTime\":")) << said;
  EXPECT_TRUE(said.ends_with(",\"type\":\"RW\"} q0")) << said;
  world_->advance(110'000, 10'000);
  EXPECT_EQ(c.take(), "");
  world_->advance(12'000, 1'000);
  EXPECT_EQ(c.take(), "$SYS/tokenInvalidNotice={\"code\":2,\"type\":\"RW\"} q0; closed");
}

}  // namespace
}  // namespace dunlin::sim
