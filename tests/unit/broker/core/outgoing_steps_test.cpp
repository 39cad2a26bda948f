#include "broker/mqtt/properties.hpp"
#include "tests/unit/broker/core/outgoing_fixture.hpp"

namespace dunlin::core {
namespace {

class OutgoingSteps : public OutgoingTest {
 protected:
  void offer_with_id(const std::string& id, uint8_t qos) {
    std::string block;
    mqtt::append_user_property({mqtt::message_id_key, id + "@5"}, block);
    delivery d{.msg = mqtt::message::make({"t", "x", qos, false, {.forwarded = block}, 0}),
               .qos = qos};
    q_.observe(d);
    give(std::move(d));
  }
  std::string steps() {
    std::string out;
    if (const auto all = std::exchange(t_.steps, nullptr))
      for (const delivery_step& s : *all) {
        const std::string_view names[] = {"sent", "acknowledged", s.reason};
        out.append(mqtt::message_id_of(s.msg->properties()).id).append(" ");
        out.append(names[static_cast<size_t>(s.what)]).append(";");
      }
    return out;
  }
};

TEST_F(OutgoingSteps, OnlyAMessageWithAnIdHasStepsAlsoOnALaterConnection) {
  ver_ = version::v311;
  connect();
  offer("plain", 1);
  offer_with_id("a@1", 1);
  disconnect();
  offer_with_id("b", 0);
  connect();
  EXPECT_TRUE(puback(1) && puback(2));
  EXPECT_EQ(steps(), "a@1 sent;b not_connected;a@1 sent;a@1 acknowledged;");
}

TEST_F(OutgoingSteps, APubrecAcknowledgesOnceAndAnErrorCodeRejects) {
  connect();
  offer_with_id("a", 2);
  offer_with_id("b", 2);
  for (int repeat = 0; repeat < 2; ++repeat) q_.pubrec(1, reason::success, out_, t_);
  q_.pubrec(2, reason::unspecified_error, out_, t_);
  EXPECT_EQ(steps(), "a sent;b sent;a acknowledged;b rejected;");
}

}  // namespace
}  // namespace dunlin::core
