#include "rules/remoting/offset_reset.hpp"

#include <gtest/gtest.h>

namespace dunlin::rules::remoting {
namespace {

TEST(OffsetReset, IsReadInBothOfItsForms) {
  const std::vector<offset_reset> expected{{"t", "a", 1, 5'000'000'000}, {"t", "a", 0, 0}};
  EXPECT_EQ(parse_offset_resets(R"({"offsetTable":{{"brokerName":"a","queueId":1,"topic":"t"})"
                                R"(:5000000000,{"brokerName":"a","queueId":0,"topic":"t"}:0}})"),
            expected);
  EXPECT_EQ(parse_offset_resets(R"({"offsetTable":[{"brokerName":"a","offset":5000000000,)"
                                R"("queueId":1,"topic":"t"},)"
                                R"({"brokerName":"a","offset":0,"queueId":0,"topic":"t"}]})"),
            expected);
}

TEST(OffsetReset, AMalformedOneMovesNothing) {
  for (const char* body :
       {"", "}", "{}", R"({{"queueId":0}:1,{"queueId":1}:})", R"({{"queueId":1024}:1})"})
    EXPECT_TRUE(parse_offset_resets(body).empty()) << body;
}

}  // namespace
}  // namespace dunlin::rules::remoting
