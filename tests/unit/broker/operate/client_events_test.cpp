#include "broker/operate/client_events.hpp"

#include <gtest/gtest.h>

#include <string>

namespace dunlin::operate {
namespace {

using kind = client_event::kind;

std::string times(const std::vector<client_event>& all) {
  std::string out;
  for (const client_event& e : all) out += std::to_string(e.at_ms) + " ";
  return out;
}

TEST(ClientEvents, AClientHasItsOwnWithTheOldestFirst) {
  client_events all;
  all.add("lamp", {1, kind::connected, "new session", core::shared_text("10.0.0.1:5")});
  all.add("door", {2, kind::refused});
  all.add("lamp", {3, kind::disconnected});
  const auto lamp = all.of("lamp", 10);
  EXPECT_EQ(times(lamp), "1 3 ");
  EXPECT_EQ(lamp[0].reason, "new session");
  EXPECT_EQ(lamp[0].detail.view(), "10.0.0.1:5");
  EXPECT_EQ(to_string(lamp[1].what), "disconnected");
  EXPECT_EQ(times(all.of("door", 10)), "2 ");
  EXPECT_EQ(times(all.of("nobody", 10)), "");
}

TEST(ClientEvents, TheLastOnesAreKeptAndTheLastOnesAreGiven) {
  client_events all(5);
  for (int64_t i = 1; i <= 8; ++i) all.add(i % 2 ? "odd" : "even", {i, kind::connected});
  EXPECT_EQ(times(all.of("odd", 10)), "5 7 ");
  EXPECT_EQ(times(all.of("even", 10)), "4 6 8 ");
  EXPECT_EQ(times(all.of("even", 2)), "6 8 ");
  EXPECT_EQ(times(all.of("even", 0)), "");
}

TEST(ClientEvents, DroppedMessagesAreCountedAfterTheEvent) {
  client_events all;
  const auto count = std::make_shared<std::atomic<uint64_t>>(1);
  all.add("lamp", {1, kind::messages_dropped, "queue_full", {}, count});
  count->fetch_add(41);
  EXPECT_EQ(all.of("lamp", 1).at(0).count->load(), 42u);
}

TEST(ClientEvents, ALongTextIsCut) {
  client_events all;
  all.add("lamp", {1, kind::refused, "", core::shared_text(std::string(70'000, 'x'))});
  EXPECT_EQ(all.of("lamp", 1).at(0).detail.view().size(), client_events::detail_bytes_max);
}

}  // namespace
}  // namespace dunlin::operate
