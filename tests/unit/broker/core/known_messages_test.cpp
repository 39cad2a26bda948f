#include "broker/core/known_messages.hpp"

#include <gtest/gtest.h>

namespace dunlin::core {
namespace {

mqtt::message_ptr make(std::string_view payload, uint64_t stamp) {
  auto m = mqtt::message::make({.topic = "t", .payload = payload});
  m->set_stamp(stamp);
  return m;
}

TEST(KnownMessages, AMessageIsKnownByItsStampAndItsContent) {
  known_messages known;
  known.add(*make("a", 7));
  EXPECT_TRUE(known.contains(*make("a", 7)));
  EXPECT_FALSE(known.contains(*make("b", 7))) << "of another node, in the same millisecond";
  EXPECT_FALSE(known.contains(*make("a", 8))) << "the same device repeats itself";
}
TEST(KnownMessages, AMessageWithoutAStampIsNeverKnown) {
  known_messages known;
  known.add(*make("a", 0));
  EXPECT_TRUE(known.empty());
  EXPECT_FALSE(known.contains(*make("a", 0)));
}

}  // namespace
}  // namespace dunlin::core
