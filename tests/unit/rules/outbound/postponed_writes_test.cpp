#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "rules/outbound/core.hpp"
#include "tests/fakes/random.hpp"
#include "tests/unit/rules/outbound/outbound_world.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;
using std::chrono::microseconds;
using time_point = std::chrono::steady_clock::time_point;

// A rule with a shared spool, a database and a backend that each take their time.
struct timed_rule {
  timed_rule(microseconds commit_time, microseconds backend_time, uint32_t linger_ms = 5,
             bool may_postpone = true)
      : commit(commit_time),
        backend(backend_time),
        postpones(may_postpone),
        core(options_of(linger_ms), {.source = "s", .is_shared = true, .batch_interval_ms = 20}) {}

  static outbound_options options_of(uint32_t linger_ms) {
    outbound_options o;
    o.rule.set_linger_ms(linger_ms);
    o.limits.messages_max = 1000;
    o.limits.mixed_properties = true;
    return o;
  }
  instant now() const { return {at, at.time_since_epoch() / 1ms}; }

  void store(int client) {
    stored_at.push_back(at);
    const uint64_t ticket = stored_at.size() - 1;
    core.store(ticket, record_of(std::to_string(client), std::to_string(ticket)), 1, now(),
               !postpones);
  }
  void run(microseconds time) {
    for (const time_point end = at + time;;) {
      for (auto all = core.take_effects(); !all.empty(); all = core.take_effects())
        for (auto& e : all) std::visit([this](auto& x) { on(x); }, e);
      const time_point next = events.empty() ? time_point::max() : events.begin()->first;
      at = std::max(at, std::min({next, core.due(), end}));
      if (at == end) return;
      at == next ? events.extract(events.begin()).mapped()() : core.wake(now());
    }
  }
  // Many devices, at random times.
  void fleet(double per_second, int reports) {
    std::exponential_distribution<> gap_s(per_second);
    for (int i = 0; i < reports; ++i) {
      store(i);
      run(microseconds(static_cast<int64_t>(gap_s(random) * 1e6)));
    }
  }
  // The number of PUBACKs that one program gets in half a second, on so many connections in turn.
  size_t with_window(int window, int clients = 1) {
    on_answer = [this, clients] { store(static_cast<int>(stored_at.size()) % clients); };
    for (int i = 0; i < window; ++i) store(0);
    run(500ms);
    return waits.size();
  }
  microseconds median_wait() {
    std::ranges::sort(waits);
    return waits.at(waits.size() / 2);
  }

  // Calls follow each other, as in a lane.
  void write(const std::function<void()>& then) {
    ++commits;
    database_free_at = std::max(database_free_at, at) + commit;
    events.emplace(database_free_at, [this, entries = std::exchange(held, {}), then] {
      for (const spool_entry& e : entries) {
        note_committed(e);
        core.entry_committed(e.sequence, absl::OkStatus(), now());
      }
      then();
    });
  }
  void note_committed(const spool_entry& e) {
    for (uint32_t i = 0; i < e.count; ++i) safe.insert(e.first_message + i);
  }
  void on(effect::write_entry& e) {
    if (e.is_postponed) {
      held.push_back(e.entry);
      return core.entry_written(absl::OkStatus(), now());
    }
    write([this, entry = e.entry] {
      note_committed(entry);
      core.entry_written(absl::OkStatus(), now());
    });
  }
  void on(effect::write_held&) {
    if (!held.empty()) write([] {});
  }
  void on(effect::remove_entries& e) {
    std::erase_if(held, [&](const spool_entry& i) { return i.sequence < e.before; });
  }
  void on(effect::send_batch& e) {
    ++requests;
    events.emplace(at + backend, [this, e, result = response] {
      if (result == outcome::ok)
        for (const queue_message& m : e.batch) safe.insert(std::stoull(m.body));
      core.batch_sent(e.id, {result, 0, ""}, now());
    });
  }
  void on(effect::answer& e) {
    EXPECT_EQ(e.result, ec::none);
    for (const uint64_t ticket : e.tickets) {
      EXPECT_TRUE(safe.contains(ticket)) << ticket;
      waits.push_back(std::chrono::duration_cast<microseconds>(at - stored_at[ticket]));
      on_answer();
    }
  }
  void on(auto&) { FAIL() << "an unexpected effect"; }

