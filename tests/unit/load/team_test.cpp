#include "load/team.hpp"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <thread>

#include "load/merge.hpp"

namespace dunlin::load {
namespace {

outcome measured(uint64_t messages, uint64_t latency_ns) {
  outcome r;
  r.clients = r.connected = 10;
  r.connect_seconds = double(messages);
  r.drained = drain_end::complete;
  r.traffic.emplace();
  r.traffic->from.at = 5'000'000'000;
  r.traffic->from.sent = 100;
  r.traffic->to.at = 7'000'000'000;
  r.traffic->to.sent = 100 + messages;
  r.checked.sent = r.checked.acknowledged = r.checked.expected = messages;
  r.latency.delivery.add(latency_ns, messages);
  return r;
}

TEST(Merge, AddsWhatWasCounted) {
  outcome all = measured(30, 1'000'000);
  outcome other = measured(10, 9'000'001);
  other.checked.missing = 2;
  other.latency.connect.add(7, 10);
  other.checked.first_error = "closed by the broker";
  ASSERT_TRUE(add(write(other), all));
  EXPECT_EQ(all.clients, 20u);
  EXPECT_EQ(all.checked.sent, 40u);
  EXPECT_EQ(all.checked.missing, 2u);
  EXPECT_EQ(all.connect_seconds, 30);
  EXPECT_EQ(all.traffic->to.sent - all.traffic->from.sent, 40u);
  EXPECT_EQ(all.traffic->seconds(), 2);
  EXPECT_EQ(all.latency.connect.count(), 10u);
  EXPECT_EQ(all.latency.delivery.count(), 40u);
  EXPECT_EQ(all.latency.delivery.max(), 9'000'001u);
  EXPECT_EQ(all.checked.first_error, "closed by the broker");
}

TEST(Merge, KeepsTheWorstEnd) {
  outcome all = measured(1, 1), other = measured(1, 1);
  other.drained = drain_end::cut_off;
  ASSERT_TRUE(add(write(other), all));
  EXPECT_EQ(all.drained, drain_end::cut_off);
}

TEST(Merge, RefusesHalfAResult) {
  outcome all = measured(1, 1);
  const std::string text = write(all);
  EXPECT_FALSE(add(text.substr(0, text.size() / 2), all));
  EXPECT_FALSE(add("", all));
}

std::string free_address() {
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof at;
  ::bind(fd, reinterpret_cast<sockaddr*>(&at), size);
  ::getsockname(fd, reinterpret_cast<sockaddr*>(&at), &size);
  ::close(fd);
  return "127.0.0.1:" + std::to_string(ntohs(at.sin_port));
}

options worker(uint32_t number, uint32_t workers, const std::string& first) {
  options o;
  o.workers = workers;
  o.worker = number;
  o.first_worker = first;
  o.setup_max = 10;
  return o;
}

TEST(Team, GivesWorkerZeroAllResults) {
  const std::string first = free_address();
  outcome results[3];
  std::vector<std::thread> threads;
  for (uint32_t i = 0; i < 3; ++i)
    threads.emplace_back([i, &first, &r = results[i]] {
      const options o = worker(i, 3, first);
      team t(o);
      EXPECT_EQ(t.gather(), "");
      r = measured(100, 1'000);
      t.merge(r);
    });
  for (auto& t : threads) t.join();
  EXPECT_EQ(results[0].error, "");
  EXPECT_EQ(results[0].checked.sent, 300u);
  EXPECT_EQ(results[1].checked.sent, 100u);
}

TEST(Team, RefusesFleetsWithDifferentLoads) {
  const std::function<void(options&)> changes[] = {
      [](options& o) { ++o.payload_bytes; }, [](options& o) { o.version = mqtt::version::v5; },
      [](options& o) { ++o.fleet.offline; }, [](options& o) { o.persistent = true; },
      [](options& o) { ++o.subscribe_qos; }};
  for (const auto& change : changes) {
    options ours = worker(0, 2, free_address()), theirs = worker(1, 2, ours.first_worker);
    ours.what = theirs.what = scenario::fleet;
    change(theirs);
    std::thread other([&] { team(theirs).gather(); });
    EXPECT_NE(team(ours).gather().find("options differ"), std::string::npos);
    other.join();
  }
}

TEST(Team, SaysWhoIsMissing) {
  options o = worker(0, 2, free_address());
  o.setup_max = 0.1;
  EXPECT_NE(team(o).gather().find("1 of 2 workers"), std::string::npos);
}

}  // namespace
}  // namespace dunlin::load
