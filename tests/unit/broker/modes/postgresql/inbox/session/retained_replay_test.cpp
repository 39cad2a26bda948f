#include "broker/modes/postgresql/inbox/session/retained_replay.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::inbox {
namespace {

mqtt::message_ptr retained_on(std::string_view topic) {
  return mqtt::message::make({.topic = topic, .payload = "x", .qos = 1, .retain = true});
}

// One topic for each letter, all for the first query.
retained_part_page part_with(std::string_view letters, const std::string& next_topic = {}) {
  retained_part_page p{.next_query = next_topic.empty() ? 1u : 0u, .next_topic = next_topic};
  for (const char& letter : letters) p.found.push_back({0, retained_on({&letter, 1})});
  return p;
}

std::string topics_of(const std::optional<retained_replay::page>& p) {
  std::string all;
  for (const core::delivery& d : p.value_or(retained_replay::page()).copies) all += d.msg->topic();
  return all;
}

const core::subscription at_qos1{{.qos = 1}};

TEST(RetainedReplay, APageEndsWhereTheFirstShardHasStoppedAndAnyNodeGoesOnThere) {
  retained_replay r;
  r.add("#", at_qos1, 0);
  r.begin_page(2);
  EXPECT_FALSE(r.add_part(part_with("bdf")));
  EXPECT_EQ(topics_of(r.add_part(part_with("ac", "e"))), "abcd");
  r.page_stored(4);
  std::string packed;
  r.pack(packed);
  retained_replay next;
  byte_reader in(packed);
  ASSERT_TRUE(next.unpack(in, 4));
  EXPECT_EQ(next.begin_page(1).at(0).from, "e");
  EXPECT_EQ(topics_of(next.add_part(part_with("ef"))), "ef");
  next.page_stored(6);
  EXPECT_FALSE(next.is_complete(5));
  EXPECT_TRUE(next.is_complete(6));
  byte_reader truncated(std::string_view(packed).substr(0, packed.size() - 1));
  EXPECT_FALSE(retained_replay().unpack(truncated, 4));
}

TEST(RetainedReplay, AtMostTwoPagesAreUnsent) {
  retained_replay r;
  r.add("#", at_qos1, 0);
  for (const uint64_t end : {1, 2}) {
    ASSERT_TRUE(r.wants_page(0));
    r.begin_page(1);
    EXPECT_FALSE(r.wants_page(0));
    r.add_part(end == 1 ? part_with("a", "b") : part_with("b", "c"));
    EXPECT_FALSE(r.wants_page(0));
    r.page_stored(end);
  }
  EXPECT_FALSE(r.wants_page(0));
  EXPECT_TRUE(r.wants_page(1));
}

TEST(RetainedReplay, ASecondSubscribeBeginsAgain) {
  retained_replay r;
  r.add("#", at_qos1, 0);
  r.begin_page(1);
  r.add("#", at_qos1, 0);
  EXPECT_EQ(topics_of(r.add_part(part_with("a", "b"))), "");
  EXPECT_EQ(r.begin_page(1).at(0).from, "");
}

TEST(RetainedReplay, OnlyAValueSinceTheSubscriptionOutdatesACopy) {
  retained_replay r;
  r.note_sent(*retained_on("a"), r.arrival_of_qos0());
  r.add("#", at_qos1, 10);
  r.note_sent(*retained_on("b"), {.position = 9});
  r.note_sent(*retained_on("c"), {.position = 10});
  r.note_sent(*retained_on("d"), r.arrival_of_qos0());
  r.note_sent(*mqtt::message::make({.topic = "e", .payload = "x"}), {.position = 11});
  r.begin_page(1);
  const auto page = r.add_part(part_with("abcde")).value_or(retained_replay::page());
  std::string outdated;
  for (const core::delivery& d : page.copies)
    if (r.is_outdated(*d.msg, r.since(12))) outdated += d.msg->topic();
  EXPECT_EQ(outdated, "cd");
}

}  // namespace
}  // namespace dunlin::inbox
