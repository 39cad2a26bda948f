#include "broker/routing/cluster/own_interests.hpp"

#include <gtest/gtest.h>

#include <set>

#include "base/stable_hash.hpp"

namespace dunlin {
namespace {

// What another node knows after it has been told some pages.
struct other_node {
  std::set<uint64_t> keys;
  std::set<std::string> texts;

  void learn(const proto::Interests& i) {
    for (uint64_t k : i.added()) keys.insert(k);
    for (uint64_t k : i.removed()) keys.erase(k);
    for (const auto& t : i.added_text()) texts.insert(t);
    for (const auto& t : i.removed_text()) texts.erase(t);
  }
  interests_digest digest() const {
    interests_digest d;
    for (uint64_t k : keys) d.add(k);
    for (const auto& t : texts) d.add(stable_hash(t));
    return d;
  }
  bool agrees(const own_interests& own) const {
    const interests_digest d = digest();
    return d.count == own.digest().count && d.sum == own.digest().sum;
  }
};

void tell_changes(own_interests& own, other_node& to) {
  while (own.changed()) {
    proto::Interests page;
    own.take_changes(page);
    to.learn(page);
  }
}

TEST(OwnInterests, OnlyTheFirstAddAndTheLastRemoveAreTold) {
  own_interests own;
  other_node n;
  own.add(7), own.add(7), own.add_text("a/+"), own.add_text("a/+");
  tell_changes(own, n);
  EXPECT_EQ(n.keys, std::set<uint64_t>{7});
  EXPECT_EQ(n.texts, std::set<std::string>{"a/+"});
  own.remove(7), own.remove_text("a/+");
  EXPECT_FALSE(own.changed());
  own.remove(7), own.remove_text("a/+");
  tell_changes(own, n);
  EXPECT_TRUE(n.keys.empty());
  EXPECT_TRUE(n.texts.empty());
  own.remove(7);
  EXPECT_FALSE(own.changed()) << "nobody had added it";
}

TEST(OwnInterests, WhatIsLeftAndTakenInOneTurnStaysKnown) {
  own_interests own;
  other_node n;
  own.add(7), own.add_text("+/w");
  tell_changes(own, n);
  own.remove(7), own.add(7), own.remove_text("+/w"), own.add_text("+/w");
  tell_changes(own, n);
  EXPECT_EQ(n.keys.size() + n.texts.size(), 2u);
}

// Changes go to a new node from the beginning, also those of keys that it gets later.
TEST(OwnInterests, ANewNodeKnowsAllAfterTheLastPage) {
  own_interests own;
  for (uint64_t k = 0; k < 50'000; ++k) own.add(k * 0x9e3779b97f4a7c15ull);
  for (int t = 0; t < 2000; ++t) own.add_text(std::to_string(t) + "/+/" + std::string(100, 'x'));
  own.forget_changes();
  other_node n;
  own_interests::position at;
  size_t pages = 0;
  for (bool more = true; more; ++pages) {
    proto::Interests page;
    more = own.add_page(at, page);
    n.learn(page);
    EXPECT_LT(page.ByteSizeLong(), 200'000u);
    own.remove(pages * 0x9e3779b97f4a7c15ull), own.add(~pages);
    tell_changes(own, n);
  }
  EXPECT_GT(pages, 3u);
  EXPECT_TRUE(n.agrees(own));
}

}  // namespace
}  // namespace dunlin
