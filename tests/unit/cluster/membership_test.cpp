#include "cluster/membership.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace dunlin::cluster {
namespace {

using news = proto::Gossip::News;

proto::Member process(const std::string& name, uint64_t incarnation = 1) {
  proto::Member m;
  m.set_name(name);
  m.set_incarnation(incarnation);
  m.set_address(name + ":7946");
  return m;
}

news about(const std::string& name, news::Standing s, uint32_t refutation = 0,
           uint64_t incarnation = 1) {
  news n;
  *n.mutable_member() = process(name, incarnation);
  n.set_standing(s);
  n.set_refutation(refutation);
  n.set_evidence("no answer");
  return n;
}

proto::Gossip gossip(const std::string& from, proto::Gossip::Kind kind,
                     const std::vector<news>& all = {}) {
  proto::Gossip g;
  g.set_kind(kind);
  *g.mutable_sender() = about(from, news::ALIVE);
  for (auto& n : all) *g.add_news() = n;
  return g;
}

// Node n1, which knows n2, n3 and n4. The test speaks for them.
class Membership : public ::testing::Test {
 protected:
  Membership() {
    for (auto name : {"n2", "n3", "n4"}) nodes_.meet(process(name), now_);
    nodes_.take_effects();
  }

  // The others answer every ping, except the silent ones.
  void pass(uint64_t ms, const std::vector<std::string>& silent) {
    for (auto end = now_ + ms; now_ < end;) {
      now_ += 100;
      nodes_.tick(now_);
      auto effects = take();
      for (auto& m : effects.messages) {
        bool answers = std::find(silent.begin(), silent.end(), m.to) == silent.end();
        if (answers && m.gossip.kind() == proto::Gossip::PING) {
          nodes_.receive(m.to, gossip(m.to, proto::Gossip::ACK), now_);
        }
      }
    }
  }

  void hear(const news& n) {
    nodes_.receive("n2", gossip("n2", proto::Gossip::NEWS, {n}), now_);
    take();
  }

  membership_effects take() {
    auto effects = nodes_.take_effects();
    for (auto& c : effects.changes) changes_.push_back(c);
    return effects;
  }

  standing of(const std::string& name) { return find(name).standing; }
  member find(const std::string& name) {
    for (auto& m : nodes_.members()) {
      if (m.process.name() == name) return m;
    }
    ADD_FAILURE() << name << " is unknown";
    return {};
  }

