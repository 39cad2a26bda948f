// The passes of a purge, against a node whose answers the test chooses.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "broker/api/routes.hpp"

namespace dunlin::api {
namespace {

class UserPurgeTest : public ::testing::Test {
 protected:
  UserPurgeTest() {
    node_->configuration = [this] { return config_; };
    node_->clients = [this](const operate::client_query& what, const auto& done) {
      EXPECT_EQ(what.user, "bob");
      ++passes_;
      operate::client_page page;
      if (phones_ > 0) page.items.emplace_back().client_id = "phone";
      done(page);
    };
    node_->end_user_session = [this](const auto&, const auto&, const auto& done) {
      --phones_;
      done(ended_);
    };
    config_->values.mutable_store()->set_sessions(proto::Store::DISK);
    add_user_purge(routes_, node_, std::make_shared<catalog_calls>());
  }
  void add_node(const operate::member_facts& other, const response& answer = {}) {
    node_->cluster = [other](const auto& done) { done(operate::cluster_facts{.others = {other}}); };
    node_->ask_node = [answer](const auto&, const auto&, const auto& done) { done(answer); };
  }
  response purge() {
    response answer{.status = 0, .body = ""};
    routes_.dispatch({.method = "POST", .path = "/api/v1/users/bob/purge"}, [&](response r) {
      EXPECT_EQ(answer.status, 0) << "a second response";
      answer = std::move(r);
    });
    return answer;
  }

  std::shared_ptr<loaded_config> config_ = std::make_shared<loaded_config>();
  std::shared_ptr<provider> node_ = std::make_shared<provider>();
  router routes_;
  int phones_ = 0;  // how often the phone connects
  int passes_ = 0;
  std::optional<bool> ended_ = true;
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
  ended_.reset();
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
