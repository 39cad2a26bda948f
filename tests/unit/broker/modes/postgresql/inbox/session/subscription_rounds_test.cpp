#include "broker/modes/postgresql/inbox/session/subscription_rounds.hpp"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace dunlin::inbox {
namespace {

class SubscriptionRounds : public ::testing::Test, protected subscription_rounds::effects {
 protected:
  using change = subscription_rounds::change;

  void subscribe(const std::string& filter, uint8_t qos) {
    rounds_.add({filter, core::subscription{{.qos = qos}}, qos > 0});
    rounds_.add_response({});
  }
  std::string done() { return std::exchange(done_, {}); }

  uint32_t join_shards(const change& c) override {
    done_ += "join " + c.filter +
             std::to_string(c.wanted.value_or(core::subscription()).options.qos) + ";";
    return 1;
  }
  void store(const std::vector<change>& all) override {
    done_ += "store " + std::to_string(all.size()) + ";";
  }
  void finish(const subscription_rounds::round& r) override {
    done_ += "answer " + std::to_string(r.responses.size()) + ";";
  }

  std::string done_;
  subscription_rounds rounds_{*this};
};

TEST_F(SubscriptionRounds, TheOldPathServesUntilTheNewOneIsEffective) {
  subscribe("lowered", 0);
  subscribe("raised", 1);
  rounds_.start();
  EXPECT_EQ(done(), "join lowered0;");
  rounds_.shard_replied();
  EXPECT_EQ(done(), "store 2;");
  rounds_.stored();
  EXPECT_EQ(done(), "join raised1;");
  rounds_.shard_replied();
  EXPECT_EQ(done(), "answer 2;");
  EXPECT_TRUE(rounds_.is_idle());
}

TEST_F(SubscriptionRounds, ChangesDuringARoundShareTheNextOne) {
  subscribe("a", 1);
  rounds_.start();
  subscribe("a", 2);
  subscribe("a", 0);
  rounds_.start();
  rounds_.stored();
  rounds_.shard_replied();
  EXPECT_EQ(done(), "store 1;join a1;answer 1;join a0;");
  rounds_.shard_replied();
  rounds_.stored();
  EXPECT_EQ(done(), "store 2;answer 2;");
}

TEST_F(SubscriptionRounds, TheEndOfTheConnectionStoresEachChangeOnce) {
  subscribe("a", 0);
  rounds_.start();
  subscribe("b", 1);
  rounds_.add({.filter = "c"});
  EXPECT_EQ(rounds_.abandon().size(), 3u);
  EXPECT_EQ(done(), "join a0;store 1;store 2;");
  subscribe("d", 1);
  rounds_.start();
  EXPECT_EQ(rounds_.abandon().size(), 1u);
  EXPECT_EQ(done(), "store 1;");
}

}  // namespace
}  // namespace dunlin::inbox
