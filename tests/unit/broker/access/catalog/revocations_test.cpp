#include "broker/access/catalog/revocations.hpp"

#include <gtest/gtest.h>

namespace dunlin::catalog {
namespace {

access::token ending_at(uint64_t end_s) {
  return access::read_token(access::make_token({.end_s = end_s}, "s"), "s")
      .value_or(access::token());
}

TEST(Revocations, ConcernOneOfTwoTokensWithTheSameRights) {
  revocations all;
  const auto one = ending_at(100), other = ending_at(100);
  all.set(revocations::key_of(one), true);
  EXPECT_TRUE(all.has(one));
  EXPECT_FALSE(all.has(other));
  all.set(revocations::key_of(one), false);
  EXPECT_EQ(all.size(), 0u);
}

TEST(Revocations, OnlyThoseOfEndedTokensMayGo) {
  revocations all;
  std::vector<std::string> keys;
  for (const uint64_t end_s : {9, 99, 100, 1000})
    all.set(keys.emplace_back(revocations::key_of(ending_at(end_s))), true);
  EXPECT_EQ(all.ended_before(100, 10), (std::vector{keys[0], keys[1]}));
  EXPECT_EQ(all.ended_before(100, 1), std::vector{keys[0]});
}

}  // namespace
}  // namespace dunlin::catalog
