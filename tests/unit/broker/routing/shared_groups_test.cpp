#include "broker/routing/shared_groups.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace dunlin {
namespace {

member_text some_member() {
  return {core::filter_ptr("a/+"), core::shared_text("workers"), 0x0102'0000'0304'0506,
          core::readiness::waiting};
}

TEST(MemberText, AnotherNodeReadsWhatThisOneWrites) {
  const auto read = member_text::parse(some_member().to_text());
  ASSERT_TRUE(read);
  EXPECT_EQ(read->filter.view(), "a/+");
  EXPECT_EQ(read->group.view(), "workers");
  EXPECT_EQ(read->client_hash, some_member().client_hash);
  EXPECT_EQ(read->state, core::readiness::waiting);
}

TEST(MemberText, CarriesWhetherTheMemberUsesTheInbox) {
  for (const bool uses_inbox : {false, true}) {
    member_text member = some_member();
    member.uses_inbox = uses_inbox;
    const auto read = member_text::parse(member.to_text());
    ASSERT_TRUE(read);
    EXPECT_EQ(read->uses_inbox, uses_inbox);
    EXPECT_EQ(read->state, member.state);
  }
}

TEST(MemberText, ADamagedTextIsNoMember) {
  const std::string good = some_member().to_text();
  for (size_t n = 0; n < good.size(); ++n)
    EXPECT_FALSE(member_text::parse(std::string_view(good).substr(0, n))) << n << " bytes";
  EXPECT_FALSE(member_text::parse(good + '0'));
  for (const char state : {'/', '5', '\0', '\xff'}) {
    std::string bad = good;
    bad.back() = state;
    EXPECT_FALSE(member_text::parse(bad)) << int{state};
  }
  EXPECT_FALSE(member_text::parse("a/+" + good.substr(good.find('\0')))) << "it is not shared";
}

// A session of this node, as its shard knows it.
struct member {
  explicit member(std::string_view client_id) { status.client_id = core::shared_text(client_id); }
  receiver_status status;
  session_target target{{}, &status, 1};
};

class SharedGroupsTest : public ::testing::Test {
 protected:
  group& join(member& m, uint32_t id = 0) {
    m.status.online = true;
    subscribe_to s;
    s.filter = core::filter_ptr("a/+");
    s.group = core::shared_text("workers");
    s.id = id;
    return groups_.join(s, m.target, {}, created_);
  }
  // How many of 100 messages each member gets.
  std::map<std::string, int> share(group& g) {
    std::map<std::string, int> out;
    for (int i = 0; i < 100; ++i)
      if (const group::member* m = groups_.pick(g, "a/b", {}, {}, nullptr))
        ++out[std::string(m->to->status->client_id.view())];
    return out;
  }

  member ann_{"ann"}, bob_{"bob"};
  shared_groups groups_{1};
  bool created_ = false;
};

TEST_F(SharedGroupsTest, WhoSubscribesAgainIsOneMemberWithTheNewOptions) {
  group& g = join(ann_, 1);
  EXPECT_TRUE(created_);
  EXPECT_EQ(&join(ann_, 2), &g);
  EXPECT_FALSE(created_);
  ASSERT_EQ(g.of.members().size(), 1u);
  EXPECT_EQ(g.of.members()[0].id, 2u);
  EXPECT_EQ(ann_.target.uses, 1u);
}

TEST_F(SharedGroupsTest, AMemberThatIsOfflineOrSlowGetsNothingWhileAnotherCanTakeIt) {
  join(ann_);
  group& g = join(bob_);
  EXPECT_EQ(share(g).size(), 2u);
  bob_.status.flow = core::flow_state::slow;
  EXPECT_EQ(share(g), (std::map<std::string, int>{{"ann", 100}}));
  bob_.status.flow = core::flow_state::free;
  ann_.status.online = false;
  EXPECT_EQ(share(g), (std::map<std::string, int>{{"bob", 100}}));
}

TEST_F(SharedGroupsTest, AGroupThatIsRemovedBeginsAnew) {
  groups_.remove(join(ann_));
  EXPECT_EQ(groups_.find(core::shared_text("workers"), core::filter_ptr("a/+")), nullptr);
  join(bob_);
  EXPECT_TRUE(created_);
}

}  // namespace
}  // namespace dunlin
