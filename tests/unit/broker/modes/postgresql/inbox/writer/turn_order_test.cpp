#include "broker/modes/postgresql/inbox/writer/turn_order.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::inbox {
namespace {

class TurnOrderTest : public testing::Test {
 protected:
  struct source {
    char name = 0;
    int turns = 100;  // until it has finished
    bool is_broadcasting = false, fans_out = false;
    bool shares_row = false, needs_pages = false;
  };

  // The names of the sources that add to a call. Each takes a row, unless it shares one.
  std::string call(size_t rows, size_t bytes = 100) {
    std::string served;
    order_.fill(
        [&] {
          return call_room{rows > 0, served.size() < bytes};
        },
        [](const source& s) { return s.shares_row; },
        [&](source& s, bool has_rows) -> turn_result {
          if (s.needs_pages) return {.needs = turn_result::next::pages};
          served += s.name;
          if (has_rows) --rows;
          return {true, s.is_broadcasting,
                  --s.turns > 0 ? turn_result::next::turn : turn_result::next::none};
        });
    return served;
  }

  source a_{'a'}, b_{'b'}, c_{'c'};
  turn_order<source> order_;
};

TEST_F(TurnOrderTest, NewPublishersGoBeforeThoseThatWereServed) {
  order_.add(a_);
  order_.add(b_);
  EXPECT_EQ(call(1), "a");
  order_.add(c_);
  EXPECT_EQ(call(3), "bca");
}

TEST_F(TurnOrderTest, OthersGetACallOfTheirOwnAfterEachBroadcast) {
  a_.is_broadcasting = true;
  b_.turns = 3;
  order_.add(a_);
  order_.add(b_);
  EXPECT_EQ(call(9), "ab");
  EXPECT_EQ(call(9), "b");
  EXPECT_EQ(call(9), "ab");
  EXPECT_EQ(call(9), "a") << "nobody else is left";
}

TEST_F(TurnOrderTest, OnlyAFullCallMakesMessagesThatFanOutWait) {
  a_.fans_out = true;
  order_.add(a_);
  order_.add(b_);
  EXPECT_EQ(call(9), "ab");
  EXPECT_EQ(call(2), "ab");
  EXPECT_EQ(call(2), "b");
}

TEST_F(TurnOrderTest, AFullCallTakesMessagesForItsRowsAndTheirPublisherKeepsItsPlace) {
  b_.shares_row = true;
  for (source* s : {&a_, &b_, &c_}) order_.add(*s);
  EXPECT_EQ(call(1), "ab");
  EXPECT_EQ(call(9), "bca");
  EXPECT_EQ(call(9, 1), "b") << "no row is shared beyond the bytes of a call";
}

TEST_F(TurnOrderTest, APublisherWithoutItsReceiversHasNoTurnUntilPagesCome) {
  a_.needs_pages = true;
  order_.add(a_);
  EXPECT_EQ(call(9), "");
  EXPECT_FALSE(order_.has_turns());
  a_.needs_pages = false;
  order_.note_pages();
  EXPECT_EQ(call(9), "a");
}

}  // namespace
}  // namespace dunlin::inbox
