#include "base/host_port.hpp"

#include <gtest/gtest.h>

namespace dunlin {
namespace {

using parts = std::pair<std::string_view, std::string_view>;

parts split(std::string_view text) {
  const auto found = split_host_port(text);
  return found ? parts(found->host, found->port) : parts("none", "");
}

TEST(HostPort, IsSplitAtTheLastColon) {
  EXPECT_EQ(split("broker.example.org:1883"), parts("broker.example.org", "1883"));
  EXPECT_EQ(split("[::1]:1883"), parts("::1", "1883"));
  EXPECT_EQ(split("::1:1883"), parts("::1", "1883"));
  EXPECT_EQ(split(":1883"), parts("", "1883"));
  EXPECT_EQ(split("host:"), parts("host", ""));
}

TEST(HostPort, NeedsAColonAndKeepsABracketWithoutItsOther) {
  EXPECT_EQ(split(""), parts("none", ""));
  EXPECT_EQ(split("host"), parts("none", ""));
  EXPECT_EQ(split("[::1:1883"), parts("[::1", "1883"));
  EXPECT_EQ(split("[:1883"), parts("[", "1883"));
  EXPECT_EQ(split("[]:1883"), parts("", "1883"));
}

}  // namespace
}  // namespace dunlin
