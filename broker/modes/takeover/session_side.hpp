// How a session leaves this node, or comes to it: the half of a move that belongs to the session.
// steps.hpp shows when it is in which state.
//
// Pure. The session tells it what happens, and carries out its effects:
//
//   session_side m(effects, "lamp-1");
//   m.offer(s.take_state());  m.on(release, now_ms);  m.answered(left_shards);  m.go_on(0, now_ms);
//   m.on(offer, now_ms);  m.answered(joined_shards);  m.on(state, now_ms);  m.on(end, now_ms);
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "broker/core/known_messages.hpp"
#include "broker/core/session_copy.hpp"
#include "broker/modes/takeover/steps.hpp"

namespace dunlin::moving {

// The responses that a session waits for during a takeover.
enum question : uint8_t {
  left_shards,    // a shard has nothing more for the session, which moves
  joined_shards,  // a shard knows the session that has come; so do all nodes
  taken,          // the other node has what was sent
  step_is_safe,   // a crash cannot lose one of the steps any more
};

core::copied_subscriptions subscriptions_of(const proto::Transfer& t);
// A STATE with `more`: it waits behind no backlog, and join_later_session() sends them once more.
step subscriptions_for_later_session(std::string_view client_id, core::session_reader s);

class session_side {
 public:
  enum class state : uint8_t {
    offering,   // The other node gets the subscriptions. Messages are still queued here.
    leaving,    // The shards and what the client has published are not answered yet.
    sending,    // The other node gets the messages.
    ending,     // The client begins anew. What it has published, and its will, is not answered yet.
    gone,       // It has everything.
    joining,    // The session subscribes here, and holds what comes.
    receiving,  // The other node sends the messages.
    here,       // They are here. What comes again, from the other node, is dropped.
  };
  struct effects {
    // To the other node, which counts so many messages from now on.
    virtual void send(step s, uint64_t messages) = 0;
    virtual void ask_other() = 0;         // for `taken`
    virtual uint32_t leave_shards() = 0;  // how many will answer with left_shards
    // What is for shared subscriptions goes to other members.
    virtual void return_shared() = 0;
    // The session takes this, and empties its lists. Returns how many shards will answer with
    // joined_shards.
    virtual uint32_t begin_with(core::session_copy& c) = 0;

   protected:
    ~effects() = default;
  };
  session_side(effects& e, std::string_view client_id) : effects_(e), client_id_(client_id) {}

  // -- the session goes --
  void offer(core::session_reader s);
  // A later session of the client is at the other node: it gets what this one has. False: the other
  // node does not get all subscriptions, because they are too long.
  bool join_later_session(core::session_reader s);
  // The session has ended, because the client begins anew at the other node.
  void end();
  // To be called when an answer has come, also one for the client. `unanswered`: how much of what
  // the client has published is not answered yet.
  void go_on(uint32_t unanswered, uint64_t now_ms);
  // The other node does not wait any longer for the answers to the client. It has to send again
  // what was not answered.
  void stop_waiting() {
    late_ = (at_ == state::leaving || at_ == state::ending) && answers_due_ == 0;
  }

  // -- the session comes --
  // False: the step is damaged.
  bool on(const step& s, uint64_t now_ms);
  // Nothing more comes from the other node: the session goes on with what it has.
  void go_on_alone();
  // The client has another session, on a node that does not answer. Its messages come later, and
  // those that this session got too are dropped.
  void expect_another() { remembers_ = true; }
  // Of a long absence it remembers only the first messages.
  void save_memory() { remembers_ = remembers_ && known_.size() < 1000; }
  bool looks_for_known() const { return remembers_ || !known_.empty(); }
  bool knows(const mqtt::message& m) const { return known_.contains(m); }
  // Removes messages that have come before.
  uint32_t drop_known(std::vector<core::delivery>& all);

  // One of the answers has come.
  void answered(uint32_t q);
  state at() const { return at_; }
  bool leaves() const { return at_ <= state::gone; }
  bool comes() const { return at_ == state::joining || at_ == state::receiving; }

 private:
  void send(proto::Transfer::Step s, proto::Transfer t, std::string bytes = {}, uint64_t n = 0);
  void send_subscriptions();
  void send_messages(uint64_t now_ms);
  void leave();
  void ask_other();
  bool take_messages(std::string_view bytes, uint64_t now_ms);
  uint32_t awaited() const;

  effects& effects_;
  const std::string_view client_id_;
  state at_ = state::here;
  bool gives_way_ = false, remembers_ = false, late_ = false;
  uint32_t answers_due_ = 0;
  std::optional<core::session_reader> out_;
  core::session_copy in_;
  core::known_messages known_;  // that must not come again
};

}  // namespace dunlin::moving
