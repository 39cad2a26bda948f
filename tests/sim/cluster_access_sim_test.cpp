// Whose session it is, and what its client may do, when the client changes its node.
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "broker/access/roles.hpp"
#include "broker/access/users.hpp"
#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {
namespace {

class ClusterAccessSim : public ClusterSim {
 protected:
  // Users u1 and u2 may use any client ID.
  void roles_at(size_t node, std::vector<access::right> rights) {
    auto users = std::make_shared<access::user_table>("secret");
    for (const char* name : {"u1", "u2"}) users->add_password(name, "pw");
    const auto roles = std::make_shared<access::role_table>(
        std::vector<access::role_lines>{
            {.name = "default", .any_client_id = true, .rights = std::move(rights)},
            {.name = "anonymous", .any_client_id = true, .rights = {{"#"}}}},
        true);
    (*nodes_)[node].change_settings([&](settings& s) {
      s.users = users;
      s.roles = roles;
    });
  }
  static connect_options as(const char* user) {
    auto o = persistent();
    o.user_name = user;
    o.password = "pw";
    return o;
  }
  std::string connect_to(size_t node, client& c, const char* user) {
    if (c.open()) c.lose();
    nodes_->run();
    nodes_->begin_connect(node, c, as(user));
    nodes_->run();
    return c.take();
  }
  // u1 has left two messages at node 0. During a split, `user` has the same ID at node 1.
  std::string after_a_split(const char* user, const char* may_read, bool stays) {
    nodes& n = start({1, 1});
    roles_at(0, {{"#"}}), roles_at(1, {{may_read}});
    client &s = n.connect(0, "shared", as("u1")), &p = n.connect(0, "p");
    n.subscribe(s, "open"), n.subscribe(s, "secret");
    s.lose();
    p.publish("open", "open", 1);
    n.run();
    p.publish("secret", "secret", 1);
    n.cut(0, 1);
    n.advance(5000);
    std::this_thread::sleep_for(
        std::chrono::milliseconds(110));  // CONNECTs count by the time of day
    connect_to(1, s, user);
    if (!stays) s.lose();
    n.heal(0, 1);
    n.advance(10'000);
    p.publish("secret", "secret", 1);
    if (!stays) n.begin_connect(1, s, as(user));
    n.run();
    return s.payloads();
  }
};

TEST_F(ClusterAccessSim, TwoSessionsOfDifferentUsersDoNotBecomeOne) {
  for (const bool stays : {true, false}) EXPECT_EQ(after_a_split("u2", "#", stays), "") << stays;
}

TEST_F(ClusterAccessSim, AFormerSessionBringsOnlyWhatItsClientMayReadNow) {
  for (const bool stays : {true, false})
    EXPECT_EQ(after_a_split("u1", "open", stays), "open") << stays;
}

TEST_F(ClusterAccessSim, ASessionThatMovesStillBelongsToItsUser) {
  nodes& n = start({1, 1});
  for (size_t i = 0; i < n.size(); ++i) roles_at(i, {{"t"}, {"own/%u"}});
  client &s = n.connect(0, "shared", as("u1")), &p = n.connect(0, "p");
  n.subscribe(s, "t");
  n.subscribe(s, "own/u1");  // without it, the other user would resume the session
  EXPECT_EQ(connect_to(1, s, "u1"), "connack 00 present");
  s.lose();
  n.run();
  p.publish("t", "for u1", 1);
  n.run();
  EXPECT_EQ(connect_to(0, s, "u2"), "connack 00") << "another user begins anew";
}

TEST_F(ClusterAccessSim, ASessionThatComesSuspendsWhatItsClientMayNotReadHere) {
  nodes& n = start({1, 1});
  roles_at(0, {{"#"}});
  roles_at(1, {{"mine"}});
  client &s = n.connect(0, "s", as("u1")), &p = n.connect(0, "p");
  n.subscribe(s, "mine");
  n.subscribe(s, "secret");
  s.lose();
  n.run();
  p.publish("secret", "no", 1);
  p.publish("mine", "yes", 1);
  n.run();
  EXPECT_EQ(connect_to(1, s, "u1"), "connack 00 present; mine=yes q1");
}

}  // namespace
}  // namespace dunlin::sim
