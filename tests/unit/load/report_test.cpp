#include "load/report.hpp"

#include <gtest/gtest.h>

namespace dunlin::load {
namespace {

outcome good() {
  outcome r;
  r.drained = drain_end::complete;
  r.checked.sent = r.checked.acknowledged = r.checked.expected = 10;
  r.latency.delivery.add(2'000'000);
  return r;
}

options with_qos(uint8_t qos) {
  options o;
  o.what = scenario::fan_in;
  o.qos = o.subscribe_qos = qos;
  return o;
}

TEST(Report, HasMeansAndTheConnectLatency) {
  outcome r = good();
  r.latency.connect.add(1 << 20);
  const std::string text = to_text(with_qos(1), r), json = to_json(with_qos(1), r);
  EXPECT_NE(text.find("\nconnect             1.049 "), std::string::npos) << text;
  EXPECT_NE(text.find("\nmean, ms       delivery 2.000, connect 1.049\n"), std::string::npos)
      << text;
  EXPECT_NE(json.find(R"("connect_ms": {"count": 1, "mean": 1.048576,)"), std::string::npos)
      << json;
}

TEST(Judge, PassesWhatIsComplete) { EXPECT_EQ(judge(with_qos(1), good()), ok); }

TEST(Judge, FailsWhenClientsFailed) {
  outcome r = good();
  r.checked.failed_clients = 1;
  EXPECT_EQ(judge(with_qos(1), r), failed);
  r = good();
  r.error = "not all clients could connect";
  EXPECT_EQ(judge(with_qos(1), r), failed);
}

TEST(Judge, LossComesBeforeLesserFaults) {
  outcome r = good();
  r.checked.missing = r.checked.reordered = 1;
  EXPECT_EQ(judge(with_qos(0), r), loss);
}

TEST(Judge, WhatWasCutOffIsNotASuccess) {
  outcome r = good();
  r.drained = drain_end::cut_off;
  EXPECT_EQ(judge(with_qos(0), r), loss);
  EXPECT_NE(to_json(with_qos(0), r).find("\"verified\": false"), std::string::npos);
  r.checked.missing = 4;
  EXPECT_NE(to_text(with_qos(0), r).find("not known"), std::string::npos);
  EXPECT_EQ(to_text(with_qos(0), r).find("4 lost"), std::string::npos);
}

TEST(Judge, AnUnansweredPublishIsNotASuccess) {
  outcome r = good();
  r.checked.acknowledged = 9;
  EXPECT_EQ(judge(with_qos(1), r), loss);
  EXPECT_EQ(judge(with_qos(0), r), ok);
}

TEST(Judge, DuplicatesFailAtQos2Only) {
  outcome r = good();
  r.checked.duplicates = 1;
  EXPECT_EQ(judge(with_qos(0), r), ok);
  EXPECT_EQ(judge(with_qos(1), r), ok);
  EXPECT_EQ(judge(with_qos(2), r), duplicate);
}

TEST(Judge, ReorderingFails) {
  outcome r = good();
  r.checked.reordered = 1;
  EXPECT_EQ(judge(with_qos(1), r), reordered);
}

TEST(Judge, HoldsTheLatencyGoal) {
  options o = with_qos(1);
  o.goal_p99_ms = 3;
  EXPECT_EQ(judge(o, good()), ok);
  o.goal_p99_ms = 1;
  EXPECT_EQ(judge(o, good()), goal_missed);
  o.goal_p99_ms = 3;
  outcome unsent = good();
  unsent.checked.unsent = 1;  // its latency is not in the figures
  EXPECT_EQ(judge(o, unsent), goal_missed);
  outcome nothing = good();
  nothing.latency = {};
  EXPECT_EQ(judge(o, nothing), goal_missed);
}

TEST(Judge, ANodeThatWentAwayIsToldAndIsNoFailure) {
  outcome r = good();
  r.checked.nodes = {{"a", 5, 0, 0, "", false}, {"b", 5, 5, 0, "closed by the broker", true}};
  r.checked.paths.resize(4);
  EXPECT_EQ(judge(with_qos(1), r), ok);
  EXPECT_NE(to_text(with_qos(1), r).find("b: down: 5 connections ended"), std::string::npos);
  EXPECT_NE(to_json(with_qos(1), r).find("\"went_away\": true"), std::string::npos);
  r.checked.expected = 0;
  EXPECT_EQ(judge(with_qos(1), r), failed);
  EXPECT_NE(to_text(with_qos(1), r).find("error          nothing to check"), std::string::npos);
}

TEST(Json, EscapesWhatTheBrokerSaid) {
  outcome r = good();
  r.checked.first_error = "a \"quoted\"\nline";
  EXPECT_NE(to_json(with_qos(0), r).find(R"("a \"quoted\"\nline")"), std::string::npos);
}

}  // namespace
}  // namespace dunlin::load
