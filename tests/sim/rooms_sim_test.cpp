// The postgresql mode: how the writer fills its appends with messages for many receivers.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/database.hpp"
#include "tests/sim/nodes.hpp"

namespace dunlin::sim {
namespace {

class RoomsSim : public testing::Test {
 protected:
  RoomsSim() {
    tables().on_append = [this](const inbox::append_request& r) { appends_.push_back(r); };
  }
  void TearDown() override { EXPECT_EQ(tables().check_accounts(), ""); }

  static proto::Store in_database() {
    proto::Store s;
    s.set_sessions(proto::Store::POSTGRESQL);
    return s;
  }
  static std::string room(size_t number) { return "room/" + std::to_string(number); }
  fakes::tables& tables() { return n_.db().tables(); }
  bool& holds_requests() { return n_.db().of(0).fault.holds_requests; }

  client& join(const std::string& id, const std::string& topic, uint8_t qos = 1) {
    client& c = n_.connect(1, id, persistent_);
    n_.subscribe(c, topic, qos);
    return c;
  }
  // The topic needs a route, so a client has to join it too.
  void add_offline_members(const std::string& topic, size_t count) {
    const int32_t node = n_.db().of(0).id();
    for (size_t i = 0; i < count; ++i) {
      const std::string id = topic + '-' + std::to_string(i);
      const inbox::grant g =
          tables()
              .claim(node, {.id = postgresql::key_of(id), .client_id = id, .expiry_s = 3600})
              .granted;
      tables().subscribe({{.of = g, .filter = topic, .wanted = core::subscription{{.qos = 1}}}});
      tables().release(node, {{.of = g, .had_client = true, .expiry_s = 3600}});
    }
  }
  // Rooms of 200. Returns the connected member of each.
  std::vector<client*> make_rooms(size_t count) {
    std::vector<client*> members;
    for (size_t i = 0; i < count; ++i) {
      members.push_back(&join("member" + std::to_string(i), room(i)));
      add_offline_members(room(i), 199);
    }
    return members;
  }
  std::vector<client*> make_publishers(size_t count) {
    std::vector<client*> all;
    all.reserve(count);
    for (size_t i = 0; i < count; ++i) all.push_back(&n_.connect(0, "p" + std::to_string(i)));
    n_.advance(1000);
    for (client* c : all) c->take();
    return all;
  }
  // A match is under way, so the next one gets all that is published until write_backlog().
  void begin_backlog() {
    client& first = n_.connect(0, "first");
    n_.advance(1000);
    holds_requests() = true;
    first.publish("x/p2p/nobody", "x", 1);
    n_.advance(200);
  }
  void write_backlog() {
    n_.advance(100);
    holds_requests() = false;
    n_.advance(3000);
  }
  // Only rows with messages count.
  std::vector<size_t> rows_of_calls() const {
    std::vector<size_t> all;
    const auto has_messages = [](const inbox::queue_change& c) { return c.count > 0; };
    for (const inbox::append_request& r : appends_)
      if (const auto rows = std::ranges::count_if(r.queues, has_messages); rows > 0)
        all.push_back(static_cast<size_t>(rows));
    return all;
  }

