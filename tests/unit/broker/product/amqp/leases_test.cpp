#include "broker/product/amqp/leases.hpp"

#include <gtest/gtest.h>

#include "tests/fakes/fake_queue.hpp"

namespace dunlin::amqp {
namespace {

// Like RocketMQ, it replaces the receipt with each change of the invisible time.
struct renewing_queue : rules::fake_queue {
  void nack(const std::string&, const std::string&, rules::queue_message message,
            std::chrono::milliseconds delay,
            std::function<void(rules::queue_result)> done) override {
    rules::queue_result r;
    if (fails)
      r.what = rules::outcome::retry;
    else
      r.receipt = message.receipt + "+";
    nacks.push_back({std::move(message), delay});
    done(r);
  }
  bool fails = false;
};

class AmqpLease : public testing::Test {
 protected:
  AmqpLease() {
    rules::queue_message m;
    m.receipt = "r";
    held_ = std::make_shared<lease>(
        delivered{std::make_shared<const source>(source{queue_, "up"}), std::move(m)}, 0);
  }
  void tick(uint64_t now_ms) {
    held_->renew_if_due(now_ms,
                        [this](std::function<void()> f) { posted_.push_back(std::move(f)); });
  }
  void answer() {
    for (const auto& f : std::exchange(posted_, {})) f();
  }

  const std::shared_ptr<renewing_queue> queue_ = std::make_shared<renewing_queue>();
  std::vector<std::function<void()>> posted_;
  lease_ptr held_;
};

TEST_F(AmqpLease, NeverLetsTheMessageBecomeVisibleEvenIfRenewalsFailTwice) {
  const auto invisible_ms = static_cast<uint64_t>(invisible_time.count());
  uint64_t visible_ms = invisible_ms;
  for (uint64_t now_ms = 0; now_ms < 6 * invisible_ms; now_ms += 500) {
    ASSERT_LT(now_ms, visible_ms);
    const size_t before = queue_->nacks.size();
    queue_->fails = before % 3 != 2;
    tick(now_ms);
    answer();
    if (queue_->nacks.size() > before && !queue_->fails)
      visible_ms = now_ms + static_cast<uint64_t>(queue_->nacks.back().delay.count());
  }
  EXPECT_LE(queue_->nacks.size(), 20u);
  EXPECT_EQ(held_->take().message.receipt, "r++++++");
}

TEST_F(AmqpLease, SettlesWithTheNewReceiptWhenARenewalIsRunning) {
  tick(lease::renew_every_ms);
  held_->end([](delivered d) { accept({std::move(d)}); });
  held_.reset();  // as when its channel closes
  EXPECT_TRUE(queue_->acked.empty());
  EXPECT_EQ(unsettled(), 1u);
  answer();
  ASSERT_EQ(queue_->acked.size(), 1u);
  EXPECT_EQ(queue_->acked[0].receipt, "r+");
  EXPECT_EQ(unsettled(), 0u);
}

TEST_F(AmqpLease, IsNotRenewedWhereThatWouldReturnTheMessage) {
  held_ = std::make_shared<lease>(
      delivered{std::make_shared<const source>(source{queue_, "up", false}), {}}, 0);
  tick(lease::renew_every_ms);
  EXPECT_TRUE(queue_->nacks.empty());
}

}  // namespace
}  // namespace dunlin::amqp
