#include "broker/peers/jobs.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

constexpr auto nothing = [](job&) {};

TEST(Jobs, AJobEndsWithItsLastAnswer) {
  jobs j;
  const uint32_t one = j.begin({.part = 3, .id = 17, .answers_due = 2});
  const uint32_t other = j.begin({.part = 4, .id = 18, .answers_due = 1});
  const auto refused = [](job& its) { its.refusals.push_back({.slot = 5}); };
  EXPECT_FALSE(j.answered(one, refused));
  const auto second = j.answered(other, nothing);
  ASSERT_TRUE(second);
  EXPECT_EQ(second->id, 18u);
  const auto first = j.answered(one, refused);
  ASSERT_TRUE(first);
  EXPECT_EQ(first->part, 3u);
  EXPECT_EQ(first->id, 17u);
  EXPECT_EQ(first->refusals.size(), 2u);
}

TEST(Jobs, AnswersToAForgottenNodeEndNothing) {
  jobs j;
  const uint32_t old = j.begin({.answers_due = 1});
  j.clear();
  const uint32_t now = j.begin({.answers_due = 1});
  EXPECT_NE(now, old);
  EXPECT_FALSE(j.answered(old, nothing));
  EXPECT_TRUE(j.answered(now, nothing));
  EXPECT_FALSE(j.answered(now, nothing)) << "it has ended";
}

}  // namespace
}  // namespace dunlin
