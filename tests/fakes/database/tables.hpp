// The tables and functions of broker/modes/postgresql/sql/, made of maps. Each member function is
// one transaction of node `n`. tests/unit/broker/modes/postgresql/inbox/contract.cpp compares them
// with PostgreSQL.
//
//   tables t;  const int32_t n = t.join("n1");  t.pass(1000);  t.claim(n, requests);
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/queue_room.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::fakes {

class tables {
 public:
  using key = inbox::key;

  explicit tables(int64_t unix_ms) : now_ms_(unix_ms) {}
  void pass(int64_t ms) { now_ms_ += ms; }
  int64_t now_ms() const { return now_ms_; }

  // -- nodes --
  int32_t join(std::string name);
  inbox::cluster_view beat(int32_t n, int64_t routes_seen);
  // Unless the node has beaten since `seen`.
  bool expel(int32_t n, std::optional<int64_t> seen);
  bool is_expelled(int32_t n) const { return expelled_at_.contains(n); }
  // The test decides when, since there are no locks.
  void fence(int32_t n) { nodes_.at(n - 1).fenced = true; }
  bool may_write(int32_t n) const { return !is_expelled(n) && !nodes_.at(n - 1).fenced; }

  // -- sessions --
  inbox::claim_result claim(int32_t n, const inbox::claim_request& c);
  std::vector<inbox::session_row> load(const std::vector<key>& ids) const;
  std::vector<int32_t> release(int32_t n, const std::vector<inbox::release_request>& all);
  inbox::sweep_result sweep(int32_t n);
  int64_t subscribe(const std::vector<inbox::subscription_change>& changes);
  int64_t prune_routes();
  inbox::route_update load_routes(int64_t after_version) const;

  // -- messages --
  inbox::match_result match(const inbox::match_request& r) const;
  inbox::append_result append(int32_t n, const inbox::append_request& r);
  inbox::poll_result poll(int32_t n, const inbox::poll_request& r) const;
  inbox::take_result take(int32_t n, const inbox::take_request& r);
  std::vector<inbox::absent_member> find_absent_members(const std::vector<key>& groups) const;
  int64_t return_held(const inbox::absent_member& m);

  // -- drops --
  // The counts in the rows are left out, because no node reads them through the store.
  inbox::settled_drops sweep_drops();
  void note_deletion(const key& id);

  // -- retained and delayed messages --
  void keep(int32_t n, const std::vector<inbox::retained_row>& retained,
            const std::vector<inbox::delayed_row>& delayed);
  inbox::retained_page load_retained(int32_t n, int64_t after_version) const;
  std::vector<int64_t> claim_delayed(int32_t n, const std::vector<int64_t>& published, bool more);
  std::vector<inbox::queue_progress> find_long_queues(const std::vector<key>& ids,
                                                      const inbox::queue_limits& all) const;
  std::vector<inbox::lagging_queue> find_lagging_queues(const std::vector<key>& ids,
                                                        const inbox::queue_limits& l) const;
  std::vector<inbox::group_room> find_room_of_groups(const std::vector<key>& ids,
                                                     const inbox::queue_limits& all) const;
  std::vector<std::string> load_delayed(const std::vector<int64_t>& ids) const;

  // For tests. An append that may skip rows skips these, as if another transaction held them.
  std::set<key> locked;
  std::function<void(const inbox::append_request&)> on_append;

  // Empty if each session's counters agree with its chunks, and every chunk has a session.
  std::string check_accounts() const;
  // Whether a session without a client, or of an expelled node, still has a will to publish.
  bool has_pending_wills() const;

 private:
  struct session {
    key id{};
    int64_t queue = 0, claim = 0;
    inbox::positions at = {};
    uint64_t messages = 0, bytes = 0;
    core::amount base = {};
    uint32_t expiry_s = 0, will_delay_s = 0;
    std::optional<int64_t> expires = {};  // none while it has a client
    int64_t will_due = 0;
    int32_t node = 0, flags = 0;  // node 0: offline
    bool stored = false, is_group = false;
    std::set<int32_t> waiting = {};
    std::string client_id = {}, user_name = {}, will = {}, former_will = {}, resume = {};
    int64_t deleted_queue = 0, pace = 0;
    std::optional<int64_t> acked_at = {};
    std::optional<uint32_t> former_expiry_s = {};
    std::pair<int64_t, std::set<key>> left_groups = {};  // under this claim; the mail of kind 'l'
    inbox::ended_session::drops overflowed = {}, expired = {};

    core::amount length() const { return {messages, bytes}; }
    core::amount growth() const { return length() - base; }
  };
  struct subscription {
    int64_t queue = 0;
    core::subscription wants = {};
    std::string filter = {};
    enum class kind : uint8_t { plain, group, member } is = kind::plain;
    std::optional<key> route = {};
  };
  struct stored_chunk {
    uint32_t count = 0;
    int64_t expires_ms = 0;
    std::string messages = {};
    std::optional<key> origin = {};  // the group that it was taken from
    std::string member = {};
  };
  using chunks = std::map<uint64_t, stored_chunk>;  // by `last`
  struct letter {
    int32_t node = 0;
    std::vector<std::pair<int64_t, uint64_t>> appended = {};  // queue and `last`
    std::optional<inbox::grant> revoked = {};
    std::optional<key> freed = {};
  };
  struct retained_message {
    inbox::retained_row row = {};
    int64_t version = 0;
    int32_t node = 0;
  };
  struct delayed_message {
    int64_t due = 0;
    int32_t node = 0;
    std::string message = {};
  };

  struct queue_room {
    uint64_t connected = core::unlimited.bytes, offline = core::unlimited.bytes;
    bool is_tight = false;
  };

  queue_room room_of_queues(const inbox::queue_limits& l) const;
  bool is_read(const session& s) const;
  bool has_receiver_that_keeps_up(const session& s) const;
  core::store_space space_for(const session& s, const inbox::queue_limits& l) const;
  void lower_base(session& s, const inbox::queue_limits& l) const;
  // `fits`: what the append has for this queue did.
  void raise_base(session& s, bool fits, const inbox::queue_limits& l) const;
  // Null unless `s` is a group with a capacity of its own.
  const inbox::group_capacity* capacity_of(const session& s, const inbox::queue_limits& l) const;
  // With the capacity of the group, if `s` is one.
  inbox::queue_limits limits_of(const session& s, inbox::queue_limits l) const;
  void note_session_end(const session& s);
  std::optional<inbox::lagging_queue> lag_of(const session& s, const inbox::queue_limits& all,
                                             const queue_room& room) const;
  void return_to_group(session& member, const std::vector<uint64_t>& lasts, session& group,
                       bool to_front);
  void give_back(session& s, bool ends, const std::optional<key>& only_group = {});
  void return_unsent(const inbox::subscription_change& c, const key& group);
  void free_finished(session& s, const std::vector<inbox::position_range>& ranges);
  bool has_groups(const session& s) const;
  void drop_group_if_unused(const key& id);
  void drop_queue(session& s);
  void disconnected(session& s) const;
  void orphaned(session& s) const;
  void park(session& s);
  inbox::claim_outcome take_over(session& s, const inbox::claim_request& c, int64_t number);
  session* find(const key& id, int64_t queue);
  void push(session& s, stored_chunk c);
  stored_chunk remove(session& s, uint64_t last);
  bool append_if_it_fits(session& s, const inbox::queue_change& c, const inbox::queue_limits& l);
  uint32_t append_to_full(session& s, const inbox::queue_change& c, const inbox::queue_limits& l,
                          inbox::append_result& result);
  inbox::append_result::turn find_next_member(const inbox::queue_change& c) const;
  void append_to_groups(const inbox::append_request& r, inbox::append_result& result);
  const chunks& chunks_of(int64_t queue) const;

  int64_t now_ms_;
  int64_t claims_ = 0, letters_ = 0, routes_version_ = 0, retained_version_ = 0, delayed_ids_ = 0;
  int64_t pruned_version_ = 0;
  std::vector<postgresql::node_row> nodes_;
  std::map<int32_t, int64_t> expelled_at_;
  std::map<key, session> sessions_;
  std::map<std::pair<key, key>, subscription> subscriptions_;  // by filter and session
  std::map<key, std::pair<int64_t, core::route>> routes_;      // with their versions
  std::map<int64_t, chunks> chunks_;                           // by queue
  std::map<int64_t, std::map<uint16_t, inbox::receipt>> received_;
  std::map<int64_t, letter> mail_;
  std::map<int64_t, inbox::ended_session> ended_;  // by queue
  queue_room room_;                                // during an append
  std::map<key, retained_message> retained_;
  std::map<int64_t, delayed_message> delayed_;
};

}  // namespace dunlin::fakes
