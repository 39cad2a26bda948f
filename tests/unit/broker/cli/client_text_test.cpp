#include "broker/cli/client_text.hpp"

#include <gtest/gtest.h>

namespace dunlin::commands {
namespace {

api::Client lamp() {
  api::Client c;
  c.set_client_id("lamp");
  c.set_connected(true);
  c.set_address("127.0.0.1:50412");
  c.set_listener("tcp");
  c.set_version("5.0");
  c.set_keep_alive_s(60);
  c.set_session_expiry_s(600);
  c.set_subscriptions(2);
  c.set_queued_messages(3);
  c.set_queued_bytes(1200);
  c.set_node("n1");
  api::Subscription& shared = *c.add_filters();
  shared.set_filter("$share/g/a");
  shared.set_qos(1);
  shared.set_id(7);
  shared.set_no_local(true);
  c.add_filters()->set_filter("#");
  return c;
}

TEST(ClientText, AClientIsShownWithItsQueueAndSubscriptions) {
  EXPECT_EQ(client_text(lamp()),
            "client         lamp\n"
            "state          connected\n"
            "node           n1\n"
            "address        127.0.0.1:50412, listener tcp\n"
            "user           -\n"
            "protocol       MQTT 5.0, keep-alive 60 s\n"
            "session        ends 10 min after its connection\n"
            "queued         3 messages (1.2 kB)\n"
            "in flight      0 messages\n"
            "unsent         0 B\n"
            "subscriptions  2\n"
            "\n"
            "filter      QoS  options\n"
            "#           0    -\n"
            "$share/g/a  1    no local, ID 7\n");
}

TEST(ClientText, AListIsATableByClientId) {
  api::Client other;
  other.set_client_id("ann\u202E");  // it would turn the rest of the line around
  other.set_version("3.1.1");
  EXPECT_EQ(
      clients_text({lamp(), other}),
      "client  node  connected  address          listener  user  protocol  subscriptions  queued\n"
      "ann.    -     no         -                -         -     3.1.1     0              0\n"
      "lamp    n1    yes        127.0.0.1:50412  tcp       -     5.0       2              3\n");
}

TEST(ClientText, SubscribersAndRulesOfATopicAreShown) {
  api::Rules rules;
  for (const auto& [id, topic] : {std::pair{"report", "sensors"}, {"other", "sens"}}) {
    api::Rule& r = *rules.add_rules();
    r.set_type("outbound");
    r.set_id(id);
    r.set_topic(topic);
  }
  EXPECT_EQ(subscribers_text({lamp()}, rules, "sensors/1"),
            "client       filter      QoS  connected  node\n"
            "lamp         $share/g/a  1    yes        n1\n"
            "lamp         #           0    yes        n1\n"
            "rule report  sensors/#\n");
  EXPECT_EQ(subscribers_text({}, rules, "sensor"), "");
}

TEST(ClientText, EventsAreOneLineEachAndCountWhatWasDropped) {
  api::ClientEvents all;
  EXPECT_EQ(events_text(all), "no node has events for this client\n");
  api::ClientEvent& first = *all.add_events();
  first.set_what("connected");
  first.set_node("n1");
  first.set_detail("from 10.0.0.1:5");
  api::ClientEvent& second = *all.add_events();
  second.set_at_ms(1000);
  second.set_what("messages_dropped");
  second.set_reason("queue_full");
  second.set_count(40);
  second.set_detail("offline");
  EXPECT_EQ(events_text(all),
            "time                  node  event                reason      detail\n"
            "1970-01-01T00:00:00Z  n1    connected            -           from 10.0.0.1:5\n"
            "1970-01-01T00:00:01Z  -     40 messages dropped  queue_full  offline\n");
}

}  // namespace
}  // namespace dunlin::commands
