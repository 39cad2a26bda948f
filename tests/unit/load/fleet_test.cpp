#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "load/arrivals.hpp"
#include "load/capacity.hpp"
#include "load/clock.hpp"
#include "load/driven.hpp"
#include "load/fleet_schedule.hpp"
#include "load/held.hpp"
#include "load/identity.hpp"
#include "load/merge.hpp"
#include "load/rule_log.hpp"
#include "load/unanswered.hpp"

namespace dunlin::load {
namespace {

using testing::HasSubstr;

parsed parse_fleet(std::vector<const char*> words) {
  words.insert(words.begin(), {"dunlin-load", "fleet"});
  return parse(int(words.size()), words.data());
}

options fleet_with(std::vector<const char*> words) {
  return parse_fleet(std::move(words)).value.value();
}

TEST(FleetOptions, RejectWhatCannotBeVerified) {
  EXPECT_THAT(parse_fleet({"--rate=0"}).message, HasSubstr("above 0"));
  EXPECT_THAT(parse_fleet({"--clean"}).message, HasSubstr("miss their commands"));
  EXPECT_THAT(parse_fleet({"--clients=5"}).message, HasSubstr("does not apply"));
  EXPECT_THAT(parse_fleet({"--reconnect-rate=600"}).message, HasSubstr("over half"));
  EXPECT_THAT(parse_fleet({"--password=5%"}).message, HasSubstr("--password: unknown"));
  const char* other[] = {"dunlin-load", "pairs", "--devices=5"};
  EXPECT_THAT(parse(3, other).message, HasSubstr("--devices applies only"));
}

TEST(FleetOptions, RejectImpatienceThatCannotWork) {
  EXPECT_FALSE(fleet_with({}).fleet.times_responses());
  EXPECT_THAT(parse_fleet({"--ack-timeout=1", "--qos=0"}).message, HasSubstr("needs --qos"));
  EXPECT_THAT(parse_fleet({"--ping-timeout=1", "--keep-alive=0"}).message, HasSubstr("above 0"));
  EXPECT_THAT(parse_fleet({"--retransmit=1", "--qos=2"}).message, HasSubstr("needs --qos 1"));
  EXPECT_THAT(parse_fleet({"--retransmit=1", "--window=32768"}).message, HasSubstr("below"));
  EXPECT_THAT(parse_fleet({"--retry-delay=1"}).message, HasSubstr("needs --reconnect"));
  EXPECT_THAT(parse_fleet({"--will-topic=%x"}).message, HasSubstr("--will-topic: unknown"));
  std::vector<device> devices;
  EXPECT_THAT(make_devices(fleet_with({"--will-topic=#"}), "d", devices), HasSubstr("not a valid"));
}

TEST(Unanswered, ARetransmissionDoesNotRestartTheWait) {
  unanswered u(2);
  u.published(7, 100);
  u.published(8, 105);
  EXPECT_TRUE(u.retransmit(7, 110, 10));
  EXPECT_FALSE(u.retransmit(8, 110, 10));
  EXPECT_FALSE(u.retransmit(7, 119, 10));
  EXPECT_EQ(u.message_wait(7, 119), 19U);
  EXPECT_TRUE(u.copy_answered());
  EXPECT_FALSE(u.copy_answered());
}

TEST(Unanswered, TheOldestPingOfTheConnectionCounts) {
  unanswered u(1);
  u.pinged(100);
  u.pinged(130);
  EXPECT_EQ(u.ping_wait(140), 40U);
  u.ping_answered();
  EXPECT_EQ(u.ping_wait(140), 10U);
  u.connected();
  EXPECT_EQ(u.ping_wait(140), 0U);
}

TEST(FleetOptions, LeaveTimeToConnect) {
  EXPECT_GT(fleet_with({"--connect-rate=2"}).setup_max, 500);
  EXPECT_THAT(parse_fleet({"--connect-rate=2", "--setup-max=60"}).message, HasSubstr("501 s"));
}

TEST(Pattern, ReplacesPlaceholdersOnce) {
  EXPECT_EQ(expand("%u/%c/%n/%04n/%01n/%%n", {17, "%c", "id"}), "%c/id/17/0017/17/%n");
  for (const char* wrong : {"%", "%x", "%04", "%04u"}) EXPECT_FALSE(expand(wrong, {0, "", ""}));
}

std::string from_file(const char* text, std::vector<device>& out, uint32_t first = 0) {
  options o = fleet_with({"--devices=2", "--password=p%n"});
  o.workers = 2;
  o.worker = 1;
  o.fleet.first_device = first;
  o.fleet.credentials = testing::TempDir() + "/devices.csv";
  std::ofstream(o.fleet.credentials) << text;
  out.clear();
  return make_devices(o, "", out);
}

TEST(Credentials, GiveEachWorkerItsLines) {
  std::vector<device> d;
  ASSERT_EQ(from_file("name,password\r\na,1\r\nb,2\r\n\r\nc,\"%,\"\"\"\r\nd,\r\ne,5", d), "");
  ASSERT_EQ(d.size(), 2u);
  EXPECT_EQ(d[0].login.password, "%,\"");
  EXPECT_EQ(d[0].report_topic, "reports/c");
  EXPECT_EQ(d[1].login.password, "p3");
}

TEST(Credentials, BeginAtTheFirstDevice) {
  std::vector<device> d;
  ASSERT_EQ(from_file("name\na\nb\nc\nd\ne\n", d, 1), "");
  EXPECT_EQ(d[0].login.user, "d");
  EXPECT_EQ(d[0].login.password, "p3");
  EXPECT_THAT(from_file("name\na\nb\nc\nd\ne\n", d, 2), HasSubstr("needs 6"));
}

TEST(Credentials, IgnoreCaseAndSpacesInTheHeader) {
  std::vector<device> d;
  ASSERT_EQ(from_file("name, Password\na,1\nb,2\nc,X\nd,4\n", d), "");
  EXPECT_EQ(d[0].login.password, "X");
}

TEST(Credentials, AreReadAsTheImportOfUsersReadsThem) {
  for (const char* file :
       {"Fleet\r\n\r\nUser Name;Password\r\na;1\r\n;\r\nb;2\r\nUser Name;Password\r\nc;-X\r\nd\r\n",
        "name, password\ra, 1\rTotal, 1\rb, 2\r c , -X\rd, 4\r",
        "name,password,escaped\na,1,\nb,2,\nc,'-X,true\nd,4,\n"}) {
    std::vector<device> d;
    ASSERT_EQ(from_file(file, d), "") << file;
    EXPECT_EQ(d[0].login.user, "c") << file;
    EXPECT_EQ(d[0].login.password, "-X") << file;
  }
}

TEST(Credentials, SayWhatIsWrong) {
  std::vector<device> d;
  EXPECT_THAT(from_file("a,1\n", d), HasSubstr(":1: the header"));
  EXPECT_THAT(from_file("name\na,1\n", d), HasSubstr(":2: the number of cells"));
  EXPECT_THAT(from_file("name\n\"a\n", d), HasSubstr(":2: a quotation mark"));
  EXPECT_THAT(from_file("name\na\n", d), HasSubstr("needs 4"));
  EXPECT_THAT(from_file("name\na\nb\nc\nc\n", d), HasSubstr("two devices"));
  EXPECT_THAT(from_file("name\na\nb\nc\n#\n", d), HasSubstr("not a valid topic"));
}

TEST(Capacity, ExplainsPortsAndFiles) {
  const machine_limits usual{2'000'000, 28'232};
  const auto check = [&](std::vector<const char*> words) {
    return check_capacity(fleet_with(std::move(words)), usual);
  };
  EXPECT_THAT(check({"--devices=1000000", "--reconnect-rate=0"}), HasSubstr("36 workers"));
  EXPECT_EQ(check({"--devices=25000"}), "");
  EXPECT_THAT(check({"--devices=25000", "--reconnect-rate=100"}), HasSubstr("31050 local ports"));
  EXPECT_EQ(check({"--devices=50000", "--target=127.0.0.1:1,127.0.0.1:2"}), "");
  EXPECT_EQ(check({"--devices=50000", "--per-address=20000"}), "");
  EXPECT_THAT(check_capacity(fleet_with({}), {1024, 28'232}), HasSubstr("ulimit -Hn"));
}

TEST(DeviceMoments, HaveTheRateInAPartOfTheRound) {
  const auto at = device_moments(10'000, 1);
  EXPECT_EQ(std::ranges::count_if(at, [](double m) { return m < 160; }), 160);
  EXPECT_NE(at, device_moments(10'000, 2));
}

TEST(CommandInbox, TakesOnlyItsOwn) {
  command_inbox in(9, 1, 3);
  EXPECT_EQ(in.got(9, 4), arrival::first);
  EXPECT_EQ(in.got(9, 4), arrival::again);
  EXPECT_EQ(in.got(9, 5), arrival::not_for_this_receiver);
  EXPECT_EQ(in.got(8, 1), arrival::not_for_this_receiver);
  EXPECT_EQ(in.stream().missing_below(in.own_below(7)), 1u);
  EXPECT_EQ(in.stream().missing_below(in.own_below(8)), 2u);
}

std::vector<planned_disconnect> disconnects_of(const options& o, uint32_t thread = 0) {
  std::vector<planned_disconnect> all;
  disconnect_schedule s(o, thread, o.fleet.devices / o.threads,
                        [&](uint32_t device) { return device % o.threads == thread; });
  for (; s.next(); s.advance()) all.push_back(s.next().value_or(planned_disconnect{}));
  return all;
}

TEST(DisconnectSchedule, MeetsARareCommand) {
  const auto all = disconnects_of(fleet_with({"--devices=20"}));  // a command every 5 s
  ASSERT_EQ(all.size(), 1u);
  EXPECT_EQ(all[0].device, 5u);
  EXPECT_DOUBLE_EQ(all[0].at, 24.5);
}

TEST(DisconnectSchedule, KeepsTheRateAndLeavesCommandsForConnectedDevices) {
  for (const char* commands : {"--command-rate=0.2", "--command-rate=3", "--command-rate=900"}) {
    const options o = fleet_with({"--reconnect-rate=4", "--warmup=0", "--threads=2", commands});
    const auto all = disconnects_of(o, 1);
    EXPECT_EQ(all.size(), 120u);
    EXPECT_TRUE(std::ranges::is_sorted(all, {}, &planned_disconnect::at));
    const auto named =
        std::ranges::count_if(all, [](const auto& d) { return d.device.has_value(); });
    EXPECT_GT(named, 0);
    EXPECT_LE(double(named), std::min(60.0, o.fleet.command_rate * 30));
    for (const auto& d : all) EXPECT_EQ(d.device.value_or(1) % 2, 1u);
  }
}

TEST(Untested, NamesWhatNoWorkerHasExercised) {
  const options o = fleet_with({});
  outcome all, other;
  EXPECT_THAT(untested(o, all),
              testing::ElementsAre(HasSubstr("reconnecting"), HasSubstr("offline delivery")));
  other.fleet.returns = other.fleet.commands_offline = 1;
  ASSERT_TRUE(add(write(other), all));
  EXPECT_TRUE(untested(o, all).empty());
}

TEST(Instruction, IsReadWholeOrRejected) {
  for (const char* line : {"counts", "report 0", "report 25", "upload 10 20", "reconnect "})
    EXPECT_TRUE(parse_instruction(line)) << line;
  for (const char* line :
       {"", "report", "report 2.5", "upload 0 1", "upload 1 -1", "counts 1", "x"})
    EXPECT_FALSE(parse_instruction(line)) << line;
}

TEST(PlannedAbsence, ExcusesOnlyItsOwnTime) {
  const planned_absence a{100, 200};
  EXPECT_EQ(a.elapsed(150, 230), 30u);
  EXPECT_EQ(a.elapsed(10, 230), 120u);
  EXPECT_EQ(a.elapsed(210, 230), 20u);
}

TEST(RuleLog, CountsNothingOfAnInvalidBatch) {
  const options o;
  run_state state;
  rule_log log(o, state);
  for (const char* body : {"", "[]", R"({"messages": 1})"}) EXPECT_FALSE(log.note_batch(body));
  EXPECT_TRUE(log.note_batch(R"({"messages": [1, {"payloadBase64": "?"}, {"payload": 2}]})"));
  EXPECT_EQ(log.foreign(), 3u);
  EXPECT_EQ(state.from_rule.load(), 0u);
}

TEST(RuleLog, TimesTheReportsOfAWorkerWithAnotherClock) {
  constexpr uint64_t ahead = 9'000 * second_ns;
  options o;
  o.workers = 2;
  run_state state;
  state.clock_offsets.push_back(0 - ahead);
  state.times.end = UINT64_MAX;
  state.now = phase::publish;
  rule_log log(o, state);
  const stamp s{1, 0, 0, now_ns() + ahead - 4 * second_ns};
  log.note({reinterpret_cast<const char*>(&s), sizeof s});
  EXPECT_GE(log.latency().max(), 4 * second_ns);
  EXPECT_LT(log.latency().max(), ahead);
}

// The verdict of two workers, of which the second has this fault.
exit_code with_fault(const std::function<void(outcome&)>& fault) {
  outcome all, other;
  all.fleet.reports = 100;
  fault(other);
  EXPECT_TRUE(add(write(other), all));
  return judge(fleet_with({}), all);
}

TEST(Held, NeedsEveryPartOfTheLoad) {
  EXPECT_EQ(with_fault([](outcome&) {}), ok);
  for (const auto h : {&latencies::lateness, &latencies::acknowledge, &latencies::delivery,
                       &latencies::command, &latencies::reconnect}) {
    EXPECT_EQ(with_fault([&](outcome& r) { (r.latency.*h).add(900'000'000); }), ok);
    EXPECT_EQ(with_fault([&](outcome& r) { (r.latency.*h).add(1'100'000'000); }), not_held);
  }
  EXPECT_EQ(with_fault([](outcome& r) { r.checked.unsent = 1; }), not_held);
  EXPECT_EQ(with_fault([](outcome& r) { r.fleet.reconnects_skipped = 1; }), not_held);
  EXPECT_EQ(with_fault([](outcome& r) { r.fleet.outage_us = 590'000'000; }), ok);
  EXPECT_EQ(with_fault([](outcome& r) { r.fleet.outage_us = 610'000'000; }), not_held);
  EXPECT_EQ(with_fault([](outcome& r) { r.fleet.sessions_lost = 1; }), loss);
  EXPECT_EQ(with_fault([](outcome& r) { r.fleet.not_resumed = 1; }), failed);
  EXPECT_EQ(judge(fleet_with({}), outcome()), not_held);
}

TEST(Held, SeesAShortStallInALongRun) {
  const auto stall = [](outcome& r) {
    r.latency.delivery.add(1'000'000, 360'000);
    r.latency.delivery.add(1'800'000'000, 80);
  };
  EXPECT_EQ(with_fault(stall), not_held);
}

TEST(Held, ChangesOnlyTheVerdictOfOtherScenarios) {
  options o;
  o.what = scenario::pairs;
  outcome r;
  r.start_skew_s = 2;
  EXPECT_EQ(judge(o, r), ok);
  EXPECT_THAT(verdict_text(o, r), HasSubstr("NOT HELD"));
}

}  // namespace
}  // namespace dunlin::load
