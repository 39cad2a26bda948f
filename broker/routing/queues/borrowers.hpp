// The sessions that get messages from a group's queue, and what each one holds. A part of
// group_queue.
//
// A QoS 1 message is *lent*: the store keeps it for the queue until the member reports its PUBACK.
// So a crash only repeats it, even if the member's session is clean. Other messages are *moved* for
// good, because a QoS 2 exchange belongs to its session.
//
// A group without a key has no bound for its members, and they may have long queues. Where loans
// would overtake those, or could not be used, the messages move page by page (moves_all_to()).
#pragma once

#include <absl/container/node_hash_map.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/core/shared_group.hpp"
#include "broker/routing/queues/group_backlog.hpp"
#include "broker/routing/shared_groups.hpp"

namespace dunlin {

// What a session tells the queue of a group (session/subscriber/group_loans.hpp).
struct member_report {
  const receiver_status* member = nullptr;
  std::vector<core::finished> finished = {};  // lent or moved
  std::vector<mqtt::message_ptr> returned = {};
  // What the session has of the group besides loans.
  struct holding {
    core::amount all = {}, at_qos2 = {};
    bool is_paged = false;  // some of it
    uint16_t window = 0;
  };
  std::optional<holding> holds = {};  // only in the response to return_unsent
};

class borrowers {
 public:
  borrowers(net::reactor& home, routing_context& n, const group_name& g, group_backlog& backlog)
      : home_(home), node_(n), group_(g), backlog_(backlog) {}

  void join(const group::member& m);  // also with new options, or after a change of its connection
  void leave(const receiver_status* s);
  void take(const member_report& r);

  // Hands out messages while members have room. True: the next one waits for a member.
  bool serve();
  // In each tick of the timer wheel while is_busy().
  void look();
  bool is_busy() const;

  size_t members() const { return member_count_; }
  bool is_connected() const;
  uint64_t sent() const { return sent_; }
  uint64_t acknowledged() const { return acknowledged_; }  // or returned

 private:
  struct borrower {
    session_actor who;
    receiver_status* status = nullptr;
    uint16_t generation = 0, window = 0;
    uint32_t id = 0;  // subscription identifier
    mqtt::subscription_options options;
    core::shared_text encoded_id;
    bool is_member = false;  // false: it has left, and still has loans
    bool is_asked = false, is_stalled = false;
    bool is_known = false;  // it has said what it holds since it last joined
    bool is_paged = false;
    bool was_slow = false;  // when it joined; later, the queue itself may be the cause
    core::amount lent, moved, moved_since_asked;
    uint64_t progress_ms = 0;
    std::vector<core::delivery> pending;  // of this call of serve()

    uint64_t held() const { return lent.messages + moved.messages; }
  };
  // For core::shared_group.
  struct seat {
    const borrowers* of = nullptr;
    borrower* who = nullptr;
    uint64_t client_hash = 0;

    core::readiness readiness() const;
    uint64_t outstanding() const { return who->held(); }
    uint64_t hash() const { return client_hash; }
  };

  void read_settings();
  void note(borrower& b, const member_report::holding& h);
  bool moves_all_to(const borrower& b) const;
  bool has_room(const borrower& b) const;
  uint64_t key_of(const core::delivery& d);
  void give(borrower& b, const core::delivery& next);
  void send(borrower& b);
  void ask(borrower& b, bool when_stored = false);
  void forget_if_done(const borrower& b);

  net::reactor& home_;
  routing_context& node_;
  const group_name& group_;
  group_backlog& backlog_;
  const uint32_t share_ = group_.share();
  absl::node_hash_map<const receiver_status*, borrower> all_;
  core::shared_group<seat> seats_;
  size_t member_count_ = 0;
  core::share_strategy strategy_{};  // these four are set by read_settings()
  bool has_key_ = false;
  uint64_t messages_max_ = 0, bytes_max_ = 0;
  uint64_t sent_ = 0, acknowledged_ = 0, random_ = 0x9e3779b97f4a7c15ull;
  uint64_t asked_ms_ = 0;
  std::optional<uint64_t> connected_since_ms_;
};

// With hash_client, a message carries the hash of its publisher in the place of subscription
// identifiers. It begins with a zero byte, which those do not.
core::shared_text publisher_key(std::string_view client_id);

}  // namespace dunlin
