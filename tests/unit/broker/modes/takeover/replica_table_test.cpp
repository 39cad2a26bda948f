#include "broker/modes/takeover/replica_table.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

replica_table::will_ptr will(uint32_t delay_s = 0) {
  return std::make_shared<const core::will>(core::will{{}, delay_s});
}

std::string names(const std::vector<replica_table::orphan>& all) {
  std::string text;
  for (const auto& o : all) text += o.client_id;
  return text;
}

TEST(ReplicaTable, AreDueSomeTimeAfterTheDeathOfTheirNode) {
  replica_table w;
  w.keep("a", will()), w.keep("b", will()), w.keep("c", will(60));
  w.forget("b");
  EXPECT_EQ(w.next_due_ms(), ~0ull);
  w.owner_died(1000);
  EXPECT_EQ(w.orphans(), 2u);
  EXPECT_EQ(w.next_due_ms(), 1000 + replica_table::grace_ms);
  EXPECT_EQ(names(w.take_due(1000 + replica_table::grace_ms - 1)), "");
  EXPECT_EQ(names(w.take_due(1000 + replica_table::grace_ms)), "a");
  EXPECT_EQ(names(w.take_due(61'000)), "c");
  EXPECT_EQ(w.orphans(), 0u);
}

TEST(ReplicaTable, ANodeThatWasOnlyPausedPublishesThoseThatWereNotDue) {
  replica_table w;
  w.keep("a", will()), w.keep("b", will(60));
  w.owner_died(0);
  w.adopt("c", will(60), 0);
  w.take_due(10'000);
  EXPECT_EQ(w.owner_met(true), (replica_table::published{{"a", 0}}));
  EXPECT_EQ(names(w.take_due(~0ull)), "c") << "its node is another one, and dead";
}

TEST(ReplicaTable, AnotherProcessOfTheNodeKnowsNothingOfThem) {
  replica_table w;
  w.keep("a", will()), w.keep("b", will(60));
  w.owner_died(0);
  w.take_due(10'000);
  EXPECT_TRUE(w.owner_met(false).empty());
  EXPECT_EQ(names(w.take_due(~0ull)), "b");
  EXPECT_TRUE(w.owner_met(false).empty());
}

TEST(ReplicaTable, NorDoesItWhenItWasPausedLater) {
  replica_table w;
  w.keep("a", will()), w.keep("b", will(600));
  w.owner_died(0);
  w.owner_met(false);
  EXPECT_EQ(names(w.take_due(10'000)), "a");
  w.owner_died(100'000);
  EXPECT_TRUE(w.owner_met(true).empty()) << "it would drop the next will of a";
  EXPECT_EQ(names(w.take_due(~0ull)), "b");
}

}  // namespace
}  // namespace dunlin
