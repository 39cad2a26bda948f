#include "broker/operate/metrics/cluster_metrics.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

operate::member_facts node(const std::string& name, const std::string& standing) {
  return {.name = name, .address = {}, .standing = standing, .link = operate::peer_facts{}};
}

TEST(ClusterMetrics, CountNodesAndTellOfEachThatHasNotLeft) {
  operate::cluster_facts c{"dunlin", node("n1", "alive"), {}};
  c.others = {node("n2", "alive"), node("n3", "dead"), node("n4", "left")};
  c.others[0].link = operate::peer_facts{.dialled = true,
                                         .accepted = true,
                                         .round_trip_ms = 1.5,
                                         .backlog_bytes = 9,
                                         .topics = 7,
                                         .clients = 5};
  c.others[1].link->dialled = true;
  const std::string text = render_cluster(c);
  for (const char* line :
       {"dunlin_cluster_nodes{standing=\"alive\"} 2\n",
        "dunlin_cluster_nodes{standing=\"suspected\"} 0\n",
        "dunlin_cluster_nodes{standing=\"left\"} 1\n", "dunlin_peer_connected{node=\"n2\"} 1\n",
        "dunlin_peer_connected{node=\"n3\"} 0\n", "dunlin_peer_backlog_bytes{node=\"n2\"} 9\n",
        "dunlin_peer_round_trip_seconds{node=\"n2\"} 0.0015\n",
        "dunlin_peer_interests{node=\"n2\",kind=\"topics\"} 7\n",
        "dunlin_peer_interests{node=\"n2\",kind=\"clients\"} 5\n"})
    EXPECT_NE(text.find(line), std::string::npos) << line << text;
  EXPECT_EQ(text.find("n4"), std::string::npos);
}

}  // namespace
}  // namespace dunlin