  microseconds commit, backend;
  bool postpones;
  outcome response = outcome::ok;
  outbound_core core;
  time_point at = time_point{} + 1h, database_free_at;
  std::mt19937_64 random{fakes::seeded_random::pick()};
  std::multimap<time_point, std::function<void()>> events;
  std::function<void()> on_answer = [] {};
  std::vector<spool_entry> held;
  std::vector<time_point> stored_at;  // by ticket, which is also the number of the message
  std::set<uint64_t> safe;            // committed or confirmed
  std::vector<microseconds> waits;    // for the answers
  int commits = 0, requests = 0;
};

TEST(PostponedWrites, AFleetWithAPromptBackendNeedsNoCommits) {
  for (const double rate : {133.0, 2000.0}) {
    timed_rule r(3ms, 1ms);
    r.fleet(rate, 100);
    const int at_first = r.commits;
    r.fleet(rate, 2000);
    EXPECT_EQ(r.commits, at_first) << rate;
    EXPECT_LE(r.median_wait(), 4ms) << rate;
  }
}

TEST(PostponedWrites, ALoneReportDoesNotLinger) {
  timed_rule r(3ms, 1ms);
  r.fleet(5, 500);
  EXPECT_EQ(r.median_wait(), 1ms);
  EXPECT_LT(r.commits, 50);
}

TEST(PostponedWrites, RequestsKeepTheDistanceOfTheLinger) {
  timed_rule r(3ms, 1ms);
  const time_point began = r.at;
  r.fleet(2000, 2000);
  EXPECT_LE(r.requests, (r.at - began) / 5ms + 1);
}

TEST(PostponedWrites, APublisherWithAWindowKeepsItsRate) {
  for (const microseconds commit : {2ms, 4ms, 8ms})
    for (const microseconds backend : {1ms, 5ms, 50ms})
      for (const uint32_t linger_ms : {0u, 5u, 1000u})
        for (const int window : {1, 10}) {
          timed_rule r(commit, backend, linger_ms), writing(commit, backend, linger_ms, false);
          EXPECT_GE(r.with_window(window) * 100, writing.with_window(window) * 95)
              << commit << ' ' << backend << ' ' << linger_ms << ' ' << window;
        }
}

TEST(PostponedWrites, ClientsThatAwaitEachOtherKeepTheirRate) {
  timed_rule r(2ms, 4ms), writing(2ms, 4ms, 5, false);
  for (timed_rule* one : {&r, &writing}) one->with_window(1, 20);
  EXPECT_GE(r.waits.size() * 100, writing.waits.size() * 95);
}

TEST(PostponedWrites, ASlowOrAbsentBackendCostsNoMoreCommitsOrTime) {
  for (const outcome response : {outcome::ok, outcome::retry})
    for (const double rate : {17.0, 133.0}) {
      timed_rule r(3ms, 1ms), writing(3ms, 1ms, 5, false);
      for (timed_rule* one : {&r, &writing}) {
        one->fleet(rate, 100);
        one->run(1s);
        one->response = response;
        one->backend = response == outcome::ok ? 50ms : 1ms;
        one->commits = 0;
        one->waits.clear();
        one->fleet(rate, 1000);
        one->run(30ms);
      }
      EXPECT_EQ(r.waits.size(), 1000u);
      EXPECT_LE(r.commits, writing.commits + 3);
      EXPECT_LE(r.median_wait(), writing.median_wait() + 1ms);
      EXPECT_LE(r.waits.back(), 30ms);
    }
}

TEST(PostponedWrites, AStopAwaitsTheCommitOfWhatIsNotSent) {
  timed_rule r(3ms, 1ms);
  r.fleet(2000, 500);
  r.run(10ms);
  r.store(1);
  r.run(2ms);
  r.store(2);
  r.run(1ms);
  ASSERT_EQ(r.held.size(), 1u);
  r.core.stop(r.now());
  EXPECT_FALSE(r.core.idle());
  r.run(4ms);
  EXPECT_TRUE(r.core.idle());
  EXPECT_EQ(r.waits.size(), r.stored_at.size());
}

}  // namespace
}  // namespace dunlin::rules
