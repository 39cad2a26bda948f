#include "broker/peers/disk_backlog.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "broker/core/forwarded.hpp"
#include "tests/fakes/fake_peer_disk.hpp"

namespace dunlin {
namespace {

class DiskBacklog : public ::testing::Test, public disk_backlog::effects {
 protected:
  int64_t wall_ms() const override { return 1; }
  void transmit(proto::Frame& header, std::string) override { sent.push_back(header.serial()); }
  void answer(const proto::Answers&) override { ++answered; }
  void lost(uint64_t messages, const char* why) override { EXPECT_EQ(messages, 0u) << why; }

  void publish(size_t frames) {
    proto::Frame f;
    f.mutable_messages()->add_batch(1);
    f.mutable_messages()->add_count(1);
    const std::string payload(10'000, 'x');
    std::string body;
    core::append_forwarded(*mqtt::message::make({.topic = "t", .payload = payload, .qos = 1}), {},
                           0, body);
    for (; frames > 0; --frames) backlog.add(f, body);
    work();
  }
  void work() {
    while (!disk.jobs.empty()) disk.work();
  }
  void confirm_next() {
    backlog.confirm(sent.at(confirmed++));
    work();
  }

  fakes::fake_peer_disk::content disk;
  disk_backlog backlog{*this, std::make_unique<fakes::fake_peer_disk>(disk), 1, ~0ull};
  std::vector<uint64_t> sent;
  size_t answered = 0, confirmed = 0;
};

TEST_F(DiskBacklog, ANodeCatchesUpThoughPublishersAreFasterThanItIs) {
  publish(1000);
  backlog.is_here(1);
  work();
  EXPECT_LT(sent.size(), 150u);  // a window
  while (!backlog.is_in_step()) {
    ASSERT_LT(confirmed, 2000u);
    publish(2);
    confirm_next();
  }
  EXPECT_GT(answered, 1500u);  // publishers went on meanwhile
  EXPECT_EQ(sent.size(), 1000 + 2 * confirmed);
  EXPECT_TRUE(std::is_sorted(sent.begin(), sent.end()));
  while (confirmed < sent.size()) confirm_next();
  EXPECT_TRUE(disk.entries.empty());
}

TEST_F(DiskBacklog, AFenceWaitsBehindWhatIsOnTheDisk) {
  publish(300);
  size_t sent_before = 0;
  backlog.when_sent([&] { sent_before = sent.size(); });
  publish(300);
  backlog.is_here(1);
  for (work(); sent_before == 0;) confirm_next();
  EXPECT_GE(sent_before, 300u);
  EXPECT_LT(sent_before, 400u);
}

TEST_F(DiskBacklog, ANodeThatGoesAgainGetsWhatItHasNotConfirmed) {
  publish(3);
  backlog.is_here(1);
  work();
  confirm_next();
  publish(1);
  backlog.is_away();
  const std::vector<uint64_t> rest(sent.begin() + 1, sent.end());
  sent.clear();
  backlog.is_here(2);
  work();
  EXPECT_EQ(sent, rest);
}

TEST_F(DiskBacklog, ASessionThatTheDiskRefusesWaitsForTheNode) {
  disk.full = true;
  bool safe = false;
  backlog.add({}, {}, [&] { safe = true; });
  work();
  backlog.is_here(1);
  work();
  EXPECT_FALSE(safe);
  confirm_next();
  EXPECT_TRUE(safe);
}

TEST(KeptFrame, ARecordOfVersion1IsReadAndNoPartOfIt) {
  using namespace std::string_view_literals;
  const auto record =
      "\1\xe8\3\0\0\0\0\0\0\7\0\0\0\0\0\0\0"                  // at 1,000 ms, for process 7
      "\x11\0\0\0\x22\6\x12\1\1\x1a\1\1\x51\5\0\0\0\0\0\0\0"  // one message, serial 5
      "\5\0\0\0\0\0\0\0\x19\0\xb8\x0b\0\0\0\0\0\0"            // QoS 1, sole receiver, for 3,000 ms
      "\0\1ton"sv;
  const kept_frame f = from_record(record, 3000, 7).value_or(kept_frame{});
  EXPECT_EQ(f.header.serial(), 5u);
  std::string_view body = f.body;
  core::forwarded m;
  ASSERT_TRUE(core::take_forwarded(body, 0, m));
  EXPECT_EQ(m.msg->topic(), "t");
  EXPECT_EQ(m.msg->payload(), "on");
  EXPECT_EQ(m.msg->expires_ms(), 1000u);
  EXPECT_TRUE(m.sole_receiver);
  EXPECT_FALSE(from_record(record.substr(0, 30), 3000, 7));
  EXPECT_FALSE(from_record(record.substr(0, record.size() - 1), 3000, 7));
}

}  // namespace
}  // namespace dunlin
