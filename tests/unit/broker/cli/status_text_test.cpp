#include "broker/cli/status_text.hpp"

#include <gtest/gtest.h>

namespace dunlin::commands {
namespace {

api::Rule rule(const std::string& id, const std::string& state, const std::string& error = "") {
  api::Rule r;
  r.set_id(id);
  r.set_type("outbound");
  r.set_topic("sensors");
  r.set_queue("up");
  r.set_state(state);
  r.set_rate(12.34);
  r.set_last_error(error);
  return r;
}

TEST(StatusText, MetricsAreSummedOverTheirLabels) {
  constexpr const char* text =
      "# HELP a_total x\na_total{qos=\"0\"} 5\na_total{qos=\"1\"} 2\na_total_more 9\nb 4\n";
  EXPECT_EQ(total_of(text, "a_total"), 7);
  EXPECT_EQ(total_of(text, "b"), 4);
  EXPECT_EQ(total_of(text, "c"), 0);
}

TEST(StatusText, ANodeIsShownWithWhatIsWrong) {
  node_status s;
  s.node.set_name("n1");
  s.node.set_version("1.0");
  s.node.set_state("ready");
  s.node.set_roles("enforced");
  s.node.set_uptime_s(7200);
  s.node.set_connections(3);
  s.node.set_sessions(4);
  s.node.set_subscriptions(5);
  s.node.mutable_overload()->set_state("normal");
  s.node.mutable_overload()->set_memory_bytes(35e6);
  s.node.set_messages_in(100);
  s.node.set_messages_out(200);
  *s.rules.add_rules() = rule("a", "running");
  *s.rules.add_rules() = rule("b", "retrying", "there is no topic");
  *s.rules.add_rules() = rule("c", "running");
  EXPECT_EQ(status_text(s),
            "node               n1, dunlin 1.0, ready\n"
            "up for             2 h\n"
            "clients            3 connected, 4 sessions, 5 subscriptions\n"
            "messages a second  100 from clients, 200 to clients\n"
            "retained messages  0\n"
            "memory             35.0 MB\n"
            "rules              2 running, 1 retrying\n"
            "Hint: rule b is retrying: there is no topic\n");
  s.node.set_state("not ready");
  s.node.add_reasons("it has not joined its cluster yet");
  EXPECT_NE(status_text(s).find("\nHint: the node is not ready: it has not joined"),
            std::string::npos);
}

TEST(StatusText, ANodeWhereEverybodyMayDoEverythingSaysSo) {
  node_status s;
  EXPECT_EQ(status_text(s).find("\naccess "), std::string::npos);
  s.node.set_roles("none");
  EXPECT_NE(status_text(s).find("\naccess             everybody may do everything\n"),
            std::string::npos);
  s.node.set_roles("tried");
  EXPECT_NE(status_text(s).find("\naccess             roles are not enforced (access.enforce)\n"),
            std::string::npos);
}

TEST(StatusText, RulesAreATable) {
  api::Rules all;
  EXPECT_EQ(rules_text(all), "there are no rules\n");
  *all.add_rules() = rule("a", "running");
  EXPECT_EQ(rules_text(all),
            "rule  type      from           to        state    messages/s  lag  oldest  dead "
            "letters  last error\n"
            "a     outbound  topic sensors  queue up  running  12.3        0    -       0          "
            "   -\n");
}

}  // namespace
}  // namespace dunlin::commands