  uint64_t now_ = 1000;
  membership nodes_{process("n1"), {}, 1};
  std::vector<membership_effects::change> changes_;
};

const proto::Gossip* sent(const membership_effects& effects, const std::string& to,
                          proto::Gossip::Kind kind) {
  for (auto& m : effects.messages) {
    if (m.to == to && m.gossip.kind() == kind) return &m.gossip;
  }
  return nullptr;
}

TEST_F(Membership, ASilentNodeIsSuspectedAndThenDeadAndTheLogSaysWhoHadNoAnswer) {
  pass(3000, {"n3"});
  ASSERT_EQ(changes_.size(), 2u);
  EXPECT_EQ(changes_[0].standing, standing::suspected);
  EXPECT_EQ(changes_[1].standing, standing::dead);
  EXPECT_EQ(changes_[1].process.name(), "n3");
  auto& why = changes_[1].evidence;
  EXPECT_TRUE(why == "no response to n1 for 2.0 s, nor to n2, n4" ||
              why == "no response to n1 for 2.0 s, nor to n4, n2")
      << why;
}

TEST_F(Membership, ANodeWhoseTrafficArrivesIsNotGivenUpThoughItAnswersNoPing) {
  for (int i = 0; i < 100; ++i) {
    pass(100, {"n3"});
    nodes_.heard_from("n3", now_);
  }
  EXPECT_TRUE(changes_.empty());

  hear(about("n3", news::SUSPECTED));
  for (int i = 0; i < 100; ++i) {
    pass(100, {"n3"});
    nodes_.heard_from("n3", now_);
  }
  EXPECT_EQ(of("n3"), standing::suspected);
}

TEST_F(Membership, ANodeThatIsHeardIsOnlySuspectedWhenOthersSayThatItIsDead) {
  nodes_.heard_from("n3", now_);
  hear(about("n3", news::DEAD));
  EXPECT_EQ(of("n3"), standing::suspected);
  hear(about("n3", news::ALIVE, 1));
  EXPECT_EQ(of("n3"), standing::alive);
}

TEST_F(Membership, AProcessThatIsGoneIsDeadAtOnceAndOthersHearOfIt) {
  nodes_.heard_from("n3", now_);
  nodes_.process_gone(process("n3"), now_);
  auto effects = take();
  ASSERT_EQ(changes_.size(), 1u);
  EXPECT_EQ(changes_[0].standing, standing::dead);
  EXPECT_EQ(changes_[0].evidence, "its process has ended, reported by n1");
  for (auto to : {"n2", "n4"}) EXPECT_TRUE(sent(effects, to, proto::Gossip::NEWS)) << to;
}

TEST_F(Membership, ThatAProcessIsGoneIsBelievedOfANodeThatWasJustHeard) {
  nodes_.heard_from("n3", now_);
  auto n = about("n3", news::DEAD);
  n.set_process_gone(true);
  hear(n);
  EXPECT_EQ(of("n3"), standing::dead);
}

TEST_F(Membership, AFormerProcessThatIsGoneDoesNotKillTheLaterOne) {
  nodes_.meet(process("n3", 2), now_);
  nodes_.process_gone(process("n3", 1), now_);
  EXPECT_EQ(of("n3"), standing::alive);
}

TEST_F(Membership, ALaterProcessReplacesTheFormerOneWhichIsDeadAtOnce) {
  nodes_.meet(process("n3", 2), now_);
  take();
  ASSERT_EQ(changes_.size(), 2u);
  EXPECT_EQ(changes_[0].process.incarnation(), 1u);
  EXPECT_EQ(changes_[0].standing, standing::dead);
  EXPECT_EQ(changes_[1].process.incarnation(), 2u);
  EXPECT_EQ(changes_[1].standing, standing::alive);
  hear(about("n3", news::DEAD, 9, 1));
  EXPECT_EQ(of("n3"), standing::alive);
}

TEST_F(Membership, OldNewsDoesNotReviveADeadNodeButItsRefutationDoes) {
  hear(about("n3", news::DEAD, 4));
  hear(about("n3", news::ALIVE, 4));
  hear(about("n3", news::SUSPECTED, 4));
  nodes_.meet(process("n3"), now_);
  EXPECT_EQ(of("n3"), standing::dead);
  hear(about("n3", news::ALIVE, 5));
  EXPECT_EQ(of("n3"), standing::alive);
}

TEST_F(Membership, ANodeThatComesBackIsNotSuspectedBecauseOfItsSilenceBefore) {
  pass(5000, {"n3"});
  ASSERT_EQ(of("n3"), standing::dead);
  hear(about("n3", news::ALIVE, 1));
  changes_.clear();
  pass(2000, {});
  EXPECT_TRUE(changes_.empty());
}

TEST_F(Membership, ADeadNodeThatIsHeardIsToldThatItIsTakenForDead) {
  hear(about("n3", news::DEAD));
  nodes_.heard_from("n3", now_);
  auto effects = take();
  auto* ping = sent(effects, "n3", proto::Gossip::PING);
  ASSERT_TRUE(ping);
  EXPECT_EQ(ping->news(0).member().name(), "n3");
  EXPECT_EQ(ping->news(0).standing(), news::DEAD);
}

TEST_F(Membership, ANodeThatHearsOfItsOwnDeathSaysThatItLives) {
  nodes_.receive("n2", gossip("n2", proto::Gossip::PING, {about("n1", news::DEAD, 3)}), now_);
  auto effects = take();
  auto* ack = sent(effects, "n2", proto::Gossip::ACK);
  ASSERT_TRUE(ack);
  EXPECT_EQ(ack->sender().standing(), news::ALIVE);
  EXPECT_EQ(ack->sender().refutation(), 4u);

  // Older news has been refuted already.
  nodes_.receive("n2", gossip("n2", proto::Gossip::PING, {about("n1", news::DEAD, 1)}), now_);
  effects = take();
  EXPECT_EQ(sent(effects, "n2", proto::Gossip::ACK)->sender().refutation(), 4u);
}

TEST_F(Membership, ANodeThatDoesNotKnowItsAddressKeepsTheOneThatOthersHaveSeen) {
  hear(about("n3", news::SUSPECTED));
  proto::Gossip g = gossip("n3", proto::Gossip::NEWS);
  *g.mutable_sender() = about("n3", news::ALIVE, 1);
  g.mutable_sender()->mutable_member()->set_address(":7946");  // it listens on 0.0.0.0
  nodes_.receive("n3", g, now_);
  EXPECT_EQ(of("n3"), standing::alive);
  EXPECT_EQ(find("n3").process.address(), "n3:7946");
  take();
  EXPECT_EQ(changes_.back().process.address(), "n3:7946");

  g.mutable_sender()->mutable_member()->set_incarnation(2);  // a later process, not met yet
  nodes_.receive("n3", g, now_);
  EXPECT_EQ(find("n3").process.address(), "n3:7946");
}

TEST_F(Membership, AProcessHearsThatALaterOneHasItsName) {
  nodes_.receive("n2", gossip("n2", proto::Gossip::PING, {about("n1", news::ALIVE, 0, 7)}), now_);
  auto effects = take();
  ASSERT_TRUE(effects.replaced_by);
  EXPECT_EQ(effects.replaced_by->process.incarnation(), 7u);
  EXPECT_EQ(effects.replaced_by->standing, standing::alive);
}

TEST_F(Membership, AProcessHearsThatALaterOneHadItsNameAndHasEnded) {
  nodes_.receive("n2", gossip("n2", proto::Gossip::PING, {about("n1", news::DEAD, 0, 7)}), now_);
  auto effects = take();
  ASSERT_TRUE(effects.replaced_by);
  EXPECT_EQ(effects.replaced_by->standing, standing::dead);
}

TEST_F(Membership, AReplacedProcessIsNotBelievedAndHearsOfTheLaterOne) {
  nodes_.meet(process("n2", 2), now_);
  take();
  nodes_.receive("n2", gossip("n2", proto::Gossip::PING, {about("n3", news::DEAD)}), now_);
  auto effects = take();
  EXPECT_EQ(of("n3"), standing::alive);
  auto* answer = sent(effects, "n2", proto::Gossip::NEWS);
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->news(0).member().incarnation(), 2u);
}

