#include "broker/operate/client_query.hpp"

#include <gtest/gtest.h>

namespace dunlin::operate {
namespace {

using names = page<std::string, std::string>;

names joined(std::vector<names> parts, size_t most) {
  return join<std::string, std::string>(std::move(parts), most,
                                        [](const std::string& s) { return s; });
}

TEST(Page, JoinsWhatAllSourcesHaveToldCompletely) {
  const names whole = joined({{{"a", "d"}}, {{"b", "c"}}}, 10);
  EXPECT_EQ(whole.items, (std::vector<std::string>{"a", "b", "c", "d"}));
  EXPECT_FALSE(whole.next);

  const names cut = joined({{{"a", "d"}}, {{"b", "c"}}}, 3);
  EXPECT_EQ(cut.items.size(), 3u);
  EXPECT_EQ(cut.next, "d");

  // The second source may have more before "d".
  const names early = joined({{{"a", "d"}, "e"}, {{"b"}, "c"}}, 10);
  EXPECT_EQ(early.items, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(early.next, "c");

  const names none = joined({{{}, "c"}, {{"d"}}}, 10);
  EXPECT_TRUE(none.items.empty());
  EXPECT_EQ(none.next, "c");
}

TEST(ClientPlace, IsReadAsItWasWritten) {
  for (const char* id : {"", "lamp", "a/b/c"}) {
    const client_place p{17, id};
    EXPECT_EQ(client_place::parse(p.to_text()), p);
  }
  for (const char* bad : {"", "17", "/lamp", "4096/lamp", "-1/lamp", "x/lamp"})
    EXPECT_FALSE(client_place::parse(bad)) << bad;
}

TEST(ClientQuery, FindsAnAddressInItsNetwork) {
  const client_query q{.address = guard::parse_network("10.0.0.0/8")};
  EXPECT_TRUE(q.matches({.address = "10.1.2.3:55"}));
  EXPECT_FALSE(q.matches({.address = "11.1.2.3:55"}));
  EXPECT_FALSE(q.matches({})) << "offline";
}

}  // namespace
}  // namespace dunlin::operate
