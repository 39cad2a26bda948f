// A node whose sessions are on a disk that outlives it.
//
//   begin();  client& c = ready("c", persistent());  ...  crash();  // a new node on the same disk
#pragma once

#include "broker/modes/disk/session/stored_wills.hpp"
#include "tests/fakes/fake_store.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {

class StoredSim : public SimTest {
 protected:
  void TearDown() override {
    SimTest::TearDown();
    wills_.reset();
    world_.reset();  // before its disk
  }
  world& begin(const proto::Limits& limits = {}, size_t reactors = 1) {
    limits_ = limits;
    reactors_ = reactors;
    return begin_again(0);
  }
  // The process ends at once. What was not answered by the store is gone.
  world& crash(uint64_t away_ms = 0) {
    store_->hold();
    world_->run();  // the wills of a node that has just started
    return begin_again(away_ms);
  }
  fakes::fake_store& store() { return *store_; }
  // Whether the text stands anywhere on the disk.
  bool disk_has(const std::string& text) const {
    for (const auto& [key, value] : disk_)
      if (value.find(text) != std::string::npos || key.second.find(text) != std::string::npos)
        return true;
    return false;
  }

  store::start_options next_start_{.keeps_exchanges = true};

 private:
  world& begin_again(uint64_t away_ms) {
    // The clock of each node begins at the same moment, while the time of day goes on.
    constexpr int64_t begin_ms = 1'000'000;
    if (world_) clock_ms_ += static_cast<int64_t>(world_->now_ms() + away_ms) - begin_ms;
    wills_.reset();
    world_.reset();
    auto next = std::make_unique<fakes::fake_store>(disk_, clock_ms_, next_start_);
    store_ = next.get();
    world_ = std::make_unique<world>(limits_, reactors_, false, std::move(next));
    wills_ = std::make_unique<stored_wills>(world_->dir());
    wills_->begin();
    return *world_;
  }

  proto::Limits limits_;
  size_t reactors_ = 1;
  int64_t clock_ms_ = 0;
  fakes::fake_store::disk disk_;
  fakes::fake_store* store_ = nullptr;
  std::unique_ptr<stored_wills> wills_;
};

}  // namespace dunlin::sim
