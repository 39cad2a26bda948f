#include "rules/inbound/inbound.hpp"

#include <gtest/gtest.h>

#include <caf/scheduler/test_coordinator.hpp>
#include <future>

#include "rules/change_rule.hpp"
#include "rules/inbound/verdict.hpp"
#include "tests/fakes/fake_queue.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::rules {
namespace {

using namespace std::chrono_literals;

struct ingress_log {
  std::vector<inject> got;
  std::vector<caf::typed_response_promise<injected>> open;
  bool pauses = false;  // it keeps inject::pause
};

// Answers the request that waits longest when it is sent an `injected`.
using held_ingress_actor = ingress_actor::extend<caf::reacts_to<injected>>;

held_ingress_actor::behavior_type held_ingress(held_ingress_actor::pointer self,
                                               std::shared_ptr<ingress_log> log) {
  return {
      [self, log](const inject& i) {
        log->got.push_back(i);
        if (!log->pauses) log->got.back().pause.reset();
        return log->open.emplace_back(self->make_response_promise<injected>());
      },
      [log](const injected& answer) {
        if (log->open.empty()) return;
        log->open.front().deliver(answer);
        log->open.erase(log->open.begin());
      },
  };
}

class InboundTest : public ::testing::Test {
 protected:
  struct config : caf::actor_system_config {
    config() { set("scheduler.policy", caf::atom("testing")); }
  };

  InboundTest() {
    proto::Store never;
    never.set_sync(proto::Store::NEVER);
    auto s = spool::open({.path = dir_ / "s", .sync = never});
    store_ = *s;
    EXPECT_TRUE(store_->attach("in").ok());
  }
  ~InboundTest() override {
    while (!log_->open.empty()) answer({});
    if (actor_) caf::anon_send(actor_, stop{});
    sched_.run();
    queue_->close();
    settle_spool();
    sched_.trigger_timeouts();
    sched_.run();
    caf::anon_send_exit(ingress_, caf::exit_reason::user_shutdown);
    sched_.run();
  }

  void start(proto::Rule::Unroutable policy = proto::Rule::ACK) {
    inbound_config c;
    rule_.set_id("in");
    rule_.set_type(proto::Rule::INBOUND);
    rule_.set_topic("sensors");
    rule_.set_queue("down");
    rule_.set_group("g");
    rule_.set_unroutable(policy);
    c.rule = rule_;
    c.queue = queue_;
    c.store = store_;
    c.ingress = ingress_;
    c.commands.report = [this](const std::vector<failed_command>& all, const auto& done) {
      reported_.insert(reported_.end(), all.begin(), all.end());
      done(stores_receipts_);
    };
    c.wall_ms = [this] { return now_ms_; };
    actor_ = spawn_inbound(system_, std::move(c));
    sched_.run();
  }
  // As a reload does.
  void change(std::shared_ptr<message_queue> queue, bool removed = false, bool serving = true) {
    caf::anon_send(caf::actor_cast<caf::actor>(actor_),
                   change_rule{rule_, std::move(queue), removed, serving});
    sched_.run();
  }
  // What the spool has to say has been said, and heard.
  void settle_spool() {
    std::promise<void> done;
    store_->add_dead_letters("in", {}, [&](absl::Status) { done.set_value(); });
    done.get_future().wait();
    sched_.run();
  }
  static queue_message message(const std::string& id, uint32_t attempt = 1,
                               std::vector<property> p = {}) {
    queue_message m;
    m.body = "body of " + id;
    m.message_id = m.receipt = id;
    m.attempt = attempt;
    m.properties = std::move(p);
    return m;
  }
  void give(std::vector<queue_message> all) {
    ASSERT_TRUE(queue_->give(std::move(all)));
    sched_.run();
  }
  void answer(std::vector<injection> results) {
    ASSERT_FALSE(log_->open.empty());
    caf::anon_send(ingress_, injected{std::move(results)});
    sched_.run();
  }
  rule_status status() {
    rule_status s;
    caf::scoped_actor self{system_};
    auto r = self->request(actor_, caf::infinite, describe{});
    sched_.run();
    r.receive([&](const rule_status& x) { s = x; },
              [&](const caf::error& e) { ADD_FAILURE() << system_.render(e); });
    return s;
  }
  std::vector<std::string> acked() const {
    std::vector<std::string> ids;
    for (auto& m : queue_->acked) ids.push_back(m.receipt);
    return ids;
  }
  using list = std::vector<std::string>;