TEST_F(Membership, TheOthersLearnThatANodeWillShutDown) {
  nodes_.meet(process("n5"), now_);
  membership there(process("n5"), {}, 1);
  there.meet(process("n1"), now_);
  there.announce_leaving(now_);
  auto effects = there.take_effects();
  auto* told = sent(effects, "n1", proto::Gossip::NEWS);
  ASSERT_TRUE(told);
  EXPECT_FALSE(find("n5").process.leaving());
  nodes_.take_effects();
  nodes_.receive("n5", *told, now_);
  effects = nodes_.take_effects();
  ASSERT_EQ(effects.changes.size(), 1u);
  EXPECT_EQ(effects.changes[0].evidence, "it will shut down");
  EXPECT_TRUE(find("n5").process.leaving());
  EXPECT_EQ(of("n5"), standing::alive);
}

TEST_F(Membership, AGoodbyeIsToldToAllAndNotTakenBack) {
  nodes_.leave(now_);
  auto effects = take();
  for (auto to : {"n2", "n3", "n4"}) {
    auto* told = sent(effects, to, proto::Gossip::NEWS);
    ASSERT_TRUE(told) << to;
    EXPECT_EQ(told->sender().standing(), news::LEFT);
  }
  nodes_.receive("n2", gossip("n2", proto::Gossip::PING, {about("n1", news::LEFT)}), now_);
  effects = take();
  auto& self = sent(effects, "n2", proto::Gossip::ACK)->sender();
  EXPECT_EQ(self.standing(), news::LEFT);
  EXPECT_EQ(self.refutation(), 0u);
}

