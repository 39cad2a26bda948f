// The look-up runs on its own thread, so these tests wait for it; the reactor has no thread.
#include "cluster/resolver.hpp"

#include <gtest/gtest.h>

#include <caf/all.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <thread>

#include "tests/fakes/log_lines.hpp"
namespace dunlin::cluster {
namespace {

class Resolver : public testing::Test {
 protected:
  resolver::found remember() {
    return [this](const addresses& all) { answers_.push_back(all); };
  }
  void wait_for_answers(size_t n) {
    for (int i = 0; i < 10'000 && answers_.size() < n; ++i) {
      r_->run_until_idle();
      if (answers_.size() < n) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    r_->run_until_idle();
    ASSERT_EQ(answers_.size(), n);
  }

  caf::actor_system_config config_;
  caf::actor_system system_{config_};
  // On the heap: the stack that the address sanitizer makes of its own is not aligned for it.
  std::unique_ptr<net::reactor> r_ =
      std::make_unique<net::reactor>(system_, 0, [] { return uint64_t{1}; });
  std::vector<addresses> answers_;
};

TEST_F(Resolver, FindsTheAddressesOfAName) {
  resolver names(*r_);
  names.resolve("localhost:7946", remember());
  EXPECT_TRUE(answers_.empty());
  wait_for_answers(1);
  const addresses& all = answers_[0];
  EXPECT_NE(std::find(all.begin(), all.end(), "127.0.0.1:7946"), all.end());
}

TEST_F(Resolver, TellsOnceWhyANameHasNoAddress) {
  resolver names(*r_);
  fakes::log_lines lines;
  for (size_t i = 1; i <= 3; ++i) {
    names.resolve("nobody.invalid:7946", remember());
    wait_for_answers(i);
    EXPECT_TRUE(answers_.back().empty());
  }
  const std::string logged = lines.end();
  EXPECT_NE(logged.find("seed_not_found seed=nobody.invalid:7946 why="), std::string::npos)
      << logged;
  EXPECT_EQ(logged.find("seed_not_found"), logged.rfind("seed_not_found")) << logged;
}

TEST_F(Resolver, TellsAgainWhenTheNameWasFoundMeanwhile) {
  int asked = 0;
  resolver names(*r_, [&asked](const std::string&) -> absl::StatusOr<addresses> {
    if (++asked == 2) return addresses{"10.0.0.2:7946", "10.0.0.3:7946"};
    return absl::NotFoundError("unknown");
  });
  fakes::log_lines lines;
  for (size_t i = 1; i <= 3; ++i) {
    names.resolve("nodes:7946", remember());
    wait_for_answers(i);
  }
  const std::string logged = lines.end();
  EXPECT_EQ(answers_[1], (addresses{"10.0.0.2:7946", "10.0.0.3:7946"}));
  EXPECT_NE(logged.find("seed_not_found"), logged.rfind("seed_not_found")) << logged;
}

// A name server that does not answer until the test says so.
class SilentNameServer : public Resolver {
 protected:
  ~SilentNameServer() override { answer(); }
  void answer() {
    if (!answered_) silence_.set_value();
    answered_ = true;
  }
  std::function<absl::StatusOr<addresses>(const std::string&)> look_up() {
    return [this, end = silence_.get_future().share()](const std::string& seed) {
      ++asked_;
      end.wait();
      return absl::StatusOr<addresses>(addresses{seed});
    };
  }
  std::atomic<int> asked_{0};
  std::promise<void> silence_;
  bool answered_ = false;
};

TEST_F(SilentNameServer, DoesNotDelayNumericAddresses) {
  resolver names(*r_, look_up());
  names.resolve("slow:7946", remember());
  names.resolve("10.0.0.2:7946", remember());
  names.resolve("[::1]:7946", remember());
  EXPECT_TRUE(answers_.empty());
  r_->run_until_idle();
  EXPECT_EQ(answers_, (std::vector<addresses>{{"10.0.0.2:7946"}, {"[::1]:7946"}}));
}

TEST_F(SilentNameServer, IsAskedOnceForEverybodyWhoWaitsForAName) {
  resolver names(*r_, look_up());
  for (int i = 0; i < 3; ++i) names.resolve("a:7946", remember());
  names.resolve("b:7946", remember());
  answer();
  wait_for_answers(4);
  EXPECT_EQ(answers_, (std::vector<addresses>{{"a:7946"}, {"a:7946"}, {"a:7946"}, {"b:7946"}}));
  EXPECT_EQ(asked_, 2);
  names.resolve("a:7946", remember());
  wait_for_answers(5);
}

TEST_F(SilentNameServer, DoesNotHoldUpTheEnd) {
  auto names = std::make_unique<resolver>(*r_, look_up());
  names->resolve("slow:7946", remember());
  names->resolve("10.0.0.2:7946", remember());
  names.reset();
  answer();
  r_->run_until_idle();
  EXPECT_TRUE(answers_.empty());
}

}  // namespace
}  // namespace dunlin::cluster
