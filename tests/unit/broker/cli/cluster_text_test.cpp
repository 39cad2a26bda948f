#include "broker/cli/cluster_text.hpp"

#include <gtest/gtest.h>

namespace dunlin::commands {
namespace {

constexpr double now_ms = 1'700'000'000'000;

void fill(api::ClusterNode& n, const std::string& name, const std::string& standing) {
  n.set_name(name);
  n.set_address(name + ":7946");
  n.set_started_ms(now_ms - 300'000);
  n.set_standing(standing);
  n.set_since_ms(now_ms - 12'000);
  n.set_reachable(true);
}

// n2 is asked about n1, to which it has a good link.
api::Cluster two_nodes() {
  api::Cluster c;
  c.set_now_ms(now_ms);
  fill(*c.mutable_self(), "n2", "alive");
  fill(*c.add_others(), "n1", "alive");
  api::PeerLink& l = *c.mutable_others(0)->mutable_link();
  l.set_dialled(true);
  l.set_accepted(true);
  l.set_in_step(true);
  l.set_round_trip_ms(0.42);
  l.set_backlog_messages(3);
  l.set_backlog_bytes(1200);
  l.set_bytes_sent(2.5e6);
  l.set_topics(7);
  l.set_clients(5);
  return c;
}

std::string hint_of(const api::Cluster& c) {
  const std::string text = cluster_text(c);
  const size_t at = text.find("Hint: ");
  return at == text.npos ? "" : text.substr(at);
}

TEST(ClusterText, IsATableByNameWithoutHintsWhenAllIsWell) {
  EXPECT_EQ(cluster_text(two_nodes()),
            "node  address  standing              link       round trip  backlog     sent    "
            "received  topics  clients\n"
            "n1    n1:7946  alive for 12 s        both ways  0.4 ms      3 (1.2 kB)  2.5 MB  "
            "0 B       7       5\n"
            "n2    n2:7946  this node, for 5 min\n");
}

TEST(ClusterText, NamesTheTwoSidesOfABrokenNetwork) {
  api::Cluster c = two_nodes();
  c.mutable_others(0)->set_reachable(false);
  EXPECT_EQ(
      hint_of(c),
      "Hint: n1 is unreachable from this node but reachable from others: check the network between "
      "n2:7946 and n1:7946\n");
}

TEST(ClusterText, SaysWhichSideCannotConnect) {
  api::Cluster c = two_nodes();
  c.mutable_others(0)->mutable_link()->set_dialled(false);
  EXPECT_TRUE(hint_of(c).starts_with("Hint: this node cannot connect to n1: "));
  c = two_nodes();
  c.mutable_others(0)->mutable_link()->set_accepted(false);
  EXPECT_TRUE(hint_of(c).starts_with("Hint: n1 cannot connect to this node: "));
}

TEST(ClusterText, DoesNotCallAPortTheAddressOfThisNode) {
  api::Cluster c = two_nodes();
  c.mutable_self()->set_address(":7946");
  c.mutable_others(0)->mutable_link()->set_accepted(false);
  EXPECT_NE(cluster_text(c).find(" *:7946 "), std::string::npos);
  EXPECT_NE(hint_of(c).find("blocks port 7946"), std::string::npos);
  c.mutable_others(0)->set_standing("dead");
  EXPECT_NE(hint_of(c).find(" and this node. "), std::string::npos);
}

TEST(ClusterText, MissesADeadNodeButNotOneThatHasLeft) {
  api::Cluster c = two_nodes();
  *c.mutable_others(0)->mutable_link() = {};
  c.mutable_others(0)->set_standing("dead");
  EXPECT_TRUE(hint_of(c).starts_with("Hint: n1 is dead: "));
  c.mutable_others(0)->set_standing("left");
  EXPECT_EQ(hint_of(c), "");
}

TEST(ClusterText, NamesSeedsThatDoNotAnswerWhenTheNodeIsAlone) {
  api::Cluster c = two_nodes();
  c.add_absent_seeds("n3:7946");
  EXPECT_EQ(hint_of(c), "");
  c.clear_others();
  EXPECT_EQ(
      hint_of(c),
      "Hint: this node is alone, and no node responds at n3:7946: start that node, or correct "
      "cluster.seeds of this one\n");
}

TEST(ClusterText, ShowsANodeWhoseLinkIsNotKnown) {
  api::Cluster c = two_nodes();
  c.mutable_others(0)->clear_link();
  EXPECT_NE(cluster_text(c).find("alive for 12 s        not known\n"), std::string::npos);
  EXPECT_TRUE(hint_of(c).starts_with("Hint: this node did not report in time"));
}

TEST(ClusterText, NamesWhoRefusesTheNode) {
  api::Cluster c = two_nodes();
  auto& r = *c.add_refusals();
  r.set_address("n3:7946");
  r.set_why("it has another cluster.secret");
  EXPECT_EQ(hint_of(c),
            "Hint: the node at n3:7946 does not accept this one: it has another cluster.secret. "
            "Correct the configuration\n");
}

}  // namespace
}  // namespace dunlin::commands
