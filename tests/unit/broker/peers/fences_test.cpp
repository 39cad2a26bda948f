#include "broker/peers/fences.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

std::string released;

want_fence from(const char* name) {
  return {[name] { released += name; }};
}

std::string names(const std::vector<want_fence>& all) {
  for (const want_fence& w : all) w.passed();
  return std::exchange(released, {});
}

TEST(Fences, OneServesAllWhoAskedBeforeItWasSent) {
  fences f;
  EXPECT_EQ(f.next(), 0u) << "nobody waits";
  f.add(from("a")), f.add(from("b"));
  const uint64_t first = f.next();
  ASSERT_NE(first, 0u);
  f.add(from("c"));
  EXPECT_EQ(f.next(), 0u) << "one is under way";
  EXPECT_EQ(names(f.passed(first)), "ab");
  const uint64_t second = f.next();
  EXPECT_NE(second, first);
  EXPECT_EQ(names(f.passed(second)), "c");
}

// Of a node that has been forgotten meanwhile, for example.
TEST(Fences, AnAnswerToAFormerQuestionSaysNothing) {
  fences f;
  f.add(from("a"));
  const uint64_t first = f.next();
  EXPECT_EQ(names(f.take_all()), "a");
  f.add(from("b"));
  const uint64_t second = f.next();
  EXPECT_EQ(names(f.passed(first)), "");
  EXPECT_EQ(names(f.passed(second)), "b");
  EXPECT_EQ(names(f.passed(second)), "") << "it came twice";
}

TEST(Fences, WhoWaitsIsAnsweredWhenTheNodeFallsSilent) {
  fences f;
  f.add(from("a"));
  f.next();
  f.add(from("b"));
  EXPECT_EQ(names(f.take_all()), "ab");
  EXPECT_EQ(f.next(), 0u);
}

}  // namespace
}  // namespace dunlin