  temp_dir dir_;
  proto::Rule rule_;
  std::shared_ptr<fake_queue> queue_ = std::make_shared<fake_queue>();
  std::shared_ptr<spool> store_;
  config config_;
  caf::actor_system system_{config_};
  caf::scheduler::test_coordinator& sched_ =
      dynamic_cast<caf::scheduler::test_coordinator&>(system_.scheduler());
  std::shared_ptr<ingress_log> log_ = std::make_shared<ingress_log>();
  held_ingress_actor ingress_ = system_.spawn(held_ingress, log_);
  inbound_actor actor_;
  std::vector<failed_command> reported_;
  bool stores_receipts_ = true;
  int64_t now_ms_ = 1'000'000;
};

TEST_F(InboundTest, AcknowledgesWhatIsMetAndNeverBefore) {
  start();
  EXPECT_EQ(queue_->waiting(), 4u);
  give({message("1"), message("2", 1, {{"mqttSecondTopic", "/p2p/c1"}})});
  ASSERT_EQ(log_->got.size(), 1u);
  EXPECT_EQ(log_->got[0].messages[1].topic, "sensors/p2p/c1");
  EXPECT_TRUE(acked().empty());
  EXPECT_EQ(status().lag, 2u);
  EXPECT_EQ(queue_->waiting(), 3u);  // its next receive waits for this answer
  answer({injection::met, injection::met});
  EXPECT_EQ(acked(), (list{"1", "2"}));
  EXPECT_EQ(queue_->waiting(), 4u);
  auto s = status();
  EXPECT_EQ(s.taken, 2u);
  EXPECT_EQ(s.sent, 2u);
  EXPECT_EQ(s.lag, 0u);
  EXPECT_EQ(s.state, "running");
}

TEST_F(InboundTest, AsksAsManyPlacesAtOnceAsTheQueueNeeds) {
  rule_.set_in_flight_max(4);
  start();
  EXPECT_EQ(queue_->waiting(), 1u);
  EXPECT_EQ(queue_->last_receive.calls, 1u);
  ASSERT_TRUE(queue_->answer_receive({{}, {}, 3}));
  sched_.run();
  EXPECT_EQ(queue_->waiting(), 3u);
  EXPECT_EQ(queue_->last_receive.calls, 3u);
}

TEST_F(InboundTest, AnUnreadableBodyIsADeadLetterThatSaysWhy) {
  start();
  auto m = message("1");
  m.unreadable = "damaged";
  give({std::move(m)});
  settle_spool();
  EXPECT_TRUE(log_->got.empty());
  EXPECT_EQ(store_->count_dead_letters("in").messages, 1u);
  EXPECT_EQ(acked(), list{"1"});
}

TEST_F(InboundTest, ABatchThatTakesLongIsReportedAndNotRepeated) {
  start();
  give({message("1"), message("2")});
  sched_.advance_time(30s);
  sched_.run();
  EXPECT_TRUE(acked().empty());
  EXPECT_TRUE(queue_->nacks.empty());
  EXPECT_EQ(status().state, "retrying");
  answer({injection::met, injection::met});
  EXPECT_EQ(status().state, "running");
  EXPECT_EQ(acked(), (list{"1", "2"}));
  EXPECT_EQ(queue_->waiting(), 4u);
}

TEST_F(InboundTest, RefusedComesAgainLaterEachTime) {
  start();
  give({message("1", 1), message("2", 3)});
  answer({injection::refused, injection::refused});
  ASSERT_EQ(queue_->nacks.size(), 2u);
  EXPECT_EQ(queue_->nacks[0].delay, 1s);
  EXPECT_EQ(queue_->nacks[1].delay, 4s);
  EXPECT_TRUE(acked().empty());
}

TEST_F(InboundTest, RefusedTooOftenIsADeadLetter) {
  start();
  give({message("1", inbound_attempts_max)});
  answer({injection::refused});
  settle_spool();
  sched_.run();
  EXPECT_EQ(store_->count_dead_letters("in").messages, 1u);
  EXPECT_EQ(acked(), list{"1"});
}

TEST_F(InboundTest, WhatSomeTookIsAcknowledgedAndWhatAllRefusedIsADeadLetter) {
  start();
  give({message("1"), message("2")});
  answer({injection::partial, injection::rejected});
  EXPECT_EQ(acked().front(), "1");
  settle_spool();
  EXPECT_EQ(acked(), (list{"1", "2"}));
  EXPECT_TRUE(queue_->nacks.empty());
  EXPECT_EQ(store_->count_dead_letters("in").messages, 1u);
  EXPECT_EQ(status().refused, 2u);
}

TEST_F(InboundTest, AcknowledgesButReceivesNothingWhileTheBrokerKeepsThePause) {
  rule_.set_in_flight_max(4);
  log_->pauses = true;
  start();
  give({message("1")});
  answer({injection::met});
  EXPECT_EQ(acked(), list{"1"});
  EXPECT_EQ(queue_->waiting(), 0u);
  log_->got.clear();
  sched_.run();
  EXPECT_EQ(queue_->waiting(), 1u);
}

TEST_F(InboundTest, WithFullDeadLettersItGivesTheMessageBackAndWaitsForRoom) {
  rule_.set_in_flight_max(4);
  rule_.set_dead_letters_max(1);
  start();
  give({message("1"), message("2")});
  answer({injection::rejected, injection::rejected});
  settle_spool();
  EXPECT_EQ(acked(), list{"1"});
  ASSERT_EQ(queue_->nacks.size(), 1u);
  sched_.advance_time(5s);
  sched_.run();
  EXPECT_EQ(status().state, "blocked");
  EXPECT_EQ(queue_->waiting(), 0u);
  store_->remove_dead_letters("in", 1, store_->count_dead_letters("in"),
                              [](const absl::Status&) {});
  settle_spool();
  sched_.advance_time(1s);
  sched_.run();
  EXPECT_EQ(status().state, "running");
  EXPECT_EQ(queue_->waiting(), 1u);
}

TEST_F(InboundTest, ADeadLetterIsWrittenWithoutItsReceiptBeforeTheQueueGivesUp) {
  rule_.set_commands(true);
  stores_receipts_ = false;
  start();
  give({message("1", inbound_attempts_max - 1, {{"dunlinCommandId", "a"}}),
        message("2", inbound_attempts_max, {{"dunlinCommandId", "b"}})});
  answer({injection::invalid, injection::invalid});
  settle_spool();
  EXPECT_EQ(reported_.size(), 2u);
  EXPECT_EQ(store_->count_dead_letters("in").messages, 1u);
  EXPECT_EQ(acked(), list{"2"});
  ASSERT_EQ(queue_->nacks.size(), 1u);
  EXPECT_EQ(queue_->nacks[0].message.receipt, "1");
}

TEST_F(InboundTest, AnExpiredMessageWithoutItsReceiptIsADeadLetterBeforeTheQueueGivesUp) {
  rule_.set_commands(true);
  stores_receipts_ = false;
  start();
  const std::vector<property> short_lived{{"dunlinCommandId", "a"},
                                          {"mqtt5MsgExpireInterval", "1"}};
  std::vector both{message("1", inbound_attempts_max - 1, short_lived),
                   message("2", inbound_attempts_max, short_lived)};
  for (queue_message& m : both) m.born_ms = 1;
  give(both);
  settle_spool();
  EXPECT_EQ(store_->count_dead_letters("in").messages, 1u);
  EXPECT_EQ(acked(), list{"2"});
  ASSERT_EQ(queue_->nacks.size(), 1u);
  EXPECT_EQ(queue_->nacks[0].message.receipt, "1");
}

TEST_F(InboundTest, WhatExpiresInTheBrokerIsNoDeadLetterWhateverTheClockOfTheBackend) {
  start(proto::Rule::DEAD_LETTER);
  std::vector<queue_message> all;
  for (const int64_t born_ms : {int64_t{0}, now_ms_, now_ms_ + 60'000})
    all.emplace_back(message("1", 1, {{"mqtt5MsgExpireInterval", "5"}})).born_ms = born_ms;
  give(all);
  now_ms_ += 5000;
  answer({injection::no_receiver, injection::no_receiver, injection::no_receiver});
  settle_spool();
  EXPECT_EQ(status().expired, 3u);
  EXPECT_EQ(acked().size(), 3u);
  EXPECT_EQ(store_->count_dead_letters("in").messages, 0u);
}

TEST_F(InboundTest, ARedeliveryThatReachesNobodyIsUnconfirmed) {
  using kind = failed_command::kind;
  rule_.set_commands(true);
  start();
  const property id{"dunlinCommandId", "a"};
  for (const uint32_t attempt : {1u, 2u}) {
    auto late = message("1", attempt, {id, {"mqtt5MsgExpireInterval", "1"}});
    late.born_ms = 1;
    give({late, message("2", attempt, {id}), message("3", attempt, {id})});
    answer({injection::no_receiver, injection::rejected});
    settle_spool();
  }
  std::vector<std::pair<kind, std::string>> got;
  got.reserve(reported_.size());
  for (const failed_command& f : reported_) got.emplace_back(f.what, f.reason);
  const decltype(got) expected{{kind::expired, ""},
                               {kind::dropped, "no_receiver"},
                               {kind::dropped, "refused"},
                               {kind::unconfirmed, "expired"},
                               {kind::unconfirmed, "no_receiver"},
                               {kind::unconfirmed, "refused"}};
  EXPECT_EQ(got, expected);
}

TEST_F(InboundTest, RedeliveriesAddNoReceiptsWhileTheDeadLettersAreFull) {
  rule_.set_commands(true);
  rule_.set_dead_letters_max(1);
  start();
  const auto deliver = [this](uint32_t attempt) {
    give({message("2", attempt, {{"dunlinCommandId", "a"}})});
    answer({injection::invalid});
    settle_spool();
  };
  give({message("1")});
  answer({injection::invalid});
  for (const uint32_t attempt : {1u, 2u, 3u}) {
    deliver(attempt);
    EXPECT_EQ(reported_.size(), 1u);
    EXPECT_EQ(queue_->nacks.size(), attempt);
  }
  store_->remove_dead_letters("in", 1, store_->count_dead_letters("in"),
                              [](const absl::Status&) {});
  settle_spool();
  sched_.advance_time(1s);
  sched_.run();
  deliver(4);
  EXPECT_EQ(reported_.size(), 2u) << "the rule cannot know that the first one was stored";
  EXPECT_EQ(acked(), (list{"1", "2"}));
}

TEST_F(InboundTest, NoReceiverIsAcknowledgedWhenTheRuleSaysSo) {
  start(proto::Rule::ACK);
  give({message("1")});
  answer({injection::no_receiver});
  EXPECT_EQ(acked(), list{"1"});
  EXPECT_EQ(store_->count_dead_letters("in").messages, 0u);
}

TEST_F(InboundTest, NoReceiverIsADeadLetterWhenTheRuleSaysSo) {
  start(proto::Rule::DEAD_LETTER);
  give({message("1")});
  answer({injection::no_receiver});
  settle_spool();
  auto letters = store_->list_dead_letters("in", 10);
  ASSERT_TRUE(letters.ok());
  ASSERT_EQ(letters->size(), 1u);
  EXPECT_EQ((*letters)[0].reason, "no device receives it");
  EXPECT_EQ(acked(), list{"1"});
  EXPECT_EQ(status().dead_letters, 1u);
}

TEST_F(InboundTest, UnmappableIsADeadLetterWithTheReasonAndIsNotInjected) {
  start();
  give({message("1", 1, {{"qoslevel", "9"}}), message("2")});
  ASSERT_EQ(log_->got.size(), 1u);
  EXPECT_EQ(log_->got[0].messages.size(), 1u);
  settle_spool();
  auto letters = store_->list_dead_letters("in", 10);
  ASSERT_EQ(letters->size(), 1u);
  EXPECT_NE((*letters)[0].reason.find("qoslevel"), std::string::npos);
  EXPECT_EQ(acked(), list{"1"});
}

TEST_F(InboundTest, ExpiredIsAcknowledgedAndCounted) {
  start();
  auto m = message("1", 1, {{"mqtt5MsgExpireInterval", "5"}});
  m.born_ms = 1'000'000 - 6000;
  give({m});
  EXPECT_TRUE(log_->got.empty());
  EXPECT_EQ(acked(), list{"1"});
  EXPECT_EQ(status().expired, 1u);
}

TEST_F(InboundTest, MisconfiguredQueueIsAskedSlowly) {
  start();
  ASSERT_TRUE(
      queue_->answer_receive({{outcome::misconfigured, 40402, "no group g: create it"}, {}}));
  sched_.run();
  EXPECT_EQ(queue_->waiting(), 3u);
  EXPECT_EQ(status().state, "misconfigured");
  EXPECT_EQ(status().last_error, "no group g: create it");
  sched_.advance_time(9s);
  sched_.run();
  EXPECT_EQ(queue_->waiting(), 3u);
  sched_.advance_time(1s);
  sched_.run();
  EXPECT_EQ(queue_->waiting(), 4u);
}

TEST_F(InboundTest, PausedRuleGivesBackWhatItsOpenCallsBringAndAsksForNoMore) {
  start();
  rule_.set_paused(true);
  change(queue_);
  EXPECT_EQ(status().state, "paused");
  give({message("1")});
  EXPECT_TRUE(log_->got.empty());
  ASSERT_EQ(queue_->nacks.size(), 1u);
  EXPECT_EQ(queue_->waiting(), 3u);
  rule_.set_paused(false);
  change(queue_);
  EXPECT_EQ(status().state, "running");
  EXPECT_EQ(queue_->waiting(), 7u) << "the former calls are still open";
  for (int i = 0; i < 3; ++i) give({});
  EXPECT_EQ(queue_->waiting(), 4u) << "and end one by one";
}

TEST_F(InboundTest, TakesNothingWhileTheNodeServesNobody) {
  start();
  give({message("1")});
  change(queue_, false, false);
  EXPECT_EQ(status().state, "waiting");
  give({message("2")});
  EXPECT_EQ(log_->got.size(), 1u);
  ASSERT_EQ(queue_->nacks.size(), 1u);
  EXPECT_EQ(status().lag, 1u) << "the sessions do not have it yet";
  answer({injection::met});
  EXPECT_EQ(acked(), list{"1"});
  EXPECT_EQ(status().lag, 0u);
  change(queue_);
  EXPECT_EQ(status().state, "running");
}

TEST_F(InboundTest, AnotherQueueIsAskedAtOnceAndTheFormerOneGetsItsAcknowledgements) {
  start();
  give({message("1")});
  const auto other = std::make_shared<fake_queue>();
  change(other);
  EXPECT_EQ(other->waiting(), 4u);
  give({message("2")});
  answer({injection::met});
  answer({injection::met});
  EXPECT_EQ(acked(), (list{"1", "2"}));
  EXPECT_TRUE(other->acked.empty());
  change(queue_, true);
  EXPECT_EQ(status().state, "removed");
  other->close();
  sched_.run();
  EXPECT_EQ(other->waiting(), 0u);
}

TEST_F(InboundTest, FewerResultsThanMessagesGiveTheRestBack) {
  start();
  give({message("1"), message("2")});
  answer({injection::met});
  EXPECT_EQ(acked(), list{"1"});
  ASSERT_EQ(queue_->nacks.size(), 1u);
  EXPECT_EQ(queue_->nacks[0].message.receipt, "2");
}

}  // namespace
}  // namespace dunlin::rules
