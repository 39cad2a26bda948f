// Each violation on a small written history, beside the nearest history that is correct.
#include "tests/history/check.hpp"

#include <gtest/gtest.h>

#include <string>

#include "tests/history/facts.hpp"

namespace dunlin::history {
namespace {

// A publisher and a subscriber with stored sessions.
const std::string two_clients = R"(
    1 connect s#1 node=n1 expiry=3600
    1 connack s#1
    2 subscribe s#1 topic=t/# qos=2
    2 suback s#1 topic=t/# qos=2
    3 connect p#1 node=n2 expiry=3600
    3 connack p#1
)";

report judge(const std::string& text, mode m) {
  const auto all = parse(two_clients + text + "\n900000 end");
  EXPECT_TRUE(all.ok()) << all.status();
  return all.ok() ? check(*all, m) : report{};
}

// The names of the violations.
std::string found(const std::string& text, mode m = mode::postgresql) {
  const report r = judge(text, m);
  std::string names;
  for (const finding& f : r.findings) names += " " + std::string(name_of(f.what));
  return names.empty() ? names : names.substr(1);
}

std::string sent(int ms, const std::string& fields, const std::string& on = "p#1") {
  const std::string at = "\n" + std::to_string(ms);
  return at + " publish " + on + " " + fields + at + " ack " + on + " " + fields + "\n";
}
std::string got(int ms, const std::string& fields, const std::string& on = "s#1") {
  return "\n" + std::to_string(ms) + " deliver " + on + " " + fields + "\n";
}
std::string connected(int ms, const std::string& name, const std::string& fields,
                      const std::string& answer = "") {
  const std::string at = "\n" + std::to_string(ms);
  return at + " connect " + name + " " + fields + at + " connack " + name + " " + answer + "\n";
}

const std::string a1 = "message=a topic=t/1 qos=1", b1 = "message=b topic=t/1 qos=1";
const std::string a2 = "message=a topic=t/1 qos=2", will = "message=w topic=t/1 qos=1";
const std::string stored = "node=n3 expiry=3600 ";
const std::string resumed = "7 close s#1" + connected(7, "s#2", stored, "present");

TEST(History, TextSurvivesParsing) {
  const std::string text =
      "1 connect c#1 node=n1 message=w topic=t qos=2 expiry=5 delay=3 clean retain\n9 end\n";
  EXPECT_EQ(to_text(*parse(text)), text);
  EXPECT_EQ(parse("1 end\n2 ack c#1 qos=x").status().message(), "line 2: invalid field qos=x");
  EXPECT_FALSE(parse("1 shout c#1").ok());
}

TEST(History, OneThatNoClientCouldHaveRecordedFails) {
  EXPECT_EQ(found("5 ack p#1 message=a"), "invalid_history");
  EXPECT_EQ(found("5 close x#1"), "invalid_history");
  EXPECT_EQ(found("1 close p#1"), "invalid_history");
  EXPECT_EQ(found("5 fault n1 kind=flood"), "invalid_history");
  EXPECT_FALSE(check(*parse(two_clients), mode::mqtt).passed());
}

TEST(History, FiltersMatchAsTheSpecificationSays) {
  for (const char* filter : {"#", "a/b", "a/+", "+/+", "a/#", "a/b/#"})
    EXPECT_TRUE(matches(filter, "a/b")) << filter;
  for (const char* filter : {"a", "+", "a/b/+", "a/b/", "b/#"})
    EXPECT_FALSE(matches(filter, "a/b")) << filter;
  EXPECT_FALSE(matches("#", "$SYS/x"));
}

TEST(Messages, AnAcknowledgedOneMustArrive) {
  EXPECT_EQ(found(sent(5, a1) + got(6, a1)), "");
  EXPECT_EQ(judge(sent(5, a1) + got(6, a1), mode::mqtt).counts["deliveries_due"], 1u);
  EXPECT_EQ(found(sent(5, a1)), "lost_message");
  EXPECT_EQ(found("4 close s#1\n4 fault n1 kind=wipe" + sent(5, a1) +
                  connected(9, "s#2", stored, "present")),
            "lost_message");
  EXPECT_EQ(found(sent(5, a1) + "6 unsubscribe s#1 topic=t/#\n6 unsuback s#1 topic=t/#"),
            "lost_message");
}

TEST(Messages, NothingIsOwedWithoutAPromise) {
  EXPECT_EQ(found("5 publish p#1 " + a1 + "\n6 close p#1"), "");
  EXPECT_EQ(found("5 publish p#1 " + a1 + "\n6 refuse p#1 " + a1), "");
  EXPECT_EQ(found(sent(5, "message=a topic=other qos=1")), "");
  EXPECT_EQ(found("4 close s#1" + sent(5, a1) + connected(9, "s#2", stored + "clean")), "");
  EXPECT_EQ(found("4 unsubscribe s#1 topic=t/#" + sent(5, a1) + "6 unsuback s#1 topic=t/#"), "");
  EXPECT_EQ(found("4 subscribe s#1 topic=u qos=1" + sent(5, "message=a topic=u qos=1") +
                  "6 suback s#1 topic=u qos=1"),
            "");
}

TEST(Messages, AP2pTopicReachesItsClientAlone) {
  const std::string m = "message=a topic=t/p2p/p qos=1";
  EXPECT_EQ(found(sent(5, m) + got(6, m, "p#1")), "");
  EXPECT_EQ(found(sent(5, m) + got(6, m)), "lost_message unexpected_message");
}

TEST(Messages, OneMemberOfAGroupMustGetIt) {
  std::string group;
  for (const std::string member : {"s#1", "p#1"})
    for (const char* step : {"\n4 subscribe ", "\n4 suback "})
      group.append(step).append(member).append(" topic=$share/g/u qos=2");
  const std::string m = "message=a topic=u qos=1";
  EXPECT_EQ(found(group + sent(5, m) + got(6, m, "p#1")), "");
  EXPECT_EQ(found(group + sent(5, m)), "lost_message");
  const std::string once = "message=a topic=u qos=2";
  EXPECT_EQ(found(group + sent(5, once) + got(6, once)), "");
  EXPECT_EQ(found(group + sent(5, once) + got(6, once) + got(7, once, "p#1")), "duplicate");
}

TEST(Messages, FirstArrivalsKeepThePublishersOrder) {
  const std::string both = sent(5, a1) + sent(5, b1);
  EXPECT_EQ(found(both + got(6, b1) + got(7, a1)), "out_of_order");
  EXPECT_EQ(found(both + got(6, a1) + got(6, b1) + resumed + got(8, a1 + " dup", "s#2")), "");
  EXPECT_EQ(found(sent(5, a1) + sent(5, b1, "s#1") + got(6, b1) + got(7, a1)), "");
}

TEST(Messages, OnlyPostgresqlKeepsTheOrderBetweenTopics) {
  const std::string other = "message=b topic=t/2 qos=2";
  const std::string text = sent(5, a1) + sent(5, other) + got(6, other) + got(7, a1);
  EXPECT_EQ(found(text, mode::mqtt), "");
  EXPECT_EQ(found(text, mode::postgresql), "out_of_order");
}

TEST(Messages, QoS2ArrivesOnce) {
  EXPECT_EQ(found(sent(5, a2) + got(6, a2) + got(7, a2 + " dup")), "duplicate");
  EXPECT_EQ(found(sent(5, a2) + sent(5, a2) + got(6, a2) + got(7, a2)), "duplicate");
}

TEST(Messages, ARepetitionAtQoS1HasTheDupFlagUnlessThePublisherRepeatedIt) {
  EXPECT_EQ(found(sent(5, a1) + got(6, a1) + got(7, a1)), "unmarked_duplicate");
  EXPECT_EQ(found(sent(5, a1) + got(6, a1) + got(7, a1 + " dup")), "unmarked_duplicate");
  EXPECT_EQ(found(sent(5, a1) + got(6, a1) + resumed + got(8, a1, "s#2")), "unmarked_duplicate");
  EXPECT_EQ(found(sent(5, a1) + sent(5, a1) + got(6, a1) + got(7, a1)), "");
}

TEST(Messages, NoneComesWithoutPublisherAndSubscription) {
  EXPECT_EQ(found(got(6, a1)), "unexpected_message");
  EXPECT_EQ(found(sent(5, a1) + got(6, a1) + got(6, a1, "p#1")), "unexpected_message");
  EXPECT_EQ(
      found("4 unsubscribe s#1 topic=t/#\n4 unsuback s#1 topic=t/#" + sent(5, a1) + got(6, a1)),
      "unexpected_message");
  EXPECT_EQ(
      found("4 close s#1" + sent(5, a1) + connected(6, "s#2", stored + "clean") +
            "7 subscribe s#2 topic=t/# qos=1\n7 suback s#2 topic=t/# qos=1" + got(8, a1, "s#2")),
      "unexpected_message");
}

TEST(Retained, TheLastAcknowledgedValueStays) {
  const std::string a = "message=a topic=r qos=1 retain", b = "message=b topic=r qos=1 retain";
  const std::string probe = "9 retained n1 topic=r";
  EXPECT_EQ(found(sent(5, a) + sent(6, b) + probe + " message=b"), "");
  EXPECT_EQ(found(sent(5, a) + sent(6, b) + probe + " message=a"), "wrong_retained");
  EXPECT_EQ(found(sent(5, a) + probe), "wrong_retained");
  EXPECT_EQ(found(sent(5, a) + sent(6, b + " empty") + probe), "");
  const std::string undecided = sent(5, a) + "6 publish p#1 " + b + "\n7 close p#1\n" + probe;
  for (const char* either : {" message=a", " message=b"}) EXPECT_EQ(found(undecided + either), "");
}

TEST(Retained, AWillReplacesItsOwnOnlineAndNotTheNextOne) {
  const std::string first = connected(4, "d#1", stored + "message=off topic=r qos=1 retain") +
                            sent(5, "message=on1 topic=r qos=1 retain", "d#1") + "6 close d#1\n";
  const std::string second =
      connected(7, "d#2", stored, "present") + sent(8, "message=on2 topic=r qos=1 retain", "d#2");
  const std::string probe = "9 retained n1 topic=r message=";
  EXPECT_EQ(found(first + probe + "off"), "");
  EXPECT_EQ(found(first + probe + "on1"), "wrong_retained");
  EXPECT_EQ(found(first + second + probe + "on2"), "");
  EXPECT_EQ(found(first + second + probe + "off"), "wrong_retained");
}

TEST(Retained, ASubscriberAgreesWithItsNodeOnPresence) {
  const std::string on = "message=on topic=t/1 qos=1";
  const std::string text = connected(4, "d#1", stored + will + " retain") +
                           sent(5, on + " retain", "d#1") + "6 close d#1";
  const std::string probe = "9 retained n1 topic=t/1 message=w";
  EXPECT_EQ(found(text + got(7, on) + got(8, will) + probe), "");
  EXPECT_EQ(found(text + got(7, will) + got(8, on) + probe), "stale_presence");
}

TEST(Sessions, OneIsPresentUntilItExpiresOrIsCleaned) {
  EXPECT_EQ(found("4 close s#1" + connected(5, "s#2", stored, "present")), "");
  EXPECT_EQ(found("4 close s#1" + connected(5, "s#2", stored)), "lost_session");
  EXPECT_EQ(found("4 close s#1" + connected(5, "s#2", "clean", "present")), "unexpected_session");
  EXPECT_EQ(found(connected(5, "new#1", stored, "present")), "unexpected_session");
  const std::string brief = connected(4, "d#1", "expiry=2") + "5 close d#1";
  EXPECT_EQ(found(brief + connected(1900, "d#2", stored)), "lost_session");
  EXPECT_EQ(found(brief + connected(2100, "d#2", stored)), "");
}

TEST(Sessions, ACleanStartWithoutAnAnswerMayHaveHappened) {
  const std::string tried = "4 close s#1\n5 connect s#2 clean expiry=3600\n6 close s#2";
  EXPECT_EQ(found(tried + connected(7, "s#3", stored)), "");
  EXPECT_EQ(found(tried + connected(7, "s#3", stored, "present")), "");
}

TEST(Sessions, AConnectionIsNotServedAfterItsTakeover) {
  const std::string p2 = connected(5, "p#2", stored, "present"), m = "message=m topic=u qos=1";
  EXPECT_EQ(found("4 publish p#1 " + m + p2 + "6 ack p#1 " + m + "\n7 closed p#1"), "");
  EXPECT_EQ(found(p2 + sent(6, m) + "7 closed p#1"), "overlapping_connections");
  EXPECT_EQ(found(p2 + "6 publish p#1 " + a1 + got(7, a1) + "7 closed p#1"),
            "overlapping_connections");
  EXPECT_EQ(found(p2), "overlapping_connections");
  EXPECT_EQ(
      found(connected(5, "s#2", stored, "present") + sent(6, a1) + got(7, a1) + "8 closed s#1"),
      "overlapping_connections");
}

TEST(Sessions, ARequestOnAnOpenConnectionIsAnswered) {
  EXPECT_EQ(found("5 publish p#1 " + a1), "unanswered");
  EXPECT_EQ(found("5 connect d#1"), "unanswered");
}

const std::string device = connected(4, "d#1", stored + will);
const std::string patient_device = connected(4, "d#1", stored + will + " delay=10");

TEST(Wills, OneComesOnceWhenTheConnectionIsLost) {
  EXPECT_EQ(found(device + "5 close d#1" + got(6, will)), "");
  EXPECT_EQ(found(device + "5 close d#1"), "missing_will");
  EXPECT_EQ(found(device + "5 fault n3 kind=kill\n5 closed d#1"), "missing_will");
  EXPECT_EQ(found(device + connected(5, "d#2", stored, "present") + "6 closed d#1"),
            "missing_will");
  EXPECT_EQ(found(device + "5 close d#1" + got(6, will) + got(7, will)), "duplicate_will");
}

TEST(Wills, NoneComesForALiveConnectionOrAfterDisconnect) {
  EXPECT_EQ(found(device + got(6, will)), "false_will");
  EXPECT_EQ(
      found(device + got(6, will) + sent(7, "message=m topic=u qos=1", "d#1") + "8 close d#1"),
      "false_will");
  EXPECT_EQ(found(device + "5 disconnect d#1\n5 closed d#1" + got(6, will)), "false_will");
  EXPECT_EQ(found(device + "5 fault n1 kind=kill\n5 disconnect d#1\n5 closed d#1" + got(6, will)),
            "false_will");
}

TEST(Wills, TheDeathOfItsNodeLeavesAWillOpenIfTheClientLeftOrReturned) {
  const std::string left = device + "5 disconnect d#1\n5 fault n3 kind=kill\n5 closed d#1";
  const std::string back =
      device + "5 fault n3 kind=kill\n5 closed d#1" + connected(6, "d#2", stored, "present");
  for (const std::string& text : {left, back}) {
    EXPECT_EQ(found(text), "");
    EXPECT_EQ(found(text + got(7, will)), "");
    EXPECT_EQ(judge(text, mode::postgresql).counts["wills_undecided"], 1u);
  }
}

TEST(Wills, AnAbandonedConnectCancelsNone) {
  const std::string tried = "3 connect d#0 node=n1\n3 close d#0\n",
                    paused = "3 fault n1 kind=pause";
  const std::string died = "5 fault n3 kind=kill\n5 closed d#1";
  EXPECT_EQ(found(tried + paused + device + died), "missing_will");
  EXPECT_EQ(found(tried + device + died), "missing_will");
  EXPECT_EQ(found(tried + paused + device + "5 close d#1"), "missing_will");
}

TEST(Wills, TheDelayIsKept) {
  const std::string lost = patient_device + "1000 close d#1";
  const std::string back = connected(5000, "d#2", stored, "present");
  EXPECT_EQ(found(lost + got(11'000, will)), "");
  EXPECT_EQ(found(lost + got(9000, will)), "false_will");
  EXPECT_EQ(found(lost + back), "");
  EXPECT_EQ(found(lost + back + got(11'000, will)), "false_will");
  EXPECT_EQ(found(lost + connected(20'000, "d#2", stored, "present")), "missing_will");
}

TEST(Wills, NoneFollowsAMessageOfALaterConnection) {
  const std::string back =
      device + "5 close d#1" + connected(6, "d#2", stored, "present") + sent(7, a1, "d#2");
  EXPECT_EQ(found(back + got(8, will) + got(9, a1)), "");
  EXPECT_EQ(found(back + got(8, a1) + got(9, will)), "late_will");
}

TEST(Faults, NoneExcusesADuplicate) {
  const std::string twice =
      sent(5, a2) + got(6, a2) + "7 fault n1 kind=kill\n8 heal n1" + got(9, a2);
  EXPECT_EQ(found(twice, mode::mqtt), "duplicate");
  EXPECT_NE(judge(twice, mode::postgresql).text().find("found duplicate 1\n"), std::string::npos);
}

}  // namespace
}  // namespace dunlin::history
