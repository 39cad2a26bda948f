#include "broker/modes/disk/store/segments.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "base/bytes.hpp"
#include "tests/fakes/fake_store.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::store {
namespace {

using fakes::fake_store;
using disk = fake_store::disk;

segments::reader reader_of(const disk& d) {
  return [&d](const std::vector<uint64_t>& numbers) { return fake_store::read(d, numbers, 0); };
}

mqtt::message_ptr message(const std::string& payload) {
  return mqtt::message::make({.topic = "t", .payload = payload, .qos = 1});
}

bool lives(uint64_t) { return true; }

void write(segments& g, disk& d, const segments::lives& l = lives) {
  std::vector<change> changes;
  g.write(l, changes);
  fake_store::put(std::move(changes), d);
}

size_t bytes_of(const disk& d) {
  size_t bytes = 0;
  for (const auto& [key, value] : d) bytes += value.size();
  return bytes;
}
bool has(const disk& d, const std::string& text) {
  return std::ranges::any_of(
      d, [&](const auto& i) { return i.second.find(text) != std::string::npos; });
}

TEST(Segments, WhatHasFinishedBeforeItsWriteIsNeverWritten) {
  disk d;
  segments g(0, reader_of(d));
  g.number_from(1);
  const auto a = message("a"), b = message("b");
  g.add({{7, {a, {}, 1}}, {8, {a, {}, 1}}, {7, {b, {}, 1}}});
  g.finish(7, a->number(), 0);
  g.finish(8, a->number(), 0);
  write(g, d);
  EXPECT_FALSE(has(d, "ta"));
  EXPECT_TRUE(has(d, "tb"));
  g.finish(7, b->number(), 0);
  write(g, d);
  EXPECT_TRUE(d.empty());
}

TEST(Segments, AMessageForManyIsWrittenOnce) {
  disk d;
  segments g(0, reader_of(d));
  g.number_from(1);
  const auto m = message(std::string(10'000, 'x'));
  std::vector<entry> all;
  for (uint64_t queue = 10'000; queue > 0; --queue) all.push_back({queue, {m, {}, 1}});
  g.add(std::move(all));
  write(g, d);
  EXPECT_LT(bytes_of(d), 11'000u + 10'000 * 10);
}

TEST(Segments, MessagesThatNobodyNeedsLeaveTheDiskBehindOneThatWaits) {
  disk d;
  segments g(0, reader_of(d));
  g.number_from(1);
  const auto waits = message("waits"), large = message(std::string(100'000, 'x'));
  g.add({{7, {waits, {}, 1}}});
  write(g, d);
  g.add({{8, {large, {}, 1}}});
  write(g, d);
  EXPECT_GT(bytes_of(d), 100'000u);
  g.finish(8, large->number(), 0);
  write(g, d);
  EXPECT_LT(bytes_of(d), 1000u);
  EXPECT_TRUE(has(d, "waits"));
}

TEST(Segments, SessionsThatHaveEndedGoWhenSegmentsAreWrittenAnew) {
  disk d;
  segments g(0, reader_of(d), 0);
  g.number_from(1);
  g.add({{7, {message("late"), {}, 1}}});
  const auto dead = [](uint64_t queue) { return queue != 7; };
  write(g, d, dead);
  for (int i = 0; i < 10; ++i) {
    const auto m = message("m");
    g.add({{8, {m, {}, 1}}});
    write(g, d, dead);
    g.finish(8, m->number(), 0);
  }
  write(g, d, dead);
  EXPECT_EQ(g.waiting(), 0u);
}

// Random requests, writes and restarts. What waits on the disk is always what the model has, in
// order, and the disk does not grow.
TEST(Segments, TheDiskHasWhatWaitsInOrder) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  struct item {
    uint64_t queue;
    uint32_t share;
    mqtt::message_ptr msg;
    std::string payload;
  };
  constexpr uint64_t waste_max = 4000;
  disk d;
  auto g = std::make_unique<segments>(0, reader_of(d), waste_max);
  g->number_from(1);
  std::vector<item> model;
  for (int step = 0; step < 5000; ++step) {
    std::vector<entry> all;
    for (size_t n = random.below(4); n > 0; --n) {
      const std::string payload = std::to_string(step) + "." + std::to_string(n);
      const auto m = message(payload);
      for (uint64_t queue = 1; queue <= 5; ++queue)
        for (uint32_t share = 0; share < 2; ++share)
          if (random.one_in(5)) {
            all.push_back({queue, {.msg = m, .qos = 1, .share = share}});
            model.push_back({queue, share, m, payload});
          }
    }
    g->add(std::move(all));
    for (size_t n = random.below(9); n > 0 && !model.empty(); --n) {
      // One queue takes its messages seldom.
      const auto i = model.begin() +
                     static_cast<std::ptrdiff_t>(random.below(std::min<size_t>(model.size(), 50)));
      if (i->queue == 3 && !random.one_in(30)) continue;
      g->finish(i->queue, i->msg->number(), i->share);
      model.erase(i);
    }
    if (!random.one_in(3)) continue;
    write(*g, d);
    ASSERT_EQ(g->waiting(), model.size());
    if (!random.one_in(20)) continue;
    const uint64_t next = g->next_number();
    g = std::make_unique<segments>(0, reader_of(d), waste_max);
    for (const auto& [key, value] : d)
      ASSERT_TRUE(key.first != family::segments || g->load(key_number(key.second), value));
    g->number_from(next);
    std::vector<item> loaded;
    g->for_each([&](uint64_t queue, uint32_t share, core::long_queue::stored&& w) {
      const auto msg = fake_store::read(d, {w.number}, 0)[0];
      loaded.push_back({queue, share, msg, std::string(msg->payload())});
    });
    ASSERT_EQ(loaded.size(), model.size());
    // Their order counts for each queue.
    const auto by_queue = [](const item& a, const item& b) {
      return std::tuple(a.queue, a.share) < std::tuple(b.queue, b.share);
    };
    std::stable_sort(loaded.begin(), loaded.end(), by_queue);
    std::vector<item> expected = model;
    std::stable_sort(expected.begin(), expected.end(), by_queue);
    for (size_t i = 0; i < loaded.size(); ++i) ASSERT_EQ(loaded[i].payload, expected[i].payload);
    ASSERT_LT(bytes_of(d), 2 * 130 * model.size() + 4 * waste_max);
    // From here on the messages are those that were read.
    std::map<std::string, mqtt::message_ptr> read;
    for (const item& i : loaded) read[i.payload] = i.msg;
    for (item& i : model) i.msg = read[i.payload];
  }
}

}  // namespace
}  // namespace dunlin::store
