#include "runtime/first_answer.hpp"

#include <gtest/gtest.h>

#include <future>
#include <vector>

namespace dunlin {
namespace {

using namespace std::chrono_literals;

TEST(FirstAnswer, TheCallbackIsDestroyedWhenItHasRun) {
  caf::actor_system_config config;
  caf::actor_system system(config);
  const auto answers = std::make_shared<std::vector<int>>();
  const auto answer = first_answer<int>(
      system, 1s, [answers](int a) { answers->push_back(a); }, 0);
  answer(1);
  answer(2);
  EXPECT_EQ(*answers, std::vector{1});
  EXPECT_EQ(answers.use_count(), 1);
}

TEST(FirstAnswer, WithoutAnAnswerTheTimeoutAnswers) {
  std::promise<int> answered;
  caf::actor_system_config config;
  caf::actor_system system(config);
  first_answer<int>(
      system, 1ms, [&answered](int a) { answered.set_value(a); }, 7);
  EXPECT_EQ(answered.get_future().get(), 7);
}

}  // namespace
}  // namespace dunlin
