// Each exemption on a small history, and a near miss that remains a violation.
#include "tests/history/exemptions.hpp"

#include <absl/strings/str_cat.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <string>
#include <vector>

namespace dunlin::history {
namespace {

using std::string;

// The events of a history may be written in any order. Times are in seconds.
string at(double s, const string& event) {
  return absl::StrCat(static_cast<int>(s * 1000), " ", event, "\n");
}
string failure(const string& kind, const string& node, double from = 20, double to = 30) {
  return at(from, "fault " + node + " kind=" + kind) + at(to, "heal " + node + " kind=" + kind);
}
string joins(double s, const string& name, const string& node, const string& answer = "") {
  return at(s, "connect " + name + " expiry=3600 node=" + node) +
         at(s, "connack " + name + " " + answer);
}
string moves(double s, const string& id, const string& node, const string& answer = "present") {
  return at(s, "close " + id + "#1") + joins(s, id + "#2", node, answer);
}
string subscribes(double s, const string& on, const string& filter = "t") {
  const string rest = on + " qos=2 topic=" + filter;
  return at(s, "subscribe " + rest) + at(s, "suback " + rest);
}
string unsubscribes(double s) {
  return at(s, "unsubscribe s#1 topic=t") + at(s, "unsuback s#1 topic=t");
}
string sends(double s, const string& m, const string& on = "p#1") {
  return at(s, "publish " + on + " " + m) + at(s, "ack " + on + " " + m);
}
string receives(double s, const string& m, const string& on = "s#1") {
  return at(s, "deliver " + on + " " + m);
}

const string a = "message=a topic=t qos=2", b = "message=b topic=t qos=2";
const string u = "message=u topic=u qos=2", will = "message=w topic=t qos=2";
const string device = joins(2, "d#1", "n3 " + will);
const string beacon = joins(2, "d#1", "n3 retain " + will);

// In every history, s has subscribed to t on n1, and p is on n2.
report judge(const string& text, mode m) {
  events all = parse(joins(1, "s#1", "n1") + subscribes(1, "s#1") + joins(1, "p#1", "n2") + text +
                     at(900, "end"))
                   .value();
  std::stable_sort(all.begin(), all.end(), [](auto& x, auto& y) { return x.ms < y.ms; });
  return check(all, m);
}

struct example {
  string name, common, exempt, near_miss;
  mode in = mode::disk;
};

const std::vector<example> losses{
    {"memory_crash", at(10, "close s#1") + sends(11, a), failure("kill", "n1"),
     failure("kill", "n2"), mode::memory},
    {"memory_backlog", sends(21, a), failure("partition", "n1", 20, 81),
     failure("partition", "n1", 20, 70), mode::memory},
    {"memory_move", failure("partition", "n2") + sends(22, a), moves(21, "s", "n3"),
     moves(21, "s", "n1"), mode::memory},
    {"unannounced_subscription", failure("partition", "n1") + sends(22, u),
     subscribes(21, "s#1", "u"), subscribes(19, "s#1", "u")},
    {"unannounced_client", failure("partition", "n1") + sends(22, "message=m topic=x/p2p/c qos=1"),
     joins(21, "c#1", "n1"), joins(19, "c#1", "n1")},
    {"withdrawn_subscription", sends(21, a) + unsubscribes(22), failure("partition", "n1"),
     failure("partition", "n3")},
    {"replaced_subscription", failure("pause", "n1") + moves(21, "s", "n2", "") + sends(40, a),
     subscribes(21, "s#2", "u"), subscribes(21, "s#2")},
    {"replaced_subscription",
     failure("pause", "n1") + at(21, "close s#1") + joins(23, "s#3", "n2", "present") +
         subscribes(24, "s#3", "u") + sends(40, a),
     at(21, "connect s#2 node=n2 expiry=3600") + at(22, "close s#2"), ""},
    {"start_during_failure", failure("kill", "n2", 20, 22) + sends(23, a), failure("kill", "n1"),
     failure("kill", "n1", 20, 22)},
    {"move_in_partial_partition", moves(21, "s", "n3") + sends(22, a), failure("cut", "n2+n3"),
     failure("partition", "n2")},
    {"move_in_two_failures", failure("partition", "n2") + moves(21, "s", "n3") + sends(22, a),
     failure("kill", "n3", 29, 31), failure("kill", "n3", 40, 42)},
    {"move_after_partial_delivery",
     joins(2, "c#1", "n3") + subscribes(2, "c#1") + sends(19.9, a) + failure("partition", "n2") +
         moves(21, "s", "n3"),
     receives(19.9, a, "c#1"), receives(31, a, "c#1")},
    {"stale_packet_identifier",
     failure("partition", "n2") + moves(21, "p", "n1", "") + at(22, "close p#2") +
         joins(22, "p#3", "n2", "present"),
     sends(23, a, "p#3"), sends(23, a + " qos=1", "p#3")},
};

const std::vector<example> sessions{
    {"qos2_reset", failure("kill", "n1") + failure("kill", "n2"), moves(31, "s", "n1", ""),
     moves(31, "p", "n2", "")},
    {"unstored_connect", moves(31, "p", "n2", ""), failure("kill", "n2", 1.2),
     failure("kill", "n2", 2)},
    {"second_session", moves(21, "s", "n2", ""), failure("partition", "n1"),
     failure("partition", "n1+n2")},
    {"second_session", failure("partition", "n2") + joins(21, "p#2", "n1") + sends(22, u),
     at(31, "closed p#1"), at(40, "closed p#1")},
    {"unanswered_connect", at(21, "close p#1") + at(21, "connect p#2 node=n3 clean"),
     failure("pause", "n3"), failure("pause", "n3", 5, 10)},
};

const std::vector<example> deliveries{
    {"publisher_repeats",
     at(19, "publish p#1 " + a) + moves(21, "p", "n3") + sends(21, a, "p#2") + receives(19, a) +
         receives(22, a),
     failure("kill", "n2"), failure("kill", "n2", 5, 6)},
    {"repeat_in_second_session",
     at(19, "publish p#1 " + a) + receives(19, a) + failure("pause", "n2") + at(21, "close p#1") +
         joins(31, "p#3", "n2", "present") + sends(31, a, "p#3") + receives(32, a),
     at(21, "connect p#2 node=n3 expiry=3600") + at(22, "close p#2"), ""},
    {"forwarded_after_restart",
     sends(21, a) + receives(21, a) + moves(22, "s", "n2") + receives(31, a, "s#2"),
     failure("kill", "n3"), failure("kill", "n3", 20, 40)},
    {"forwarded_after_restart",
     failure("cut", "n1+n2") + sends(21, a) + sends(23, b) + receives(26, b) + receives(31, a),
     failure("kill", "n3", 22, 25), failure("kill", "n3", 22, 28)},
    {"redelivery_after_crash",
     sends(19, a) + receives(19.9, a) + moves(31, "s", "n1") + receives(31, a, "s#2"),
     failure("kill", "n1"), failure("kill", "n2")},
    {"merged_sessions",
     sends(21, a) + moves(22, "s", "n2") + sends(23, b) + receives(23, b, "s#2") +
         receives(31, a, "s#2"),
     failure("pause", "n1"), failure("pause", "n3")},
    {"shared_member_unresponsive",
     subscribes(2, "s#1", "$share/g/u") + subscribes(2, "p#1", "$share/g/u") + sends(21, u) +
         receives(24, u, "p#1") + receives(30, u),
     failure("pause", "n1"), failure("pause", "n3")},
    {"move_during_failure",
     failure("partition", "n2") + sends(19, a) + receives(19, a) + receives(31, a, "s#2"),
     moves(21, "s", "n3"), moves(21, "s", "n1")},
    {"order_across_nodes",
     failure("partition", "n2") + sends(21, a) + sends(23, b, "p#2") + receives(30, b) +
         receives(31, a),
     moves(22, "p", "n1"), moves(22, "p", "n2")},
    {"retained_correction", failure("partition", "n2") + receives(30, a) + receives(31, a),
     sends(21, a + " retain"), sends(21, a)},
    {"outdated_subscription",
     unsubscribes(22) + sends(40, a) + receives(41, a, "s#2") + moves(23, "s", "n2"),
     failure("partition", "n1"), failure("partition", "n3")},
};

const std::vector<example> wills{
    {"will_after_eviction", device + failure("partition", "n3", 20, 90), receives(85, will),
     receives(70, will)},
    {"earlier_will_after_eviction",
     device + failure("partition", "n3", 20, 90) +
         moves(21, "d", "n3 message=x topic=t qos=2 delay=2") + at(89, "close d#2"),
     receives(85, will), receives(21, will)},
    {"will_at_crash", device + failure("kill", "n3"), at(19.9, "close d#1"), at(20, "closed d#1")},
    {"will_without_replica", device + failure("kill", "n3") + at(20, "closed d#1"),
     failure("kill", "n2", 22), failure("kill", "n2", 20)},
    {"stale_will_replica",
     device + failure("partition", "n3") + at(21, "disconnect d#1") + at(21, "closed d#1") +
         receives(35, will),
     failure("kill", "n3", 25), failure("pause", "n3", 25)},
    {"will_in_two_failures",
     device + failure("kill", "n3", 20, 23) + at(20, "closed d#1") + receives(25, will) +
         receives(28, will),
     failure("kill", "n2", 22), failure("kill", "n2", 40, 42)},
    {"will_of_second_session", device + failure("partition", "n3"), moves(21, "d", "n1"),
     at(21, "close d#1")},
    {"outdated_will_retained",
     beacon + failure("partition", "n3") + moves(21, "d", "n1") + sends(22, a + " retain", "d#2") +
         receives(22, a) + receives(31, will) + at(99, "retained n1 topic=t message=w"),
     at(23, "close d#2"), ""},
    {"missed_correction",
     beacon + failure("partition", "n3") + moves(21, "d", "n1") + sends(22, a + " retain", "d#2") +
         receives(22, a) + receives(31, will) + at(99, "retained n1 topic=t message=a"),
     failure("kill", "n3", 25), ""},
};

std::vector<example> all_examples() {
  std::vector<example> all;
  for (const auto* part : {&losses, &sessions, &deliveries, &wills})
    all.insert(all.end(), part->begin(), part->end());
  return all;
}

std::set<string> all_names() {
  std::set<string> names;
  for (const std::string_view name : exemption_names()) names.emplace(name);
  return names;
}

TEST(Exemptions, EachIsCountedForItsExampleAndRejectsItsNearMiss) {
  std::set<string> shown;
  for (const example& e : all_examples()) {
    SCOPED_TRACE(e.name);
    shown.insert(e.name);
    const report r = judge(e.common + e.exempt, e.in), miss = judge(e.common + e.near_miss, e.in);
    EXPECT_TRUE(r.passed()) << r.text();
    EXPECT_NE(r.text().find("exempt " + e.name + "/"), string::npos) << r.text();
    EXPECT_TRUE(std::ranges::any_of(r.exempted, [&](const finding& f) {
      return f.exemption == e.name && std::ranges::count(miss.findings, f.what, &finding::what) > 0;
    })) << miss.text();
  }
  EXPECT_EQ(shown, all_names());
}

TEST(Exemptions, NoneAppliesToAStricterMode) {
  for (const example& e : all_examples()) {
    for (const mode m : {mode::mqtt, mode::postgresql}) {
      const report r = judge(e.common + e.exempt, m);
      EXPECT_TRUE(!r.passed() && r.exempted.empty()) << e.name;
    }
    EXPECT_EQ(judge(e.common + e.exempt, mode::disk).passed(), e.in == mode::disk) << e.name;
  }
}

TEST(Exemptions, TheyAreTheNamedRowsOfTheManual) {
  std::ifstream page("tests/history/exemptions.md");
  std::set<string> rows;
  for (string line; std::getline(page, line);)
    if (line.starts_with("| `")) rows.insert(line.substr(3, line.find('`', 3) - 3));
  EXPECT_EQ(rows, all_names());
}

TEST(Exemptions, ACrashOfASingleNodeExcusesNoDuplicateAndNoLostSession) {
  for (const string& text :
       {sends(19, a) + receives(19.9, a) + moves(31, "s", "n1") + receives(31, a, "s#2"),
        moves(31, "s", "n1", "")}) {
    EXPECT_TRUE(judge(text + failure("kill", "n1"), mode::disk).passed());
    EXPECT_FALSE(judge(text + failure("kill", "n1"), mode::single_node).passed());
  }
}

}  // namespace
}  // namespace dunlin::history
