#include "broker/routing/cluster/hashed_filters.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin {
namespace {

using hashing = hashed_filters::outcome;

// "dev/7", followed by up to three of these levels.
std::vector<std::string> below_a_device(const std::vector<std::string>& levels) {
  std::vector<std::string> all{"dev/7"};
  size_t next = 0;
  for (int depth = 0; depth < 3; ++depth)
    for (const size_t end = all.size(); next < end; ++next)
      for (const std::string& level : levels)
        if (!all[next].ends_with('#')) all.push_back(all[next] + '/' + level);
  return all;
}

proto::Interests::Slots slots_between(uint32_t first, uint32_t last) {
  proto::Interests::Slots s;
  s.set_first(first);
  s.set_last(last);
  return s;
}

TEST(HashedFilters, MatchExactlyWhatTheirTextsMatch) {
  std::vector<std::string> topics = below_a_device({"a", "b", ""});
  topics.insert(topics.end(), {"dev", "dev/", "dev/77", "dev/8/a", "/"});
  for (const std::string& filter : below_a_device({"a", "", "+", "#"})) {
    hashed_filters f;
    ASSERT_EQ(f.add(filter, 1), hashing::added) << filter;
    for (const std::string& topic : topics)
      ASSERT_EQ(f.match(topic, 1) != 0, mqtt::matches(filter, topic)) << filter << ' ' << topic;
  }
}

TEST(HashedFilters, KeepBothInterestsInOneFilterApart) {
  hashed_filters f;
  f.add("dev/7/#", 1);
  f.add(std::string("dev/7/#").append(outside_inboxes_suffix), 1);
  EXPECT_EQ(f.match("dev/7/a", 1), interest::all | interest::outside_inboxes);
  EXPECT_TRUE(f.remove("dev/7/#", 1));
  EXPECT_EQ(f.match("dev/7/a", 1), interest::outside_inboxes);
}

TEST(HashedFilters, LeaveGroupsAndEarlyWildcardsAndDeepFiltersAsText) {
  const std::string member = std::string("$share/g/dev/7/#").append(9, '\0').append("0");
  const std::string deep = std::string(hashed_filters::levels_max, '/').append("+");
  hashed_filters f;
  for (const std::string& text : std::vector<std::string>{"#", "dev/#", "+/7/a", member, deep}) {
    EXPECT_EQ(f.add(text, 1), hashing::needs_text) << text;
    EXPECT_FALSE(f.remove(text, 1));
  }
}

TEST(HashedFilters, AShapeCountsOnlyWhileItIsInUse) {
  hashed_filters f;
  std::string filter = "dev/7";
  for (size_t i = 0; i < hashed_filters::shapes_max; ++i)
    ASSERT_EQ(f.add(filter += "/+", 1), hashing::added);
  EXPECT_EQ(f.add("dev/7/#", 1), hashing::needs_text);
  EXPECT_EQ(f.add("dev/8/+", 2), hashing::added);
  EXPECT_TRUE(f.remove(filter, 1));
  EXPECT_EQ(f.add("dev/7/#", 1), hashing::added);
}

TEST(HashedFilters, HaveTheDigestOfTheSenderAfterRepeatedAnnouncements) {
  hashed_filters f;
  f.add("dev/7/#", 1);
  f.add("dev/7/+", 1);
  f.add("dev/8/#", 2);
  EXPECT_EQ(f.add("dev/7/#", 1), hashing::known);
  EXPECT_TRUE(f.remove("dev/7/+", 1));
  EXPECT_FALSE(f.remove("dev/9/#", 1));
  own_interests sender;
  sender.add_text("dev/7/#");
  EXPECT_EQ(f.digest(slots_between(0, 1)).sum, sender.digest().sum);
  EXPECT_EQ(f.digest(slots_between(0, slot_count - 1)).count, 2u);

  f.forget(slots_between(2, 2));
  EXPECT_EQ(f.digest(slots_between(0, slot_count - 1)).sum, sender.digest().sum);
  EXPECT_EQ(f.match("dev/7", 1), interest::all);
  EXPECT_EQ(f.match("dev/8", 2), 0u);
}

}  // namespace
}  // namespace dunlin