  const connect_options persistent_{.clean = false, .expiry_s = 3600};
  std::vector<inbox::append_request> appends_;
  fakes::seeded_random random_;
  nodes n_{random_, {1, 1}, {}, in_database()};
};

TEST_F(RoomsSim, WaitingMessagesOfDifferentPublishersShareTheRowsOfTheirRoom) {
  constexpr size_t rooms = 15, each = 6;
  const auto members = make_rooms(rooms);
  const auto publishers = make_publishers(rooms * each);
  begin_backlog();
  for (size_t i = 0; i < publishers.size(); ++i) publishers[i]->publish(room(i % rooms), "x", 1);
  write_backlog();
  EXPECT_EQ(rows_of_calls(), (std::vector<size_t>{2000, 1000}));
  for (client* p : publishers) EXPECT_EQ(p->take_packets().size(), 1u);
  for (client* m : members) EXPECT_EQ(m->payloads(), "x x x x x x");
}

TEST_F(RoomsSim, APublisherThatSharesRowsKeepsItsOrder) {
  constexpr size_t rooms = 15;
  make_rooms(rooms);
  client& everywhere = join("everywhere", "room/+");
  const auto publishers = make_publishers(30);
  everywhere.take();
  begin_backlog();
  for (size_t i = 0; i < publishers.size(); ++i)
    for (size_t k = 0; k < 3; ++k)
      publishers[i]->publish(room((i + 7 * k) % rooms), std::to_string(3 * i + k), 1);
  write_backlog();
  std::vector<size_t> counts(publishers.size());
  for (const received& r : everywhere.take_packets()) {
    const size_t number = std::stoul(r.payload);
    EXPECT_EQ(number % 3, counts[number / 3]++);
  }
  EXPECT_EQ(counts, std::vector<size_t>(publishers.size(), 3));
}

TEST_F(RoomsSim, ADirectMessageWaitsForOneCallOfRooms) {
  constexpr size_t rooms = 25;
  make_rooms(rooms);
  client& receiver = join("receiver", "direct");
  const auto publishers = make_publishers(rooms + 1);
  begin_backlog();
  for (size_t i = 0; i < rooms; ++i) publishers[i]->publish(room(i), "x", 1);
  n_.advance(100);
  publishers.back()->publish("direct", "x", 1);
  write_backlog();
  EXPECT_EQ(rows_of_calls(), (std::vector<size_t>{2000, 1, 2000, 1000}));
  EXPECT_EQ(receiver.payloads(), "x");
}

TEST_F(RoomsSim, ARoomPassesBroadcasts) {
  client& member = *make_rooms(1).front();
  for (const char* topic : {"all/0", "all/1"}) {
    join(topic, topic);
    add_offline_members(topic, 999);
  }
  const auto publishers = make_publishers(61);
  begin_backlog();
  // Each of these is stored once, and so needs rows of its own.
  for (size_t i = 0; i < 60; ++i)
    publishers[i]->publish(i % 2 == 0 ? "all/0" : "all/1", std::string(600, 'x'), 1);
  tables().on_append = [&](const inbox::append_request& r) {
    appends_.push_back(r);
    if (!r.bodies.empty() && rows_of_calls().size() == 1)
      publishers.back()->publish(room(0), "x", 1);
  };
  write_backlog();
  tables().on_append = nullptr;
  const std::vector<size_t> rows = rows_of_calls();
  EXPECT_LT(std::ranges::find(rows, size_t{200}) - rows.begin(), 20);
  EXPECT_EQ(member.payloads(), "x");
}

class LockedRowSim : public RoomsSim {
 protected:
  LockedRowSim() {
    add_offline_members("all", 600);
    n_.advance(1000);
    publisher_.take();
    tables().locked = {postgresql::key_of("locked")};
  }