TEST_F(Membership, AnOperatorRemovesADeadNodeAndOthersHearOfIt) {
  EXPECT_FALSE(nodes_.remove("n2", now_));
  EXPECT_FALSE(nodes_.remove("n9", now_));
  nodes_.process_gone(process("n2"), now_);
  take();
  EXPECT_TRUE(nodes_.remove("n2", now_));
  const auto effects = take();
  ASSERT_EQ(effects.changes.size(), 1u);
  EXPECT_EQ(effects.changes[0].standing, standing::left);
  EXPECT_EQ(effects.changes[0].evidence, "an operator has removed it");
  ASSERT_FALSE(effects.messages.empty());
  const auto& told = effects.messages[0].gossip.news();
  EXPECT_TRUE(std::any_of(told.begin(), told.end(), [](const news& n) {
    return n.member().name() == "n2" && n.standing() == news::LEFT;
  }));
  // Whoever has not heard of it still takes the node for dead, and changes nothing by that.
  nodes_.receive("n3", gossip("n3", proto::Gossip::NEWS, {about("n2", news::DEAD)}), now_);
  EXPECT_TRUE(take().changes.empty());
}

TEST_F(Membership, ANodeThatOnlyOthersHearIsAliveAndNotReachable) {
  for (int i = 0; i < 50; ++i) {
    now_ += 100;
    nodes_.tick(now_);
    for (auto& m : take().messages) {
      if (m.to == "n3") continue;
      auto ack = gossip(m.to, proto::Gossip::ACK);
      ack.set_target(m.gossip.target());  // n3, if it was asked for
      if (m.gossip.kind() != proto::Gossip::NEWS) nodes_.receive(m.to, ack, now_);
    }
  }
  EXPECT_TRUE(changes_.empty());
  EXPECT_FALSE(find("n3").reachable);
  EXPECT_TRUE(find("n2").reachable);
  nodes_.heard_from("n3", now_);
  EXPECT_TRUE(find("n3").reachable);
}

TEST_F(Membership, AMemberPingsForAnotherOneAndPassesTheAnswerOn) {
  now_ += 1000;
  auto request = gossip("n2", proto::Gossip::PING_REQUEST);
  request.set_target("n3");
  nodes_.receive("n2", request, now_);
  auto effects = take();
  auto* ping = sent(effects, "n3", proto::Gossip::PING);
  ASSERT_TRUE(ping);
  auto ack = gossip("n3", proto::Gossip::ACK);
  ack.set_asker(ping->asker());
  nodes_.receive("n3", ack, now_);
  effects = take();
  auto* answer = sent(effects, "n2", proto::Gossip::ACK);
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->target(), "n3");

  // It has just heard n3, so it need not ask again.
  nodes_.receive("n2", request, now_ + 100);
  effects = take();
  EXPECT_FALSE(sent(effects, "n3", proto::Gossip::PING));
  EXPECT_TRUE(sent(effects, "n2", proto::Gossip::ACK));
}

TEST_F(Membership, AProcessThatStoodStillTakesNobodyForSilent) {
  nodes_.tick(now_ += 100);
  nodes_.tick(now_ += 60'000);
  nodes_.tick(now_ += 100);
  take();
  EXPECT_TRUE(changes_.empty());
}

TEST_F(Membership, DeadNodesAreForgottenAfterADayAndNotLearntAgain) {
  hear(about("n3", news::DEAD));
  now_ += 24 * 3'600'000;
  pass(1000, {});
  EXPECT_EQ(nodes_.members().size(), 2u);
  hear(about("n3", news::DEAD));
  EXPECT_EQ(nodes_.members().size(), 2u);
}

}  // namespace
}  // namespace dunlin::cluster
