#include "broker/access/catalog/remembered.hpp"

#include <gtest/gtest.h>

namespace dunlin::catalog {
namespace {

login_decision allowed(uint32_t cache_s) {
  login_decision a;
  a.answer.set_allow(true);
  a.answer.set_cache_s(cache_s);
  return a;
}

TEST(Remembered, AnAnswerIsGoodForItsTime) {
  remembered r;
  r.answered("lamp", allowed(60), 1'000);
  r.answered("eve", login_decision(), 1'000);
  EXPECT_TRUE(r.fresh("lamp", 60'999)->answer.allow());
  EXPECT_FALSE(r.fresh("lamp", 61'000));
  EXPECT_FALSE(r.fresh("eve", 5'999)->answer.allow());
  EXPECT_FALSE(r.fresh("eve", 6'000));
  EXPECT_FALSE(r.fresh("nobody", 1'000));
}

TEST(Remembered, KnownClientsComeInWhileTheServiceIsAway) {
  remembered r;
  r.answered("lamp", allowed(0), 1'000);
  EXPECT_FALSE(r.fresh("lamp", 1'000));
  EXPECT_TRUE(r.known("lamp", 1'000 + remembered::known_ms - 1));
  EXPECT_FALSE(r.known("lamp", 1'000 + remembered::known_ms));
  r.answered("lamp", login_decision(), 2'000);  // it has lost its right
  EXPECT_FALSE(r.known("lamp", 2'000));
}

TEST(Remembered, AServiceThatFailsIsAskedLessOften) {
  remembered r;
  for (uint32_t i = 0; i < remembered::faults_in_row; ++i) {
    EXPECT_TRUE(r.may_ask(0));
    r.failed(0);
  }
  EXPECT_FALSE(r.may_ask(999));
  EXPECT_TRUE(r.may_ask(1'000));
  EXPECT_FALSE(r.may_ask(1'000));  // one client tries for all
  uint64_t now_ms = 1'000;
  for (int i = 0; i < 20; ++i) {
    now_ms += remembered::pause_max_ms;
    EXPECT_TRUE(r.may_ask(now_ms));
    r.failed(now_ms);
  }
  EXPECT_FALSE(r.may_ask(now_ms + remembered::pause_max_ms - 1));
  EXPECT_TRUE(r.may_ask(now_ms + remembered::pause_max_ms));
  r.answered("lamp", allowed(0), now_ms);
  EXPECT_TRUE(r.may_ask(now_ms));
}

TEST(Remembered, RequestsThatFailTogetherCauseTheShortestPause) {
  remembered r;
  for (int i = 0; i < 100; ++i) r.failed(0);
  EXPECT_FALSE(r.may_ask(999));
  EXPECT_TRUE(r.may_ask(1'000));
}

TEST(Remembered, WrongLoginsPushOutNoGoodOnes) {
  remembered r;
  r.answered("lamp", allowed(60), 0);
  for (size_t i = 0; i < remembered::answers_max + 10; ++i)
    r.answered("eve" + std::to_string(i), login_decision(), 0);
  EXPECT_TRUE(r.fresh("lamp", 1));
}

}  // namespace
}  // namespace dunlin::catalog
