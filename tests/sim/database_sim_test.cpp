// The postgresql mode: short forms of what the random simulation has found.
#include <gtest/gtest.h>

#include <string>

#include "tests/sim/nodes.hpp"

namespace dunlin::sim {
namespace {

proto::Store in_database() {
  proto::Store s;
  s.set_sessions(proto::Store::POSTGRESQL);
  return s;
}

TEST(DatabaseSim, MessagesOfOneReadKeepTheirOrderAcrossShardsAndP2p) {
  fakes::seeded_random random;
  nodes n(random, {3}, {}, in_database());
  client& s = n.connect(0, "s", {.clean = false, .expiry_s = 3600});
  n.subscribe(s, "t/#");
  n.advance(1000);
  client& p = n.connect(0, "p");
  std::string sent;
  for (int i = 0; i < 12; ++i) {
    p.publish(i % 4 == 1 ? "x/p2p/s" : "t/" + std::to_string(i), std::to_string(i), 1 + i % 2);
    sent += (i == 0 ? "" : " ") + std::to_string(i);
  }
  n.advance(1000);
  EXPECT_EQ(s.payloads(), sent);
}

}  // namespace
}  // namespace dunlin::sim
