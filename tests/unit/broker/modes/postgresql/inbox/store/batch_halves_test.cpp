#include "broker/modes/postgresql/inbox/store/batch_halves.hpp"

#include <gtest/gtest.h>

#include "broker/modes/postgresql/inbox/store/dividing_store.hpp"

namespace dunlin::inbox {
namespace {

TEST(BatchHalves, AReceiptCoversExactlyTheInboxesThatHaveTheMessage) {
  append_request r;
  r.queues = {{.id = {2}}, {.id = {6}}, {.id = {8}}};
  r.groups = {{.id = {4}}, {.id = {4}}};
  r.receipts = {{1, 1, last_key}, {1, 2, key{2}}, {1, 3, last_key, key{6}}, {1, 4, std::nullopt}};
  ASSERT_EQ(parts_of(r), 4u);
  const auto [front, back] = halves_of(r);
  EXPECT_EQ(front.queues.size(), 1u);
  EXPECT_EQ(front.groups.size(), 2u);
  ASSERT_EQ(front.receipts.size(), 2u);
  EXPECT_EQ(front.receipts[0].through, key{4});
  EXPECT_EQ(front.receipts[1].through, key{2});
  EXPECT_EQ(parts_of(back), 2u);
  EXPECT_EQ(back.receipts.size(), 4u);
}

TEST(BatchHalves, EachHalfHasOnlyItsBodiesAndResultsReferToTheWhole) {
  append_request r;
  r.queues = {{.id = {1}, .body = 2}, {.id = {2}, .body = 1}};
  r.bodies = {"a", "b"};
  const auto [front, back] = halves_of(r);
  EXPECT_EQ(front.bodies, std::vector<std::string>{"b"});
  EXPECT_EQ(front.queues[0].body, 1u);
  EXPECT_EQ(back.bodies, std::vector<std::string>{"a"});
  append_result result;
  result.owned.emplace_back();
  join_results(front, result, result);
  EXPECT_EQ(result.owned.at(1).index, 1u);
}

TEST(BatchHalves, TheSkippedPartHasOnlyItsQueuesAndTheirBodies) {
  append_request r{.bodies = {"a", "b"}, .read_mail = {7}};
  r.queues = {{.id = {1}, .queue = 30, .pack = "12", .done = {.acked = 5}},
              {.id = {2}, .queue = 20, .pack = "3456", .body = 1},
              {.id = {3}, .queue = 10, .pack = "7", .body = 2}};
  append_request rest = split_off_second(r);
  add_skipped(rest, r, {10, 30});
  ASSERT_EQ(rest.queues.size(), 2u);
  EXPECT_EQ(rest.queues[0].done.acked, 5u);
  EXPECT_EQ(rest.queues[1].body, 1u);
  EXPECT_EQ(rest.bodies, std::vector<std::string>{"b"});
  EXPECT_EQ(rest.limits.incoming_bytes, 3u);
  EXPECT_TRUE(rest.read_mail.empty());
  EXPECT_FALSE(rest.skips_locked);
}

TEST(BatchHalves, TheSecondCallHasTheGroupsAndTheReceiptsWithTheirQueuesInLockOrder) {
  append_request first{.bodies = {"a", "b"}, .limits = {.blocking_groups = {key{9}}}};
  first.queues = {{.id = {1}, .queue = 10, .pack = "1"},
                  {.id = {2}, .queue = 20, .pack = "22", .body = 2, .has_receipt = true},
                  {.id = {3}, .queue = 30, .pack = "333", .body = 1}};
  first.groups = {{.id = {9}, .pack = "older"}, {.id = {9}, .pack = "new"}};
  first.receipts = {{5, 1, last_key}};
  append_request second = split_off_second(first);
  EXPECT_TRUE(first.skips_locked && first.groups.empty() && first.receipts.empty());
  ASSERT_EQ(first.queues.size(), 2u);
  EXPECT_EQ(first.bodies.at(first.queues[1].body - 1), "a");
  add_skipped(second, first, {10});
  ASSERT_EQ(second.queues.size(), 2u);
  EXPECT_EQ(second.queues[0].pack, "1");
  EXPECT_EQ(second.bodies.at(second.queues[1].body - 1), "b");
  ASSERT_EQ(second.groups.size(), 2u);
  EXPECT_EQ(second.groups[0].pack, "older");
  EXPECT_EQ(second.receipts.size(), 1u);
  EXPECT_EQ(second.limits.incoming_bytes, 11u);
  EXPECT_EQ(second.limits.blocking_groups, std::vector<key>{key{9}});
}

TEST(BatchHalves, AMatchKeepsFiltersBeforeClients) {
  match_request r;
  r.filters.resize(1);
  r.clients = {key{1}, key{2}, key{3}};
  const auto [front, back] = halves_of(r);
  EXPECT_EQ(front.filters.size(), 1u);
  EXPECT_EQ(front.clients, std::vector<key>{key{1}});
  EXPECT_TRUE(back.filters.empty());
  EXPECT_EQ(back.clients, (std::vector<key>{key{2}, key{3}}));
}

TEST(BatchLimit, HalvesAfterATimeoutAndRecovers) {
  batch_limit limit;
  EXPECT_TRUE(limit.allows(100, 0));
  limit.timed_out(100, 0);
  limit.succeeded(50, 600);
  EXPECT_TRUE(limit.allows(50, 1));
  EXPECT_FALSE(limit.allows(51, 1));
  EXPECT_TRUE(limit.allows(1000, 60'000));
  limit.succeeded(50, 10);
  EXPECT_TRUE(limit.allows(100, 1));
}

}  // namespace
}  // namespace dunlin::inbox
