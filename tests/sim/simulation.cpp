#include "tests/sim/simulation.hpp"

#include <algorithm>
#include <iostream>
#include <memory>
#include <vector>

#include "base/log.hpp"
#include "base/log_writer.hpp"
#include "tests/sim/database.hpp"
#include "tests/sim/devices.hpp"
#include "tests/sim/faults.hpp"

namespace dunlin::sim {
namespace {

using history::mode;

std::vector<faults::kind> kinds_of(scenario s, uint64_t seed) {
  using enum faults::kind;
  if (s.mode == mode::postgresql)
    return {kill,    kill,    kill_all, pause, pause,  partition, stop,
            isolate, isolate, flaky,    flaky, outage, fence};
  if (s.faults == schedule::single_node) return {kill, slow_disk, slow_disk};
  // Most exemptions need a crash or a network fault, so two thirds of the runs have only one type.
  if (seed % 3 == 0) return {kill, kill, kill, kill, kill_all, reset};
  if (seed % 3 == 1) return {pause, pause, partition, partition, cut, reset, reset};
  return {kill, kill, kill_all, pause, pause, partition, partition, cut, reset};
}

std::vector<size_t> reactors_of(scenario s, uint64_t seed) {
  const std::vector<size_t> shared[] = {{1, 1, 1}, {1, 2, 1}, {2, 1}, {1, 1, 1}, {1}};
  const std::vector<size_t> local[] = {{1, 1, 1}, {1, 3, 2}, {2, 1}, {1, 2, 1, 1}};
  if (s.faults == schedule::single_node) return {2};
  return s.mode == mode::postgresql ? shared[seed % std::size(shared)]
                                    : local[seed % std::size(local)];
}

proto::Limits limits_of(scenario s) {
  proto::Limits limits;
  // A message then needs several turns to reach its subscribers, and a crash can interrupt that.
  if (s.faults == schedule::single_node) limits.set_receivers_at_once_max(1);
  return limits;
}

std::optional<proto::Store> store_of(mode m) {
  if (m == mode::memory) return std::nullopt;
  proto::Store s;
  if (m == mode::postgresql) s.set_sessions(proto::Store::POSTGRESQL);
  return s;
}

class simulation {
 public:
  simulation(scenario s, uint64_t seed)
      : schedule_(s.faults),
        random_(seed),
        nodes_(random_, reactors_of(s, seed), limits_of(s), store_of(s.mode)),
        devices_(nodes_, random_, log_),
        faults_(nodes_, random_, log_, kinds_of(s, seed)) {}

  history::events run() {
    // The first subscriptions precede all faults, so that no limitation applies to them.
    while (!nodes_.has_database() && !devices_.are_quiet() && nodes_.now_ms() < began_ms_ + 10'000)
      step(step_ms);
    const uint64_t busy_ms = schedule_ == schedule::one_at_a_time ? 40'000 : 20'000;
    for (uint64_t ms = 0; ms < busy_ms; ms += step_ms) {
      if (fault_is_due()) faults_.inject();
      if (random_.one_in(2)) devices_.act();
      step(step_ms);
      while (faults_.are_steady()) {
        if (random_.one_in(30)) devices_.act();
        step(2 * step_ms);
      }
    }
    settle();
    devices_.probe_retained();
    log_.add({.what = history::action::end});
    if (nodes_.has_database()) std::cerr << nodes_.db().tables().check_accounts();
    for (size_t i = 0; i < nodes_.size() && !nodes_.has_database(); ++i)
      std::cerr << nodes_[i].check_identity();
    log::configure(log::level::off, log::format::text);
    log::flush();
    return std::move(log_.events);
  }

 private:
  static constexpr uint64_t step_ms = 20;
  // An expulsion, the grace of a will and its delay take 13 s.
  static constexpr uint64_t recovery_ms = 15'000, recovery_max_ms = 90'000;

  bool fault_is_due() {
    if (schedule_ == schedule::one_at_a_time)
      return faults_.are_over() && nodes_.now_ms() > faults_.calm_since_ms() + 11'000 &&
             random_.one_in(50);
    return schedule_ != schedule::no_faults &&
           random_.one_in(schedule_ == schedule::single_node ? 25 : 150);
  }

  void step(uint64_t ms) {
    // A node that starts turns the log off. One that loses its database is expected to log errors.
    if (!nodes_.has_database()) log::configure(log::level::error, log::format::text);
    if (nodes_.has_database() && random_.seed() % 2 == 0) split_appends();
    nodes_.set_step(ms);
    nodes_.advance(ms);
    faults_.work();
    devices_.work();
    if (schedule_ == schedule::single_node && nodes_.runs(0)) nodes_.run_some_turns(0);
  }

  // As with large appends, one of whose rows another node has locked.
  void split_appends() {
    for (size_t i = 0; i < nodes_.size(); ++i)
      if (nodes_.runs(i)) nodes_[i].split_all_appends();
    nodes_.db().tables().locked = {postgresql::key_of("s" + std::to_string(random_.below(5)))};
  }

  // Until the faults are long over, and nothing has happened for a while.
  void settle() {
    const uint64_t begin_ms = nodes_.now_ms();
    const auto calm_ms = [&] {
      return faults_.are_over() ? nodes_.now_ms() - std::max(begin_ms, faults_.calm_since_ms()) : 0;
    };
    uint64_t will_pending_ms = 0;
    const auto is_quiet = [&] {
      return devices_.are_quiet() &&
             nodes_.now_ms() > std::max(log_.events.back().ms, will_pending_ms) + 3000;
    };
    while (calm_ms() < recovery_max_ms && (calm_ms() < recovery_ms || !is_quiet())) {
      if (calm_ms() > recovery_ms / 2) devices_.wind_down();
      // A step is also the network's latency, which must stay well below the cluster's timeouts.
      step(nodes_.has_database() ? 100 : is_quiet() ? 2 * step_ms : step_ms);
      if (nodes_.has_database() && nodes_.db().tables().has_pending_wills())
        will_pending_ms = nodes_.now_ms();
    }
    if (!(nodes_.has_database() ? devices_.are_quiet() : devices_.have_connections()))
      std::cerr << "a device still waits for its node\n";
    nodes_.set_step(step_ms);
  }

  const schedule schedule_;
  fakes::seeded_random random_;
  nodes nodes_;
  const uint64_t began_ms_ = nodes_.now_ms();
  recorder log_{nodes_};
  devices devices_;
  faults faults_;
};

}  // namespace

// On the heap, whose addresses are the same in each run (replay.hpp).
history::events simulate(scenario s, uint64_t seed) {
  return std::make_unique<simulation>(s, seed)->run();
}

}  // namespace dunlin::sim
