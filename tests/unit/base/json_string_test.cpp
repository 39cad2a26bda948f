#include "base/json_string.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

std::string json(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
}

TEST(JsonString, HasNoControlCharacterAndNoQuoteOfTheText) {
  EXPECT_EQ(json("lamp 1, ü"), R"("lamp 1, ü")");
  EXPECT_EQ(json("a\"b\\c"), R"("a\"b\\c")");
  EXPECT_EQ(json("a\nb\tc\rd"), R"("a\nb\tc\rd")");
  EXPECT_EQ(json(std::string_view("\0\x1b\x7f", 3)), R"("\u0000\u001b\u007f")");
  EXPECT_EQ(json("\xc2\x85"), R"("\u0085")");
}

TEST(JsonString, IsValidWhateverTheBytesAre) {
  EXPECT_EQ(json("\xff(\xc3"), R"("\ufffd(\ufffd")");
  EXPECT_EQ(json(""), R"("")");
}

}  // namespace
}  // namespace dunlin
