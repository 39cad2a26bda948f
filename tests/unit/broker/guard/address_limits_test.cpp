#include "broker/guard/address_limits.hpp"

#include <gtest/gtest.h>

#include <string>

#include "base/log.hpp"
#include "broker/guard/failed_logins.hpp"

namespace dunlin::guard {
namespace {

class AddressLimits : public testing::Test {
 protected:
  AddressLimits() { log::configure(log::level::off, log::format::text); }
  // How many of `n` connections at the same time are let in.
  int let_in(const std::string& peer, int n, uint64_t now_ms = 1000) {
    int in = 0;
    for (int i = 0; i < n; ++i)
      if (limits_.connects(peer, rates_, now_ms) == address_verdict::granted) ++in;
    return in;
  }

  address_limits limits_;
  address_rates rates_{.connects_per_s = 100, .failures_per_s = 5};
};

TEST_F(AddressLimits, TenSecondsWorthOfConnectionsMayComeAtOnce) {
  EXPECT_NEAR(let_in("192.0.2.1:1", 5000), 1000, 1);
  EXPECT_EQ(let_in("192.0.2.1:2", 10), 0) << "the port does not matter";
  EXPECT_EQ(let_in("192.0.2.2:1", 10), 10) << "another address does";
  EXPECT_NEAR(let_in("192.0.2.1:1", 5000, 2000), 100, 1) << "a second later";
  EXPECT_GT(limits_.refused(address_verdict::too_many_connects), 8000u);
}

TEST_F(AddressLimits, FailuresKeepAnAddressOutForAWhile) {
  for (int i = 0; i < 51; ++i) limits_.failed("[2001:db8::1]:1", rates_, 1000);
  EXPECT_EQ(let_in("[2001:db8::1]:1", 10), 0);
  EXPECT_EQ(let_in("[2001:db8::2]:1", 10), 0) << "of the same customer";
  EXPECT_EQ(let_in("[2001:db8:0:1::1]:1", 10), 10);
  EXPECT_EQ(let_in("[2001:db8::1]:1", 10, 1300), 10) << "a failure is forgotten in 200 ms";
  EXPECT_EQ(limits_.refused(address_verdict::too_many_failures), 20u);
}

TEST_F(AddressLimits, FailedLoginsAreAnsweredLaterAndLater) {
  failed_logins all;
  const auto fail = [&](const char* peer) { return all.add(peer, rates_.failures(), 1000); };
  for (int i = 0; i < 50; ++i) EXPECT_EQ(fail("192.0.2.1:1"), 0u) << "ten seconds' worth";
  EXPECT_EQ(fail("192.0.2.1:2"), 200u);
  EXPECT_EQ(fail("192.0.2.1:3"), 400u);
  for (int i = 0; i < 1500; ++i) fail("192.0.2.1:4");
  EXPECT_EQ(fail("192.0.2.1:1"), failed_logins::delay_max_ms);
  EXPECT_EQ(fail("192.0.2.2:1"), 0u) << "another address";
  EXPECT_EQ(fail("127.0.0.1:1"), 0u) << "a proxy";
  EXPECT_EQ(let_in("192.0.2.1:5", 10), 10) << "others there may connect";
}

TEST_F(AddressLimits, ThisMachineHasNone) {
  for (const char* peer :
       {"127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "[::ffff:127.0.0.1]:1", "unix:7"})
    EXPECT_EQ(let_in(peer, 5000), 5000) << peer;
  rates_ = {};
  EXPECT_EQ(let_in("192.0.2.1:1", 5000), 5000) << "0 means no limit";
}

TEST_F(AddressLimits, AFloodFromManyAddressesMakesRoomForOthers) {
  EXPECT_NEAR(let_in("192.0.2.1:1", 5000), 1000, 1);
  for (int i = 0; i < 200'000; ++i)
    let_in("10." + std::to_string(i >> 16) + "." + std::to_string(i >> 8 & 255) + "." +
               std::to_string(i & 255) + ":1",
           1, 2000);
  EXPECT_EQ(let_in("198.51.100.1:1", 10, 3000), 10);
}

}  // namespace
}  // namespace dunlin::guard
