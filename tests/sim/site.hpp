// Impatient clients around one backend, on one disk node or in a PostgreSQL cluster.
#pragma once

#include <gtest/gtest.h>

#include <cstdio>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/database.hpp"
#include "tests/sim/impatient_client.hpp"
#include "tests/sim/replay.hpp"

namespace dunlin::sim {

using crowd = std::vector<impatient_client*>;
inline constexpr uint64_t queue_max = 12'000, backend_per_s = 1200, for_ever = 3'600'000;

inline uint64_t sum_of(const crowd& all, uint64_t impatient_client::*figure) {
  uint64_t sum = 0;
  for (const impatient_client* c : all) sum += c->*figure;
  return sum;
}
inline uint64_t acknowledged(const crowd& all) {
  return sum_of(all, &impatient_client::acknowledged);
}
inline uint64_t longest_wait_ms(const crowd& all) {
  return std::ranges::max(all, {}, &impatient_client::longest_wait_ms)->longest_wait_ms;
}

// A backend on up/#, and a bystander that talks to itself on another topic.
class site {
 public:
  enum class queues : uint8_t { small, without_cap };

  site(bool has_database, uint64_t seed, const proto::Limits& limits = {},
       const impatient_client::habits& of_backend = {.filter = "up/#",
                                                     .takes_per_s = backend_per_s},
       queues size = queues::small)
      : random(seed),
        cluster(random, has_database ? std::vector<size_t>{2, 1, 1} : std::vector<size_t>{3},
                size == queues::small ? with_small_queues(limits) : limits,
                store_of(has_database)) {
    backend = add("backend", 1, of_backend)[0];
    backend->on_message = [this](const received& r) { note(r); };
    add("mourner", 1, {.filter = "wills"})[0]->on_message = [this](const received& r) {
      EXPECT_TRUE(wills_.insert(r.payload).second) << "a second will of " << r.payload;
    };
    bystander_ = add("bystander", 1, {.topic = "aside", .filter = "aside"})[0];
    run(2000);
    bystander_->longest_wait_ms = 0;
  }

  crowd add(const std::string& name, size_t count, const impatient_client::habits& h) {
    crowd added;
    for (size_t i = 0; i < count; ++i)
      added.push_back(
          &all_.emplace_back(cluster, all_.size() % cluster.size(), name + std::to_string(i), h));
    if (h.topic.starts_with("up/")) senders_.insert(senders_.end(), added.begin(), added.end());
    return added;
  }
  // The backend returns to a queue of this length.
  void make_backlog(uint64_t count) { make_backlog(count, {backend}); }
  void make_backlog(uint64_t count, const crowd& receivers) {
    for (impatient_client* c : receivers) c->leave(for_ever);
    impatient_client& filler = *add("filler", 1, {.topic = "up/old", .window = 1000})[0];
    run(1000);
    filler.produce(count);
    run(20'000, [&] { return filler.is_done(); });
    for (impatient_client* c : receivers) c->leave(0);
    run(5000, [&] { return std::ranges::all_of(receivers, &impatient_client::is_up); });
  }
  void slow_rows(int64_t ms) {
    for (size_t i = 0; cluster.has_database() && i < cluster.size(); ++i)
      cluster.db().of(i).fault.row_ms = ms;
  }
  // A sensor publishes ten messages a second, a reporter one, and an uploader as many as it can.
  bool run(
      uint64_t ms, const std::function<bool()>& until = [] { return false; }) {
    for (uint64_t passed = 0; passed < ms; passed += 10) {
      if (cluster.now_ms() % 100 == 0) {
        for (impatient_client* c : sensors) c->produce(1);
        if (bystander_->is_done()) bystander_->produce(1);
      }
      if (cluster.now_ms() % 1000 == 0)
        for (impatient_client* c : reporters) c->produce(1);
      for (impatient_client* c : uploaders) c->produced = c->acknowledged + 1000;
      for (impatient_client& c : all_) c.step();
      if (sync_ms > 0) cluster.hang_disk(0, cluster.now_ms() % sync_ms != 0);
      cluster.advance(10);
      if (until()) return true;
    }
    return false;
  }
  int64_t backlog() const { return static_cast<int64_t>(acknowledged(senders_) - received_once); }

  // The load ends.
  void expect_recovery() {
    sensors.clear();
    reporters.clear();
    uploaders.clear();
    slow_rows(0);
    EXPECT_TRUE(run(
        30'000,
        [this] { return backlog() == 0 && std::ranges::all_of(all_, &impatient_client::is_done); }))
        << "no recovery; the backend lacks " << backlog() << " acknowledged messages";
    EXPECT_EQ(gaps_, 0u) << "messages were lost or reordered";
    EXPECT_LT(bystander_->longest_wait_ms, 1000u);
    EXPECT_EQ(bystander_->lost_connections, 0u);
    for (const impatient_client& c : all_)
      EXPECT_FALSE(c.is_up() && wills_.contains(c.will())) << "the will of live " << c.will();
  }

  fakes::seeded_random random;
  nodes cluster;
  impatient_client* backend = nullptr;
  crowd sensors, reporters, uploaders;
  uint64_t sync_ms = 0;  // the disk of a single node takes at least so long
  uint64_t received_once = 0, duplicates = 0;

 private:
  static proto::Limits with_small_queues(proto::Limits l) {
    l.set_queue_messages_max(queue_max);
    l.set_inflight_max(200);
    return l;
  }
  static proto::Store store_of(bool has_database) {
    proto::Store s;
    s.set_sessions(has_database ? proto::Store::POSTGRESQL : proto::Store::DISK);
    return s;
  }
  void note(const received& r) {
    const size_t space = r.payload.find(' ');
    const uint64_t number = std::stoull(r.payload.substr(space));
    uint64_t& next = next_[r.payload.substr(0, space)];
    if (number > next) ++gaps_;
    ++(number < next ? duplicates : received_once);
    next = std::max(next, number + 1);
  }

  std::deque<impatient_client> all_;
  crowd senders_;
  impatient_client* bystander_ = nullptr;
  std::map<std::string, uint64_t> next_;
  std::set<std::string> wills_;
  uint64_t gaps_ = 0;
};

// The process of the run prints its own failures.
inline void run_repeatably(const std::function<void()>& test) {
  const run_result r = run_isolated(1, [&test]() -> std::string {
    test();
    std::fflush(stdout);
    return testing::Test::HasFailure() ? "failed" : "passed";
  });
  EXPECT_EQ(r.value, "passed") << (r.value.empty() ? r.errors : "");
}

}  // namespace dunlin::sim
