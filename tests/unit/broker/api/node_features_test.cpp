#include "broker/api/node_features.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "tests/fakes/fake_provider.hpp"

namespace dunlin::api {
namespace {

constexpr node_feature colors{"colors", "show a color", "upgrade it", "is too old"};
constexpr node_feature sounds{"sounds", "play a sound", "upgrade it", "is too old"};

class NodeFeatures : public testing::Test {
 protected:
  NodeFeatures() {
    facts.others = {{.name = "b", .started_ms = 1, .standing = "alive"}};
    node.fake_cluster.on_ask = [this](const std::string& name, const request&) -> response {
      ++asked;
      if (!features.contains(name)) return node_timeout();
      return {200, "application/json", R"({"features": [")" + features.at(name) + "\"]}"};
    };
  }

  // 200: it may be stored.
  int store(const feature_list& needed) {
    const result<> allowed = fakes::run_now(require_of_all_nodes(node, needed));
    last = allowed ? text_response(200, "stored") : response(allowed.error());
    return last.status;
  }

  fakes::fake_provider node;
  operate::cluster_facts& facts = *node.join_cluster().known;
  std::map<std::string, std::string> features{{"b", "colors"}};  // the others are silent
  int asked = 0;
  response last;
};

TEST_F(NodeFeatures, ALiveNodeWithoutTheFeatureIsNamed) {
  EXPECT_EQ(store({colors}), 200);
  EXPECT_EQ(store({colors, sounds}), 409);
  EXPECT_NE(last.body.find("node b is too old, and would not play a sound"), std::string::npos);
}

TEST_F(NodeFeatures, ASilentNodeDelaysTheChangeUntilItIsDead) {
  features.clear();
  EXPECT_EQ(store({}), 200);
  EXPECT_EQ(store({colors}), 503);
  facts.others[0].standing = "dead";
  EXPECT_EQ(store({colors}), 200);

  facts.others[0].standing = "alive";
  EXPECT_EQ(store({colors}), 503);
}

TEST_F(NodeFeatures, NodesAreAskedAgainOnlyAfterOneHasJoinedOrRestarted) {
  EXPECT_EQ(store({colors}), 200);
  EXPECT_EQ(store({colors}), 200);
  EXPECT_EQ(asked, 1);

  facts.others.push_back({.name = "c", .started_ms = 1, .standing = "alive"});
  features["c"] = "sounds";
  EXPECT_EQ(store({colors}), 409);
  facts.others.pop_back();
  EXPECT_EQ(store({colors}), 200);

  facts.others[0].started_ms = 2;
  features["b"] = "sounds";
  EXPECT_EQ(store({colors}), 409);
}

}  // namespace
}  // namespace dunlin::api
