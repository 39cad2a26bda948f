// Carries out what a session does to leave this node, or to come to it (session_side.hpp).
//
// A part of its session, from the first step of a move until a minute after the last one, or while
// the client has another session at a node that is away. It is the only part that gets the whole
// session, because it begins and ends it.
#pragma once

#include <memory>
#include <vector>

#include "broker/modes/takeover/session_side.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/hook.hpp"
#include "runtime/timer_wheel.hpp"

namespace dunlin {

class session;

class session_move final : public session_hook, private moving::session_side::effects {
 public:
  explicit session_move(session& s);

  // The session's hook, which is made if it has none.
  static session_move& attach_to(session& s);
  // With which the registry gives a step to the session.
  static session_task task(transfer t);
  // A callback for any thread, which reports a response to the session.
  static std::function<void()> notifier(session_actor who, moving::question q);
  // The client has another session, on a node that does not answer.
  void expect_another();

  // Keeps the deliveries until the session is here, or removes the messages that have come before.
  bool intercept(deliver& d) override;
  using session_hook::intercept;
  void delivered() override;
  void accepted_by_receivers() override;
  // False: it only looks for messages that come twice.
  bool is_transferring() const override { return side_.at() != moving::session_side::state::here; }
  void replied(uint32_t question) override;
  bool on_timer() override;
  // Other members of its shared subscriptions get what it has held.
  void session_ends() override;

 private:
  void send(moving::step s, uint64_t messages) override;
  void ask_other() override;
  uint32_t leave_shards() override;
  void return_shared() override;
  uint32_t begin_with(core::session_copy& c) override;

  static session_move* of(session& s);
  static void take_step(session& s, const transfer& t);
  // An answer has come, for the session itself or for its client. Ends the session when another
  // node has all of it.
  void go_on();
  static session_move& begin(session& s, const peer_actor& other);
  static void give_up_client(session& s, const transfer& t);
  static void merge(session& s, const transfer& t);
  static void ask_for_later_retained(session& s, const std::vector<core::delivery>& merged);
  void on(const transfer& t);
  void wait_for_answers();
  void release_held();
  void end_later();
  void end();  // nothing comes twice any more

  session& session_;
  // A weak reference, because the peer's callbacks hold the session. Peers end only at shutdown.
  caf::actor_addr other_;
  moving::session_side side_;
  std::vector<deliver> held_;
  // Whose messages are not stored yet: the other node keeps them so long (peers/confirmations.hpp).
  std::vector<std::shared_ptr<const proto::Transfer>> steps_;
  uint32_t unsafe_steps_ = 0;  // that were sent
  bool awaits_node_ = false;   // that has another session of the client
  net::member_timer<&session_move::end> end_timer_{*this};
};

}  // namespace dunlin
