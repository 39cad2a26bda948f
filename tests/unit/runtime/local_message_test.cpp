#include "runtime/local_message.hpp"

#include <gtest/gtest.h>

#include <caf/all.hpp>

#include <memory>

#include "runtime/carried.hpp"

namespace dunlin {
struct first_message {
  std::shared_ptr<int> number;
};
struct second_message {};
}  // namespace dunlin

DUNLIN_LOCAL_MESSAGE(dunlin::first_message)
DUNLIN_LOCAL_MESSAGE(dunlin::second_message)

namespace dunlin {
namespace {

TEST(LocalMessage, ReachesTheHandlerOfItsTypeAlsoOutsideItsEnvelope) {
  const auto number = std::make_shared<int>(0);
  caf::behavior handlers{[](second_message) { ADD_FAILURE(); },
                         [](first_message& m) { ++*m.number; }};
  auto envelope =
      caf::make_mailbox_element(nullptr, caf::make_message_id(), {}, first_message{number});
  EXPECT_EQ(carried<second_message>(*envelope), nullptr);
  EXPECT_EQ(carried<first_message>(*envelope)->number, number);
  handlers(envelope->content());

  caf::message taken = envelope->move_content_to_message(), shared = taken;
  envelope.reset();
  handlers(taken);
  EXPECT_EQ(*number, 2);
  taken = shared = caf::message();
  EXPECT_EQ(number.use_count(), 1);
}

}  // namespace
}  // namespace dunlin
