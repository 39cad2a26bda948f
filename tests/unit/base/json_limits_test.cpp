#include "base/json_limits.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin {
namespace {

constexpr json_limits small_json{.bytes_max = 64, .values_max = 5, .depth_max = 3};

std::string limit_of(const std::string& text) {
  return exceeded_json_limit(text, small_json).value_or("");
}

TEST(JsonLimits, EachLimitIsInclusive) {
  EXPECT_EQ(limit_of(std::string(64, ' ')), "");
  EXPECT_EQ(limit_of(std::string(65, ' ')), "is larger than 64 bytes");
  EXPECT_EQ(limit_of(R"([{"a":[]}])"), "");
  EXPECT_EQ(limit_of(R"([{"a":[[]]}])"), "is nested deeper than 3 levels");
  EXPECT_EQ(limit_of(R"({"a": 1, "b": [ ], "c": [true]})"), "");
  EXPECT_EQ(limit_of(R"({"a": 1, "b": [0], "c": [true]})"), "has more than 5 values");
}

TEST(JsonLimits, TheContentOfStringsDoesNotCount) {
  EXPECT_EQ(limit_of(R"(["[[[[,,,,,,", "\"[[[[", "it's [[[["])"), "");
}

TEST(JsonLimits, NoQuoteOrBracketHidesNesting) {
  for (const char* text : {R"({'"':[[[)", R"({"\\":[[[)", R"({"'":[[[)", "]]]][[[["})
    EXPECT_EQ(limit_of(text), "is nested deeper than 3 levels") << text;
}

TEST(JsonLimits, ATextMayEndAnywhere) {
  const std::string text = R"({"a\"":['\\']})";
  for (size_t n = 0; n <= text.size(); ++n) EXPECT_EQ(limit_of(text.substr(0, n)), "");
}

}  // namespace
}  // namespace dunlin
