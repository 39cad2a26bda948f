#include "broker/modes/postgresql/inbox/session/cursor.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "tests/unit/broker/core/packets.hpp"

namespace dunlin::inbox {
namespace {

using mqtt::packet_type;

// One message for each letter, from position `first` on. A capital letter has QoS 2.
chunk make_chunk(uint64_t first, std::string_view letters, uint32_t expiry_s = 0) {
  chunk c{.last = first + letters.size(), .count = static_cast<uint32_t>(letters.size())};
  for (const char& letter : letters) {
    const uint8_t qos = letter < 'a' ? 2 : 1;
    const std::string_view text(&letter, 1);
    pack_delivery({.msg = expiry_s ? core::make_expiring(text, text, qos, expiry_s, 0)
                                   : core::make_message(text, text, qos),
                   .qos = qos},
                  0, c.messages);
  }
  return c;
}

class Cursor : public ::testing::Test {
 protected:
  // As a node that has claimed the session.
  void resume(const positions& at, bool sent_is_estimate = false, uint16_t window = 100) {
    cursor_ = std::make_unique<cursor>(at, sent_is_estimate);
    to_client_.restore_sequence(at.acked);
    to_client_.connect({mqtt::version::v5, window});
  }
  void fetch(const std::vector<chunk>& found) {
    ASSERT_TRUE(cursor_->begin_fetch());
    cursor_->end_fetch(found, 0);
  }
  // For example "a1 b2* rel3": payload and packet identifier, and a star for DUP.
  std::string sent() {
    cursor_->send(to_client_, policy_, out_, tally_);
    std::string text;
    for (const core::seen_packet& p : core::packets_of(out_, mqtt::version::v5))
      text += (text.empty() ? "" : " ") + (p.type == packet_type::pubrel ? "rel" : p.payload) +
              std::to_string(p.id) + (p.dup ? "*" : "");
    return text;
  }
  void puback(uint16_t id) { ASSERT_TRUE(to_client_.puback(id, tally_)); }
  void pubrec(uint16_t id) {
    std::string withheld;
    ASSERT_TRUE(to_client_.pubrec(id, mqtt::reason::success, withheld, tally_));
    cursor_->note_pubrec();
  }
  // Without progress, all is zero.
  cursor::report_due report() { return cursor_->report(to_client_).value_or(cursor::report_due()); }

