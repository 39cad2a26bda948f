// What people who run a node see: troubles, the last hour, who changed something. And what pages of
// other sites may do.
#include <gtest/gtest.h>

#include "broker/api/audit_log.hpp"
#include "broker/api/history.hpp"
#include "broker/api/http/cross_site.hpp"
#include "broker/api/troubles.hpp"

namespace dunlin::api {
namespace {

TEST(Troubles, AHealthyNodeHasNone) {
  Node n;
  n.mutable_overload()->set_state("normal");
  Rules rules;
  rules.add_rules()->set_state("running");
  rules.add_rules()->set_state("paused");
  Cluster c;
  auto* other = c.add_others();
  other->set_standing("alive");
  other->set_reachable(true);
  c.add_others()->set_standing("left");
  EXPECT_EQ(find_troubles(n, rules, &c).troubles_size(), 0);
  EXPECT_EQ(find_troubles(n, rules, nullptr).troubles_size(), 0);
}
TEST(Troubles, EachHasASubjectAndASentence) {
  Node n;
  n.add_reasons("starting");
  n.mutable_overload()->set_state("refusing");
  n.mutable_overload()->set_cause("memory");
  Rules rules;
  rules.add_rules()->set_id("<b>");
  rules.mutable_rules(0)->set_state("retrying");
  rules.mutable_rules(0)->set_last_error("refused");
  Cluster c;
  c.add_others()->set_name("n2");
  c.mutable_others(0)->set_standing("dead");
  const Troubles t = find_troubles(n, rules, &c);
  ASSERT_EQ(t.troubles_size(), 4);
  EXPECT_EQ(t.troubles(0).what(), "the node is not ready: starting");
  EXPECT_EQ(t.troubles(1).subject(), "node");
  EXPECT_NE(t.troubles(1).hint(), "");
  EXPECT_EQ(t.troubles(2).subject(), "rule <b>");
  EXPECT_EQ(t.troubles(2).what(), "rule <b> is retrying: refused");
  EXPECT_EQ(t.troubles(3).what(), "node n2 is dead");
}

TEST(Troubles, ThoseOfOtherNodesNameTheirNodeAndAreListedOnce) {
  Node n;
  n.add_reasons("starting");
  Rules rules;
  Rule& r = *rules.add_rules();
  r.set_id("up");
  r.set_state("retrying");
  const Troubles found = find_troubles(n, rules, nullptr);
  Troubles all;
  add_troubles_of("n2", found, all);
  add_troubles_of("n3", found, all);
  add_silent_node("n4", all);
  std::string text;
  for (const Trouble& t : all.troubles()) {
    text += t.subject() + ": " + t.what();
    for (const std::string& node : t.nodes()) text += " @" + node;
    text += '\n';
  }
  EXPECT_EQ(text,
            "node n2: node n2 is not ready: starting @n2\n"
            "rule up: rule up is retrying @n2 @n3\n"
            "node n3: node n3 is not ready: starting @n3\n"
            "node n4: node n4 did not respond, so its problems are unknown\n");
  ASSERT_EQ(all.not_heard_size(), 1);
  EXPECT_EQ(all.not_heard(0), "n4");
}

TEST(LastHour, CountersBecomeRates) {
  history h;
  h.add({.connections = 1, .received = 100}, 1'000);
  EXPECT_EQ(h.show().samples_size(), 0) << "it knows no rate yet";
  h.add({.connections = 2, .queued = 5, .received = 150, .rules_lag = 7}, 11'000);
  const History shown = h.show();
  ASSERT_EQ(shown.samples_size(), 1);
  EXPECT_EQ(shown.every_s(), 10);
  EXPECT_EQ(shown.samples(0).messages_in(), 5);
  EXPECT_EQ(shown.samples(0).connections(), 2);
  EXPECT_EQ(shown.samples(0).queued(), 5);
  EXPECT_EQ(shown.samples(0).rules_lag(), 7);
}
TEST(LastHour, OlderSamplesMakeRoom) {
  history h;
  for (int64_t i = 1; i < 1'000; ++i) h.add({}, i * history::every_ms);
  const History shown = h.show();
  EXPECT_EQ(shown.samples_size(), static_cast<int>(history::samples_max));
  EXPECT_EQ(shown.samples(359).at_ms(), 9'990'000);
}

TEST(AuditLog, TellsTheNewestFirstAndNoQuery) {
  audit_log log;
  request r{.method = "DELETE", .path = "/api/v1/clients/lamp", .raw_query = "token=secret"};
  r.by = {.key = "ops", .is = role::operator_, .address = "10.0.0.5"};
  log.add(r, 200, 5);
  r.method = "POST";
  r.path = "/api/v1/reload";
  r.body = R"({"name": "ann", "secret": "secret"})";
  log.add(r, 422, 6);
  const Audit shown = log.show();
  ASSERT_EQ(shown.changes_size(), 2);
  EXPECT_EQ(shown.changes(0).path(), "/api/v1/reload");
  EXPECT_EQ(shown.changes(0).status(), 422u);
  EXPECT_EQ(shown.changes(0).subject(), "ann");
  EXPECT_EQ(shown.changes(1).key(), "ops");
  EXPECT_EQ(shown.changes(1).address(), "10.0.0.5");
  EXPECT_EQ(shown.SerializeAsString().find("secret"), std::string::npos);
  for (size_t i = 0; i < audit_log::entries_max; ++i) log.add(r, 200, 7);
  EXPECT_EQ(log.show().changes_size(), static_cast<int>(audit_log::entries_max));
}

TEST(AuditLog, TheCallerCanNeitherHideNorInventTheSubject) {
  audit_log log;
  log.add({.method = "POST",
           .path = std::string(9000, 'p'),
           .body = R"({"user_name": "ann"})" + std::string(20'000, ' ')},
          201, 5);
  log.add({.method = "DELETE", .path = "/", .query = {{"filter", "#"}}, .body = R"({"name": "x"})"},
          200, 6);
  const Audit shown = log.show();
  EXPECT_EQ(shown.changes(0).subject(), "#");
  EXPECT_EQ(shown.changes(1).subject(), "ann");
  EXPECT_LT(shown.changes(1).path().size(), 1000u);
}

TEST(CrossSite, OnlyPagesOfKnownOriginsCountAsOwn) {
  proto::Http h;
  h.add_origins("https://ops.example.org");
  const auto strange = [&h](std::string_view origin, std::string_view site = "") {
    return is_of_another_site({.origin = origin, .host = "n1:8080", .fetch_site = site}, h);
  };
  EXPECT_FALSE(strange(""));
  EXPECT_FALSE(strange("http://n1:8080"));
  EXPECT_FALSE(strange("https://ops.example.org", "cross-site"));
  EXPECT_TRUE(strange("", "cross-site"));
  EXPECT_TRUE(strange("https://evil.example"));
  EXPECT_TRUE(strange("https://ops.example.org.evil.example"));
  EXPECT_TRUE(strange("null"));
  EXPECT_EQ(preflight("https://ops.example.org").headers.at(0).second, "https://ops.example.org");
}

}  // namespace
}  // namespace dunlin::api