  client& locked_ = join("locked", "all", 2);
  client& other_ = join("other", "all", 2);
  client& publisher_ = n_.connect(0, "p", persistent_);
};

TEST_F(LockedRowSim, OthersGetTheMessageFirstAndThePubackWaitsForTheSecondCall) {
  tables().on_append = [this](const inbox::append_request& r) {
    if (r.skips_locked) holds_requests() = true;
  };
  publisher_.publish("all", "1", 1);
  n_.advance(800);
  publisher_.publish("all", "2", 1);
  n_.advance(300);
  EXPECT_EQ(other_.payloads(), "1");
  EXPECT_EQ(locked_.payloads(), "");
  EXPECT_EQ(publisher_.take(), "");
  tables().on_append = nullptr;
  holds_requests() = false;
  n_.advance(1000);
  EXPECT_EQ(other_.payloads(), "2");
  EXPECT_EQ(locked_.payloads(), "1 2");
  EXPECT_EQ(publisher_.take_packets().size(), 2u);
}

TEST_F(LockedRowSim, ACallWhoseRowsAllHaveAReceiptSkipsNothing) {
  publisher_.publish("all", "once", 2);
  n_.advance(1000);
  EXPECT_EQ(locked_.payloads(), "once");
  EXPECT_TRUE(std::ranges::none_of(appends_, &inbox::append_request::skips_locked));
}

// A broadcast shares an append with what its sender publishes before write_first_call().
class SecondCallSim : public LockedRowSim {
 protected:
  SecondCallSim() {
    n_.advance(1000);
    begin_backlog();
    sender_.publish("all", "broadcast", 1);
  }
  void write_first_call() {
    tables().on_append = [this](const inbox::append_request& r) {
      if (r.skips_locked) holds_requests() = true;
    };
    n_.advance(100);
    holds_requests() = false;
    n_.advance(800);
    tables().on_append = nullptr;
    EXPECT_EQ(other_.payloads(), "broadcast");
  }
  // The second call never arrives. Returns when the node's sessions have been swept.
  void crash() {
    n_.kill(0);
    n_.db().of(0).discard_calls();
    n_.advance(20'000);
  }

  client& exact_ = join("exact", "once", 2);
  client& worker_ = join("worker", "$share/g/jobs");
  client& sender_ =
      n_.connect(0, "sender",
                 {.clean = false, .expiry_s = 3600, .will = mqtt::will_message{"once", "will", 2}});
};

TEST_F(SecondCallSim, AGroupGetsItsMessagesInOrderBeforeAnyPuback) {
  for (const char* job : {"1", "2"}) sender_.publish("jobs", job, 1);
  write_first_call();
  sender_.publish("jobs", "3", 1);
  n_.advance(200);
  EXPECT_EQ(worker_.payloads(), "");
  EXPECT_EQ(sender_.take(), "");
  write_backlog();
  EXPECT_EQ(worker_.payloads(), "1 2 3");
  EXPECT_EQ(sender_.take_packets().size(), 4u);
}

TEST_F(SecondCallSim, AQueueWithAQos2MessageWaitsWholeForTheReceipt) {
  sender_.publish("once", "1", 1);
  sender_.publish("once", "2", 2);
  sender_.publish("once", "3", 1);
  write_first_call();
  EXPECT_EQ(exact_.payloads(), "");
  EXPECT_EQ(sender_.take(), "");
  write_backlog();
  EXPECT_EQ(exact_.payloads(), "1 2 3");
}

TEST_F(SecondCallSim, Qos2ArrivesOnceAfterACrashBetweenTheCalls) {
  const uint16_t id = sender_.publish("once", "x", 2);
  write_first_call();
  crash();
  n_.connect(1, "sender", persistent_)
      .send_publish({.topic = "once", .payload = "x", .packet_id = id, .qos = 2, .dup = true});
  n_.advance(1000);
  EXPECT_EQ(exact_.payloads(), "will x");
}

TEST_F(SecondCallSim, AWillArrivesOnceAfterACrashBetweenTheCalls) {
  sender_.lose();
  write_first_call();
  EXPECT_EQ(exact_.payloads(), "");
  crash();
  EXPECT_EQ(exact_.payloads(), "will");
}

TEST_F(SecondCallSim, AWillArrivesOnceAfterACrashBehindTheSecondCall) {
  sender_.lose();
  write_first_call();
  EXPECT_EQ(exact_.payloads(), "");
  n_.kill(0);
  holds_requests() = false;
  n_.advance(1000);
  EXPECT_EQ(exact_.payloads(), "will");
  n_.advance(20'000);
  EXPECT_EQ(exact_.payloads(), "");
}

}  // namespace
}  // namespace dunlin::sim
