// Which node has a client's session, while that changes: the half of a move that belongs to the
// registry. steps.hpp has the table of its states.
//
// Pure. The registry tells it what happens, with the time, and carries out its effects:
//
//   registry_side moves(effects, "n1");
//   if (moves.seek("lamp-1", false, now_ms)) hold_connect();  // until effects::admit("lamp-1")
//   moves.on(from, std::move(step), now_ms);  moves.answered("lamp-1", fence, now_ms);
//   moves.tick(now_ms);
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <optional>
#include <vector>

#include "broker/modes/takeover/steps.hpp"

namespace dunlin::moving {

class registry_side {
 public:
  enum class outcome : uint8_t {
    ready,      // it has come, or there is none any more
    no_answer,  // from the node that has the session
    ended,      // the client begins anew
  };
  struct effects {
    // -- what the registry knows --
    // The last CONNECT of the client's session here; none: there is no session.
    virtual std::optional<uint32_t> epoch(const std::string& client_id) const = 0;
    virtual bool has_will(const std::string& client_id) const = 0;  // its session here
    // `with_silent`: also nodes that are silent or away.
    virtual std::vector<node> who_has(const std::string& client_id, bool with_silent) const = 0;
    virtual std::vector<node> reachable() const = 0;  // all nodes that are not silent
    virtual bool shuts_down() const = 0;
    // Nodes that may have kept messages for this one will be reachable in a moment.
    virtual bool expects_nodes() const = 0;

    // -- what it does --
    virtual void send(node to, step s) = 0;
    virtual void ask_fence(node of, const std::string& client_id, uint64_t number) = 0;
    // Makes the session, which arrives with this offer.
    virtual void make_session(const std::string& client_id, node from, std::vector<step> offer) = 0;
    // A CLAIM with `more` only asks it to send its subscriptions to the later session.
    virtual void give_session(const std::string& client_id, node other, step s) = 0;
    // The session is not this node's any more. It gets this step, and goes. After a TAKE with
    // clean_start it answers GONE when everybody has its client's will.
    virtual void remove_session(const std::string& client_id, node to, step s) = 0;
    // The client gets its session here, or a new one where there is none. Nothing happens if its
    // CONNECT does not wait.
    virtual void admit(const std::string& client_id, outcome how) = 0;
    // The CONNECT that waits is handled as if it came now.
    virtual void connect_again(const std::string& client_id) = 0;

   protected:
    ~effects() = default;
  };
  // `name`: of this node. It has to live as long.
  registry_side(effects& e, const std::string& name) : effects_(e), name_(name) {}

  // The client has connected here, where it has no session, and the session moves, or is at another
  // node. True: the CONNECT waits.
  bool seek(const std::string& client_id, bool clean_start, uint64_t now_ms);
  void on(node from, step s, uint64_t now_ms);
  // A fence has come.
  void answered(const std::string& client_id, uint64_t number, uint64_t now_ms);
  // The session has all that it had at the other node.
  void arrived(const std::string& client_id, uint64_t now_ms);
  // The session has ended here.
  void ended(const std::string& client_id, uint64_t now_ms);
  // This node is silent or gone: nobody waits for it.
  void lost(node who, uint64_t now_ms);
  // Another node has a session of this client, and so has this one: one of the two must end.
  void compare(const std::string& client_id, node other);
  // The client has begun anew here: its sessions end at nodes that could not be asked.
  void begun_anew(const std::string& client_id, uint32_t epoch);
  // To be called about every patience_ms / 4 while it is not idle().
  void tick(uint64_t now_ms);

  bool moves(const std::string& client_id) const { return moves_.contains(client_id); }
  bool leaves(const std::string& client_id) const;
  bool idle() const { return moves_.empty(); }
  // The nodes that take sessions when this one shuts down.
  std::vector<node> takers() const;

  // How long a node may take for its first answer, and for a later one: the session may be on its
  // way to that node, and to take many subscriptions out of its shards is much work.
  static constexpr uint64_t patience_ms = 1000, later_patience_ms = 10'000;

 private:
  enum class state : uint8_t { asking, ending, fencing, arriving, checking, offering, leaving };
  struct move {
    state at = state::asking;
    node other = 0;
    bool client_waits = false;
    uint32_t fences_due = 0;
    uint64_t fence = 0;                             // of those that are due
    std::vector<std::pair<node, step>> later = {};  // steps that come too early
    // -- the session comes --
    std::vector<node> asked = {};
    bool answered = false;
    uint64_t heard_ms = 0;  // from the other node
    std::vector<step> offer = {};
    // -- the session goes --
    // The TAKE that is checked, or the CLAIM of the later session, which gets what this one has.
    std::optional<step> cause = {};
    bool checked_twice = false;

    bool comes() const { return at <= state::arriving; }
  };

  move* find(const std::string& client_id);
  void tell(node to, const std::string& client_id, proto::Transfer::Step s) {
    effects_.send(to, make_step(client_id, s));
  }
  void handle(node from, step s);
  void ask(const std::string& client_id, move& m, node who);
  // Asks the next node that has the session. False when there is none, or when all of them were
  // asked so often.
  bool ask_next(const std::string& client_id, move& m, size_t times_max);
  // The client gets a new session, or goes on with the part of the former one that is here already.
  void begin_anew(const std::string& client_id, outcome why);
  void finish(const std::string& client_id, outcome how);

  void take(node from, step s, move* m);
  void give_up(const std::string& client_id, move& m);
  void gone(node from, const std::string& client_id, move* m, size_t times_max);
  void offered(node from, step s, move* m);
  void take_claim(node from, step s, move* m);
  void claimed(node from, step s, move* m);
  void discard(node from, step s);
  void await_rest(const std::string& client_id, move& m);
  void merge(node from, step s, move* m);
  void end_elsewhere(const std::string& client_id, move& m);
  void ask_fences(const std::string& client_id, move& m, const std::vector<node>& of);
  void go_on(const std::string& client_id, move& m);
  void forget(const std::string& client_id);
  void compare_with_all(const std::string& client_id) {
    for (node n : effects_.who_has(client_id, true)) compare(client_id, n);
  }

  effects& effects_;
  const std::string& name_;
  absl::flat_hash_map<std::string, move> moves_;
  absl::flat_hash_set<node> refusing_;  // nodes that shut down too
  uint64_t last_fence_ = 0, now_ms_ = 0;
};

}  // namespace dunlin::moving
