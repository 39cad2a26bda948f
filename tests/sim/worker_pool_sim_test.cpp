// A declared group loses no acknowledged message while workers are deployed, scaled, hung and
// killed, and nodes crash. DUNLIN_SEED selects another run.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/fakes/random.hpp"
#include "tests/sim/database.hpp"
#include "tests/sim/nodes.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

constexpr std::string_view pool = "$share/g/jobs/#";
constexpr uint32_t member_max = 8;

class WorkerPool : public ::testing::TestWithParam<proto::Store::Sessions> {
 protected:
  struct worker {
    client* c = nullptr;
    bool is_persistent = false, hangs = false;
    std::vector<received> jobs = {};  // received on this connection, and not done
  };

  static proto::Store store() {
    proto::Store s;
    s.set_sessions(GetParam());
    return s;
  }
  void start(size_t node) {
    if (!n_.runs(node)) n_.start(node);
    n_[node].change_settings([this](settings& s) { s.topics.shared_queues["g"] = keys_; });
    n_[node].apply_group_settings();
  }
  std::optional<size_t> some_node() {
    const size_t node = random_.below(n_.size());
    return n_.serves(node) ? std::optional(node) : std::nullopt;
  }

  void connect(worker& w) {
    const auto node = some_node();
    if (!node) return;
    w.jobs.clear();
    w.c->take();
    w.c->auto_ack = false;
    n_.begin_connect(*node, *w.c, w.is_persistent ? persistent() : connect_options{});
    w.c->subscribe(pool, 1);
  }
  void add_worker() {
    client& c = n_.make_client("worker" + std::to_string(++names_));
    connect(workers_.emplace_back(worker{&c, random_.one_in(3)}));
  }
  void end_worker(size_t index) {
    client& c = *workers_[index].c;
    if (c.open() && random_.one_in(3)) c.unsubscribe(pool);
    if (c.open()) random_.one_in(2) ? c.disconnect() : c.lose();
    workers_.erase(workers_.begin() + static_cast<std::ptrdiff_t>(index));
  }

  void change_something() {
    const size_t what = random_.below(20);
    const size_t index = random_.below(std::max<size_t>(workers_.size(), 1));
    if (what < 7 || workers_.empty()) {
      add_worker();
    } else if (what < 10) {
      end_worker(index);
    } else if (what < 12) {  // a rolling deployment
      add_worker();
      end_worker(0);
    } else if (what < 15) {
      workers_[index].hangs = true;
    } else if (what < 18) {  // it restarts with its ID
      if (workers_[index].c->open()) workers_[index].c->lose();
      workers_[index].hangs = false;
      connect(workers_[index]);
    } else if (what == 18) {
      while (!workers_.empty()) end_worker(0);
    } else if (const auto node = some_node()) {
      n_.run_some_turns(*node);
      note_acknowledgements();
      n_.kill(*node);
      ++crashes_;
      start(*node);
    }
  }

  void publish(size_t count) {
    note_acknowledgements();
    if (!publisher_ || !publisher_->open()) {
      const auto node = some_node();
      if (!node) return;
      unanswered_.clear();
      publisher_ = &n_.make_client("publisher" + std::to_string(++names_));
      n_.begin_connect(*node, *publisher_);
    }
    for (size_t i = count; i > 0 && unanswered_.size() < 100; --i, ++jobs_)
      unanswered_[publisher_->publish("jobs/" + std::to_string(jobs_ % 5), std::to_string(jobs_),
                                      1)] = jobs_;
  }
  void note_acknowledgements() {
    if (!publisher_) return;
    for (const received& r : publisher_->take_packets())
      if (r.type == mqtt::packet_type::puback && !mqtt::is_error(r.code))
        acknowledged_.insert(unanswered_.extract(r.id).mapped());
  }

  void work(worker& w, size_t most) {
    for (received& r : w.c->take_packets())
      if (r.type == mqtt::packet_type::publish) w.jobs.push_back(std::move(r));
    EXPECT_LE(w.jobs.size(), keys_.member_messages_max) << w.c->id();
    for (; most > 0 && !w.jobs.empty() && !w.hangs && w.c->open(); --most) {
      done_.insert(std::stoi(w.jobs.front().payload));
      w.c->ack(mqtt::packet_type::puback, w.jobs.front().id);
      w.jobs.erase(w.jobs.begin());
    }
  }
  size_t missing() const {
    return static_cast<size_t>(
        std::ranges::count_if(acknowledged_, [this](int job) { return !done_.contains(job); }));
  }

  fakes::seeded_random random_;
  ::testing::ScopedTrace trace_{__FILE__, __LINE__, random_.name()};
  nodes n_{random_, std::vector<size_t>(GetParam() == proto::Store::DISK ? 1 : 2, 2), {}, store()};
  shared_queue_settings keys_{{"jobs/#"}, member_max};
  std::vector<worker> workers_;
  client* publisher_ = nullptr;
  std::map<uint16_t, int> unanswered_;  // jobs by packet identifier
  std::set<int> acknowledged_, done_;
  int jobs_ = 0, names_ = 0, crashes_ = 0;
};

TEST_P(WorkerPool, EveryAcknowledgedJobIsDone) {
  for (size_t node = 0; node < n_.size(); ++node) start(node);
  n_.advance(3000);
  for (int step = 0; step < 3000 || (crashes_ < 3 && step < 30'000); ++step) {
    if (random_.one_in(15)) change_something();
    publish(random_.below(8));
    for (worker& w : workers_) work(w, random_.below(3));
    n_.advance(20);
    for (size_t node = 0; node < n_.size(); ++node)
      if (!n_.runs(node)) start(node);
  }
  note_acknowledgements();
  ASSERT_GT(acknowledged_.size(), 1000u);

  while (!workers_.empty()) end_worker(0);
  add_worker();
  for (int step = 0; step < 20'000 && missing() > 0; ++step) {
    if (!workers_[0].c->open()) connect(workers_[0]);
    work(workers_[0], member_max);
    n_.advance(20);
  }
  EXPECT_EQ(missing(), 0u) << "of " << acknowledged_.size();
  n_.run();
  for (size_t node = 0; node < n_.size(); ++node) EXPECT_EQ(n_[node].check_identity(), "");
}

TEST_P(WorkerPool, ASmallQueueSlowsItsPublisherAndDropsNothing) {
  keys_ = {{"jobs/#"}, 200, 1000};
  for (size_t node = 0; node < n_.size(); ++node) start(node);
  n_.advance(3000);
  add_worker();
  n_.advance(1000);
  size_t most_waiting = 0;
  for (int step = 0; step < 5000 && done_.size() < 8000; ++step) {
    if (jobs_ < 8000) publish(100);
    work(workers_[0], 20);
    n_.advance(10);
    most_waiting =
        std::max(most_waiting, acknowledged_.size() - std::min(acknowledged_.size(), done_.size()));
  }
  EXPECT_GE(done_.size(), 8000u);
  EXPECT_GT(most_waiting, 500u) << "the publisher is the faster one";
  for (size_t node = 0; node < n_.size(); ++node)
    EXPECT_EQ(n_[node].dropped(metrics::drop_reason::queue_full), 0u);
}

INSTANTIATE_TEST_SUITE_P(BothDeployments, WorkerPool,
                         ::testing::Values(proto::Store::DISK, proto::Store::POSTGRESQL));

}  // namespace
}  // namespace dunlin::sim