  std::unique_ptr<cursor> cursor_;
  core::outgoing to_client_;
  cursor::policy policy_{.out_bytes_max = ~size_t{0}};
  std::string out_;
  core::tally tally_;
};

TEST_F(Cursor, FetchesFromTheAcknowledgedPositionOneCallAtATime) {
  resume({.next = 5, .acked = 3, .sent = 3});
  EXPECT_EQ(cursor_->begin_fetch(), 3u);
  EXPECT_EQ(cursor_->begin_fetch(), std::nullopt);
  cursor_->end_fetch({make_chunk(1, "bcde")}, 0);
  EXPECT_EQ(sent(), "d4 e5");
  EXPECT_EQ(cursor_->begin_fetch(), std::nullopt);
}

TEST_F(Cursor, AnAnnouncedChunkWaitsForThoseBeforeIt) {
  resume({});
  cursor_->announce(make_chunk(0, "a"), 0);
  cursor_->announce(make_chunk(0, "a"), 0);
  cursor_->announce(make_chunk(2, "c"), 0);
  EXPECT_EQ(sent(), "a1");
  EXPECT_TRUE(cursor_->awaits_copies());
  cursor_->stop_awaiting_copies();
  EXPECT_EQ(cursor_->begin_fetch(), 1u);
  cursor_->announce(make_chunk(1, "b"), 0);
  cursor_->end_fetch({make_chunk(1, "b"), make_chunk(2, "c")}, 0);
  EXPECT_EQ(sent(), "b2 c3");
}

TEST_F(Cursor, ChunksThatAreAnnouncedOutOfOrderNeedNoFetch) {
  resume({});
  cursor_->announce(make_chunk(2, "c"), 0);
  cursor_->announce(make_chunk(1, "b"), 0);
  EXPECT_EQ(cursor_->begin_fetch(), std::nullopt);
  cursor_->announce(make_chunk(0, "a"), 0);
  EXPECT_EQ(sent(), "a1 b2 c3");
  EXPECT_FALSE(cursor_->awaits_copies());
}

TEST_F(Cursor, AnOvertakenChunkWithoutACopyIsFetchedAtOnce) {
  resume({});
  cursor_->announce(make_chunk(2, "c"), 0);
  cursor_->announce(make_chunk(1, "b"), 0);
  cursor_->announce({.last = 1}, 0);
  fetch({make_chunk(0, "a"), make_chunk(1, "b")});
  EXPECT_EQ(sent(), "a1 b2 c3");
  EXPECT_EQ(cursor_->begin_fetch(), std::nullopt);
}

TEST_F(Cursor, KeepsABoundedAmountOfAnnouncedChunks) {
  resume({}, false, 65'535);
  for (uint64_t first = 0; first < 200'000; first += 1000)
    cursor_->announce(make_chunk(first, std::string(1000, 'a'), 60), 0);
  sent();
  const size_t kept = to_client_.in_flight();
  EXPECT_NEAR(kept * make_chunk(0, "a", 60).messages.size(), 1 << 20, 32 << 10);
  EXPECT_EQ(cursor_->begin_fetch(), kept);
}

TEST_F(Cursor, AnEmptyFetchSkipsOnlyWhatWasKnownBeforeIt) {
  resume({.next = 2});
  EXPECT_EQ(cursor_->begin_fetch(), 0u);
  cursor_->announce({.last = 3}, 0);
  cursor_->end_fetch({}, 0);
  EXPECT_EQ(cursor_->begin_fetch(), 2u);
}

TEST_F(Cursor, KeepsToTheClientsWindow) {
  resume({.next = 3}, false, 2);
  fetch({make_chunk(0, "abc")});
  EXPECT_EQ(sent(), "a1 b2");
  EXPECT_EQ(cursor_->at_release(to_client_).sent, 2u);
  puback(1);
  EXPECT_EQ(sent(), "c3");
}

TEST_F(Cursor, AGapUsesUpItsIdentifiers) {
  resume({.next = 6});
  fetch({make_chunk(0, "a"), make_chunk(5, "f")});
  EXPECT_EQ(sent(), "a1 f6");
}

TEST_F(Cursor, TheNextOwnerSkipsWhatWasFinishedBehindAnOpenExchange) {
  resume({.next = 7, .sent = 6}, false, 2);
  cursor_->set_finished({{1, 3}, {5, 6}});
  fetch({make_chunk(0, "abcdefg")});
  EXPECT_EQ(sent(), "a1* d4*");
  puback(4);
  EXPECT_EQ(cursor_->finished_ranges(to_client_), (std::vector<position_range>{{1, 4}, {5, 6}}));
  EXPECT_EQ(sent(), "e5*");
  puback(5);
  EXPECT_EQ(sent(), "g7");
}

TEST_F(Cursor, QoS0WaitsForThePositionThatWasKnownAtItsArrival) {
  resume({.next = 3});
  cursor_->add_qos0({core::make_message("t", "x", 0)}, 2, {});
  EXPECT_EQ(sent(), "");
  fetch({make_chunk(0, "abc")});
  EXPECT_EQ(sent(), "a1 b2 x0 c3");
}

TEST_F(Cursor, QoS0PassesAFullWindowAnOutageAndItsBound) {
  resume({.next = 3}, false, 1);
  const auto add = [this](const std::string& payload) {
    cursor_->add_qos0({core::make_message("t", payload, 0)}, 3, {});
  };
  add("x");
  add(std::string(cursor::waiting_bytes_max, 'y'));
  EXPECT_TRUE(sent().starts_with("x0 y"));
  add("x");
  policy_.qos0_waits = false;
  EXPECT_EQ(sent(), "x0");
  add("x");
  policy_.qos0_waits = true;
  fetch({make_chunk(0, "abc")});
  EXPECT_EQ(sent(), "a1 x0");
}

TEST_F(Cursor, AWaitingCopyThatHasReturnedToItsGroupIsNotSent) {
  resume({.next = 1});
  cursor_->announce(make_chunk(1, "b"), 0);
  cursor_->fetch_again();
  fetch({make_chunk(0, "a")});
  EXPECT_EQ(sent(), "a1");
}

TEST_F(Cursor, WhatIsFetchedAgainIsFreedOnce) {
  resume({.next = 4}, false, 1);
  fetch({make_chunk(0, "ab"), make_chunk(2, "c"), make_chunk(3, "d")});
  EXPECT_EQ(sent(), "a1");
  cursor_->fetch_again();
  fetch({make_chunk(0, "ab"), make_chunk(3, "d")});
  puback(1);
  EXPECT_EQ(sent(), "b2");
  puback(2);
  EXPECT_EQ(sent(), "d4");
  puback(4);
  EXPECT_EQ(report().done.freed_messages, 3u);
}

TEST_F(Cursor, ReportsAChunkAsFreedWhenAllOfItIsAcknowledged) {
  resume({.next = 3});
  const chunk first = make_chunk(0, "ab");
  fetch({first, make_chunk(2, "c")});
  sent();
  puback(3);
  EXPECT_FALSE(cursor_->report(to_client_));
  puback(1);
  const cursor::report_due part = report();
  EXPECT_EQ(part.done.acked, 1u);
  EXPECT_EQ(part.done.freed_messages, 0u);
  EXPECT_FALSE(part.urgent);
  puback(2);
  const progress all = report().done;
  EXPECT_EQ(all.acked_from, 1u);
  EXPECT_EQ(all.acked, 3u);
  EXPECT_EQ(all.freed_messages, 3u);
  EXPECT_EQ(all.freed_bytes, first.messages.size() + make_chunk(2, "c").messages.size());
}

TEST_F(Cursor, APubrelWaitsForItsCommitAndForEarlierPubrecs) {
  resume({.next = 3});
  fetch({make_chunk(0, "AbC")});
  EXPECT_EQ(sent(), "A1 b2 C3");
  pubrec(3);
  EXPECT_FALSE(cursor_->report(to_client_));
  pubrec(1);
  const cursor::report_due due = report();
  EXPECT_TRUE(due.urgent);
  EXPECT_EQ(due.done.released, 3u);
  EXPECT_EQ(sent(), "");
  EXPECT_EQ(cursor_->committed(due.done, to_client_, out_), 2u);
  EXPECT_EQ(sent(), "rel1 rel3");
  EXPECT_EQ(cursor_->committed(due.done, to_client_, out_), 0u);
}

TEST_F(Cursor, TheNextOwnerRepeatsWhatWasInFlightWithTheSameIdentifiers) {
  resume({.next = 5, .acked = 1, .released = 3, .sent = 4});
  fetch({make_chunk(0, "AbCDe")});
  EXPECT_EQ(sent(), "b2* rel3 D4* e5");
}

TEST_F(Cursor, AnExpiredMessageIsSkippedUnlessItsDeliveryHasBegun) {
  resume({.next = 3, .sent = 1});
  fetch({make_chunk(0, "AB", 1), make_chunk(2, "c")});
  policy_.now_ms = 5000;
  EXPECT_EQ(sent(), "A1* c3");
  EXPECT_EQ(tally_.expired, 1u);
}

TEST_F(Cursor, AfterAnExpulsionASkippedQoS2MessageStillFreesItsIdentifier) {
  resume({.next = 3, .sent = 3}, true);
  fetch({make_chunk(0, "Ab", 1), make_chunk(2, "c")});
  policy_.now_ms = 5000;
  EXPECT_TRUE(cursor_->sent_is_estimate());
  EXPECT_EQ(sent(), "rel1 c3*");
  EXPECT_EQ(tally_.expired, 2u);
  EXPECT_FALSE(cursor_->sent_is_estimate());
}

TEST_F(Cursor, DropsTheOldestBeyondTheBacklogButNothingInFlight) {
  resume({.next = 5, .sent = 1});
  fetch({make_chunk(0, "abcde")});
  policy_.backlog_max = 2;
  EXPECT_EQ(sent(), "a1* d4 e5");
  EXPECT_EQ(tally_.queue_full, 2u);
}

TEST_F(Cursor, AFilterAppliesToWhatWasInTheInboxWhenItWasSet) {
  resume({.next = 2});
  cursor_->keep_only([](const mqtt::message& m) { return m.topic() == "b"; });
  fetch({make_chunk(0, "ab"), make_chunk(2, "a")});
  EXPECT_EQ(sent(), "b2 a3");
  EXPECT_EQ(tally_.refused, 1u);
}

TEST_F(Cursor, ADamagedChunkIsCountedAndPassed) {
  resume({.next = 3});
  chunk damaged = make_chunk(0, "ab");
  damaged.messages.pop_back();
  fetch({damaged, make_chunk(2, "c")});
  EXPECT_EQ(sent(), "a1 c3");
  EXPECT_EQ(tally_.session_ended, 1u);
}

// Otherwise the next owner would resend a message under an identifier that the client uses anew.
TEST_F(Cursor, NoIdentifierIsUsedAgainBeforeItsAcknowledgementHasCommitted) {
  constexpr uint64_t ids = 65'535;
  resume({.next = ids + 1});
  fetch({make_chunk(ids - 1, "ab")});
  EXPECT_EQ(sent(), "a65535");
  const cursor::report_due due = report();
  EXPECT_TRUE(due.urgent);
  EXPECT_EQ(sent(), "");
  cursor_->committed(due.done, to_client_, out_);
  EXPECT_EQ(sent(), "b1");
}

TEST_F(Cursor, ACleanSessionHasFinishedOnlyWhatItsClientHasAcknowledged) {
  cursor_ = std::make_unique<cursor>(positions{.next = 5}, false, false);
  to_client_.restore_sequence(10);
  to_client_.connect({mqtt::version::v5, 4});
  fetch({make_chunk(0, "abcDe")});
  EXPECT_EQ(sent(), "a11 b12 c13 D14");
  puback(11);
  puback(13);
  EXPECT_EQ(report().done.acked, 1u);
  EXPECT_EQ(cursor_->at_release(to_client_).sent, 4u);
  EXPECT_EQ(cursor_->finished_ranges(to_client_), (std::vector<position_range>{{2, 3}}));
  EXPECT_EQ(cursor_->withdraw(to_client_), 2u);
}

TEST_F(Cursor, APositionThatMovesBackAbortsTheProcess) {
  resume({.next = 5, .acked = 5});
  to_client_.restore_sequence(6);
  EXPECT_DEATH(sent(), "invariant violated: at >= ");
}

}  // namespace
}  // namespace dunlin::inbox
