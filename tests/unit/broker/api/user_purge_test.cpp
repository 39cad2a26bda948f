// The passes of a purge, against a node whose answers the test chooses.
#include <gtest/gtest.h>

#include <string>

#include "broker/api/routes.hpp"
#include "tests/fakes/fake_provider.hpp"

namespace dunlin::api {
namespace {

class UserPurgeTest : public ::testing::Test {
 protected:
  UserPurgeTest() {
    node_.fake_clients.on_list = [this](const operate::client_query& what) {
      EXPECT_EQ(what.user, "bob");
      ++passes_;
      operate::client_page page;
      if (phones_ > 0) page.items.emplace_back().client_id = "phone";
      return page;
    };
    node_.fake_clients.on_end_user_session = [this](const auto&, const auto&) {
      --phones_;
      return ended_;
    };
    node_.settings->values.mutable_store()->set_sessions(proto::Store::DISK);
    add_user_purge(routes_, node_);
  }
  void add_node(const operate::member_facts& other, const response& answer = {}) {
    fakes::fake_cluster_provider& cluster = node_.join_cluster();
    cluster.known->others = {other};
    cluster.on_ask = [answer](const auto&, const auto&) { return answer; };
  }
  response purge() {
    response answer{.status = 0, .body = ""};
    routes_.serve({.method = "POST", .path = "/api/v1/users/bob/purge"}, [&](response r) {
      EXPECT_EQ(answer.status, 0) << "a second response";
      answer = std::move(r);
    });
    return answer;
  }

  fakes::fake_provider node_;
  router routes_;
  int phones_ = 0;  // how often the phone connects
  int passes_ = 0;
  result<bool> ended_ = true;
};

TEST_F(UserPurgeTest, RepeatsUntilAPassFindsNothing) {
  phones_ = 2;
  const response r = purge();
  EXPECT_EQ(r.status, 200);
  EXPECT_NE(r.body.find("\"sessions\":2"), std::string::npos) << r.body;
  EXPECT_EQ(passes_, 3);
}

TEST_F(UserPurgeTest, AdvisesABanAfterThreePasses) {
  phones_ = 100;
  const response r = purge();
  EXPECT_EQ(r.status, 409);
  EXPECT_NE(r.body.find("dunlin bans add --user"), std::string::npos) << r.body;
  EXPECT_EQ(passes_, 3);
}

TEST_F(UserPurgeTest, APhoneThatReconnectsToAnotherNodeCountsToo) {
  add_node({.name = "n2", .standing = "alive"}, text_response(200, R"({"next": "again"})"));
  EXPECT_EQ(purge().status, 409);
}

TEST_F(UserPurgeTest, FailsUnlessTheDiskHasTheDeletion) {
  phones_ = 1;
  ended_ = std::unexpected(node_timeout());
  EXPECT_EQ(purge().status, 503);
}

TEST_F(UserPurgeTest, FailsWhileAnotherNodeMayHaveSessions) {
  for (const int status : {404, 504}) {  // a node that fails, and a silent one
    add_node({.name = "n2", .standing = "alive"}, error_response(status, "no"));
    const response r = purge();
    EXPECT_EQ(r.status, 503);
    EXPECT_NE(r.body.find("node n2"), std::string::npos) << r.body;
  }
  add_node({.name = "n2", .standing = "alive", .leaving = true});
  EXPECT_NE(purge().body.find("node n2 is leaving"), std::string::npos);
  add_node({.name = "n2", .standing = "dead"});
  EXPECT_EQ(purge().status, 503);
  add_node({.name = "n2", .standing = "dead", .expelled = true});
  EXPECT_EQ(purge().status, 200);
}

}  // namespace
}  // namespace dunlin::api
