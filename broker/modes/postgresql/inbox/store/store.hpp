// The database's calls for sessions, as plain values and callbacks. postgresql_store.hpp implements
// it with broker/modes/postgresql/sql/functions/.
//
// Each call is one transaction, happens exactly once, and is repeated through outages and errors.
// Only a session whose own rows cause an error is left out (containing_store.hpp). A callback runs
// on any thread, or never if the node stops. Unless a data error delays one, these calls commit in
// the order of their submission: claim, release, sweep, subscribe and take; append.
//
// A batch that exceeds a timeout of the server is delayed too, and commits in several transactions
// before its callback runs (dividing_store.hpp).
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/route_table.hpp"
#include "broker/core/session_state.hpp"
#include "broker/modes/postgresql/client/database.hpp"

namespace dunlin::inbox {

using postgresql::cluster_view;
using postgresql::key;  // of a client ID, a filter or a group
inline constexpr key last_key = [] {
  key k{};
  k.fill(0xFF);
  return k;
}();
// `text` is "$share/name/filter". No client ID or filter has a zero byte.
inline key group_key(std::string_view text) {
  return postgresql::key_of(std::string(1, '\0').append(text));
}

// -- ownership ------------------------------------------------------------------------------------

// What a node holds while it owns a session.
struct grant {
  key id{};
  int64_t queue = 0;  // names the inbox; new after each clean start
  int64_t claim = 0;  // rises with each claim
};

struct claim_request {
  key id{};
  std::string client_id = {}, user_name = {};
  bool clean_start = true;
  bool same_user_only = false;  // another user's session is not resumed
  uint32_t expiry_s = 0;
  std::string will = {};  // pack.hpp, as the next one; empty: none
  std::string presence = {};
  uint32_t will_delay_s = 0;
  // The highest claim that the node knew of when it last saw the client waiting. A call can be
  // delayed for any time, and must not undo a connection that the client has made since.
  int64_t known_claim = std::numeric_limits<int64_t>::max();
  // Unless it is empty, the session of another user than this one is reported as `foreign`.
  bool reports_foreign = false;
  std::string replaceable_user = {};
  // That user's session is resumed if it still has these claim_result::filters. Empty: it is not.
  std::string resumed_filters = {};
  bool drops_p2p = false;  // such a session gets a session_row::inherited_end
};
enum class claim_outcome : uint8_t {
  created,
  outdated,  // the session has a claim above known_claim; grant::claim is a newer number
  resumed,
  will_first,  // granted, but only to publish the former will and release the session
  busy,        // `owner` is asked to release it, and this node gets mail when it has
  failed,      // its rows cause an error; nothing is granted
  deferred,    // the batch ran out of time before it
  foreign,     // see claim_request::reports_foreign; nothing is granted
};
struct claim_result {
  claim_outcome outcome = claim_outcome::created;
  int32_t owner = 0;
  grant granted = {};
  // Of a foreign session. The filters are a zero byte, and then each filter with another one.
  std::string user_name = {}, filters = {};
};

enum session_flags : int32_t {
  out_of_step = 1,       // core/connect_history.hpp
  awaits_retained = 2,   // retained messages were on their way to the client
  sent_is_estimate = 4,  // its owner was expelled
  will_is_soft = 8,      // its node shut down, so any CONNECT cancels the will
  // The row has release_request::resume. Rows that version 0.4 released lack it.
  has_resume_state = 16,
  has_left_group = 32,  // it may have unacknowledged messages of a group that it has left
  awaits_purge = 64,    // a subscription was revoked, and the inbox may still have its messages
};
// The positions from `first` up to, but without, `second`.
using position_range = std::pair<uint64_t, uint64_t>;
struct positions {
  uint64_t next = 0, acked = 0, released = 0, sent = 0;
};
// A QoS 2 message from the client, or with identifier 0 its will.
struct receipt {
  uint16_t packet_id = 0;
  key through{};        // the inboxes up to this session have it
  bool routed = false;  // so have clean subscribers and rules
};
struct session_row {
  key id{};
  std::string client_id = {}, user_name = {};
  uint32_t expiry_s = 0;
  int32_t flags = 0;
  positions at = {};
  std::string will = {};
  std::vector<std::pair<std::string, core::subscription>> subscriptions = {};
  std::vector<receipt> receipts = {};
  bool failed = false;      // its rows cause an error, and only `id` is known
  std::string resume = {};  // from the last release
  uint64_t messages = 0;    // in its chunks
  // The point-to-point messages before this position were for a former user.
  uint64_t inherited_end = 0;
};

struct release_request {
  grant of = {};
  bool keeps_will = false;
  // Without a client the rest is ignored. If the claim was for a CONNECT, the will that it has
  // cancelled waits again, a session that it has created ends, and any other keeps its expiry.
  bool had_client = false;
  uint32_t expiry_s = 0;
  int32_t flags = 0;
  positions at = {};
  std::vector<uint16_t> routed = {};  // receipts
  // Finished behind an open exchange. The chunks that lie wholly within one range are deleted.
  std::vector<position_range> finished = {};
  std::string resume = {};     // for the next owner; the database does not read it
  uint32_t will_waited_s = 0;  // the part of the will delay that has passed already
  // It exceeds limits.offline_sessions_max. A session without messages expires, or else this one.
  bool is_over_limit = false;
};

struct release_result {
  std::vector<int32_t> waiting_nodes = {};  // for the released sessions
  std::vector<key> deferred = {};           // the batch ran out of time before them; sorted
};

struct sweep_result {
  bool more = false;
  std::vector<grant> claimed = {};  // their wills are due
};

// -- subscriptions --------------------------------------------------------------------------------

// A member without a session declares its group, which then outlasts all other members.
inline constexpr grant declaring_member{};
struct subscription_change {
  grant of = {};
  std::string filter = {};                        // as the client wrote it
  std::optional<core::subscription> wanted = {};  // none: it has ended
  std::optional<core::route> route = {};          // that covers it, if it needs one
  // A member that leaves a group returns what it has taken from there, from this position on.
  uint64_t unsent_from = std::numeric_limits<int64_t>::max();
  bool is_revoked = false;  // the session also gets the flags out_of_step and awaits_purge
};
struct route_update {
  int64_t version = 0;
  std::vector<core::route> added = {};
  bool replaces = false;  // routes were removed, so `added` has all that are left
};
// A group has one route, whichever pattern its first member's node has chosen.
inline key route_key(const core::route& r) {
  return r.group.empty() ? postgresql::key_of(r.pattern + '\0' + r.shape) : group_key(r.group);
}

// -- messages -------------------------------------------------------------------------------------

struct match_request {
  std::vector<std::pair<key, key>> filters = {};  // and the session after which the page begins
  size_t page = 0;                                // subscribers of each filter
  std::vector<key> clients = {};                  // of p2p messages
};
struct subscriber {
  key id{};
  int64_t queue = 0;
  core::subscription wants = {};
  std::string group = {};  // "$share/name/filter" if it is a group
};
// For each filter, then for each client; sorted by id.
using match_result = std::vector<std::vector<subscriber>>;

inline constexpr int64_t never_ms = std::numeric_limits<int64_t>::max();
// What the owner of a queue has finished since its last report.
struct progress {
  uint64_t acked_from = 0, acked = 0, released = 0;
  uint64_t freed_messages = 0, freed_bytes = 0;  // of the chunks that end in between
  // Its claim if the client keeps up again, negated if it has become slow. 0: no change.
  int64_t pace = 0;
};
struct queue_change {
  key id{};
  int64_t queue = 0;
  std::string pack = {};
  uint32_t count = 0;
  uint32_t exempt = 0;     // so many of them may exceed the limits
  int64_t expires_ms = 0;  // of the last one to expire
  progress done = {};
  uint32_t body = 0;  // `pack` goes on with append_request::bodies[body - 1]; 0: with nothing
  // Of a group's message: equal values go to the same member. None: to whichever has room.
  std::optional<int64_t> affinity = {};
  bool has_receipt = false;  // one of its messages does, so it must commit with the receipts
  key last_member{};         // of a group: append_result::turn::member of the previous call
};
// The affinity that selects the member that has been connected longest.
inline constexpr int64_t oldest_member = -1;
struct receipt_change {
  int64_t queue = 0;
  uint16_t packet_id = 0;
  std::optional<key> through = {};  // none: it is deleted
  key before{};  // the inboxes up to this session had the message before the call
};
// Of each queue of the groups with this name.
struct group_capacity {
  std::string prefix = {};  // "$share/name/"
  core::amount most = {};
};
struct queue_limits {
  uint64_t messages_max = 0, bytes_max = 0;
  uint64_t window_max = 0;  // a connected session may have so many more
  bool drops_oldest = false;
  uint32_t grace_ms = 0;  // see append_result::crowded
  // A queue also counts as full when it holds a quarter of what is left of this, after the
  // `incoming_bytes` of the call. 0: no limit.
  uint64_t total_bytes_max = 0, incoming_bytes = 0;
  std::vector<group_capacity> groups = {};  // in place of messages_max and bytes_max; caps
  // What long queues share (core/queue_room.hpp). 0: all queues have a cap.
  uint64_t space_max = 0;
  bool counts_spools = false;  // toward space_max
  // An append stores all messages of these groups, whatever their room (group_gates.hpp).
  std::vector<key> blocking_groups = {};

  // `text` is "$share/name/filter".
  core::amount of_group(std::string_view text) const {
    for (const group_capacity& g : groups)
      if (text.starts_with(g.prefix)) return g.most;
    return {messages_max, bytes_max};
  }
};
struct append_request {
  std::vector<queue_change> queues = {};  // sorted by id
  std::vector<queue_change> groups = {};  // one message each
  std::vector<std::string> bodies = {};   // messages with many receivers, stored once
  std::vector<receipt_change> receipts = {};
  std::vector<int64_t> read_mail = {};  // is deleted
  queue_limits limits = {};
  bool skips_locked = false;  // see append_result::skipped; only without groups and receipts
};
// A connected session or a group that is over half of a limit.
struct queue_progress {
  size_t index = 0;      // in the request
  uint64_t removed = 0;  // rises as its messages are acknowledged
};
struct lagging_queue {
  size_t index = 0;      // in the request
  uint64_t removed = 0;  // rises as its messages are acknowledged
  // These two are without the queue's base. `stored` includes the finished part of a chunk.
  uint64_t unfinished = 0;  // messages
  core::amount stored = {}, capacity = {};
  bool is_away = false;   // its client, or all its members
  std::string name = {};  // the client ID, or the filter of a group
};
struct group_room {
  size_t index = 0;      // in the request
  uint64_t removed = 0;  // rises as members take its messages
  core::amount length = {}, room = {};
};
struct append_result {
  struct appended {
    size_t index = 0;  // in `queues`
    uint32_t count = 0;
    uint64_t next = 0;
    int32_t owner = 0;  // has mail, unless it is this node
    int64_t claim = 0;
  };
  std::vector<appended> owned = {};  // to sessions that have an owner
  uint64_t expired = 0, dropped = 0;
  struct dropped_for {  // for the log
    uint32_t clients = 0;
    bool connected = false;  // the last of them, as the next one
    std::string client_id = {};
  } losers = {};
  uint64_t for_failed_sessions = 0;  // messages that were left out
  // Queues that had no room for all their messages, and how many of the first ones they took.
  std::vector<std::pair<int64_t, uint32_t>> short_of_room = {};
  // Queues that have taken messages and are over half of a limit, while their clients have
  // acknowledged something within queue_limits::grace_ms.
  std::vector<int64_t> crowded = {};
  std::vector<key> lagging = {};  // connected receivers that keep up, and are over half full
  // Owners, and the IDs of mails to them that say no more than `owned` does.
  std::vector<std::pair<int32_t, int64_t>> mail = {};
  // Queues whose rows another transaction may have locked. Nothing of their changes is written.
  std::vector<int64_t> skipped = {};
  // The connected member whose node should take the new messages of a group.
  struct turn {
    key group{};
    uint32_t count = 0;
    key member{};
    int32_t node = 0;  // 0: none was found
  };
  std::vector<turn> turns = {};
};

// The messages at the positions from last - count up to last.
struct chunk {
  int64_t queue = 0;
  uint64_t last = 0;
  uint32_t count = 0;       // 0: only `last` is known
  std::string member = {};  // pack.hpp; empty unless it was taken from a group
  std::string messages = {};
};
// Messages that the owner passes without sending them (sql/functions/withheld.sql).
struct withheld_chunk {
  int64_t queue = 0;
  uint64_t first = 0;  // the position of its first message
  uint32_t count = 0;
  int64_t expires_ms = 0;
  std::string messages = {};
};
// Puts those messages ahead of the ones from `position` on, which get new positions. If a former
// connection may have sent one of them at QoS 2, only those from `unsent` on move.
struct return_request {
  grant of = {};
  uint64_t acked = 0, position = 0, unsent = 0;
};
struct return_result {
  uint64_t cut = 0, next = 0;  // where it has cut the inbox, and its end
  bool has_more = false;
};
// The placeholder of a subscription that is not shared (sql/functions/suspensions.sql).
struct suspension_row {
  key placeholder{}, session{};
  std::string client_id = {}, user_name = {}, filter = {};
  bool is_permitted = false;
};
struct fetch_request {
  int64_t queue = 0;
  uint64_t from = 0;   // the first position wanted
  uint32_t pages = 1;  // of shared_store::page_messages and page_bytes
};
struct poll_request {
  bool with_mail = true;
  std::vector<int64_t> read_mail = {};  // is left out
  std::vector<fetch_request> fetches = {};
  std::vector<key> groups = {};
};
struct poll_result {
  std::vector<int64_t> mail = {};
  bool more_mail = false;
  std::vector<chunk> announced = {};  // by mail, without their messages
  std::vector<chunk> fetched = {};
  std::vector<grant> revoked = {};  // without the queue
  std::vector<key> freed = {};
  std::vector<std::pair<key, uint64_t>> groups = {};  // those that have messages, and how many
  int64_t routes_version = 0;
  std::vector<int64_t> failed = {};  // queues that cannot be read; their clients are disconnected
};

struct take_request {
  key group{};
  grant member = {};
  uint32_t count = 0;
  std::string options = {};  // becomes chunk::member
};
struct take_result {
  uint32_t count = 0;
  uint64_t next = 0;  // of the member
  // Messages with an affinity were moved to their members instead, whose nodes have mail.
  bool dealt = false;
  std::vector<std::string> copies = {};  // chunk::messages of each one; empty if they are large
};

// An offline session with unacknowledged messages, which is or was a member of the group.
struct absent_member {
  key group{}, id{};
  int64_t claim = 0;
  auto operator<=>(const absent_member&) const = default;
};

// -- drops ----------------------------------------------------------------------------------------

// Messages that the owner of a session has dropped.
struct owner_drops {
  key id{};
  int64_t queue = 0;  // ignored for a group, whose members have dropped them
  uint64_t count = 0;
  std::string_view last_reason = {};
};
struct ended_session {
  struct drops {
    uint64_t count = 0;
    int64_t last_at_ms = 0;
  };
  std::string client_id = {};  // or "$share/name/filter"; empty: a purge
  // expired, clean_start, deleted, no_members, or "purged" and the hexadecimal ID
  std::string reason = {};
  uint64_t messages = 0;  // that were in its queue
  int64_t at_ms = 0;
  drops overflowed = {}, expired = {};  // by the database, while it existed
};
struct settled_drops {
  bool more = false;
  uint64_t expired = 0;                   // messages that the call has deleted
  std::vector<ended_session> ended = {};  // each is returned to one node
};

// -- retained and delayed messages ----------------------------------------------------------------

struct retained_row {
  key id{};
  uint64_t stamp = 0;  // the higher one wins; 0: the later write does
  int64_t expires_ms = never_ms;
  std::string message = {};
};
struct retained_page {
  int64_t version = 0;  // the next cursor
  std::vector<retained_row> rows = {};
  bool is_last = false;  // false: more rows may follow
};
struct delayed_row {
  uint32_t delay_s = 0;
  std::string message = {};
};

class shared_store {
 public:
  template <class T>
  using reply = std::function<void(T)>;
  static constexpr int32_t default_will_grace_s = 5;
  // Of a page. A fetch may exceed its pages by one chunk.
  static constexpr int32_t page_messages = 256, page_bytes = 128 << 10;
  // Of all fetches of a poll, likewise. The chunks beyond it come without their messages.
  static constexpr int32_t poll_bytes = 16 << 20;

  virtual ~shared_store() = default;

  // A will waits so long for the client of an expelled node, or of one that has shut down.
  virtual void set_will_grace(int32_t seconds) = 0;

  // From any thread.
  virtual bool has_lease() const = 0;
  virtual bool is_full() const = 0;                  // store.postgresql.bytes_max is reached
  virtual uint64_t queued_bytes() const = 0;         // at the last heartbeat
  virtual int64_t wall_clock_offset_ms() const = 0;  // Unix time when the reactors' clock shows 0

  virtual void observe(reply<cluster_view> on_beat) = 0;
  virtual void beat_now() = 0;
  virtual void set_routes_seen(int64_t version) = 0;

  // Requests about sessions are sorted by id.
  virtual void claim(std::vector<claim_request> all, reply<std::vector<claim_result>> done) = 0;
  virtual void load(std::vector<key> ids, reply<std::vector<session_row>> done) = 0;
  virtual void release(std::vector<release_request> all, reply<release_result> done) = 0;
  virtual void sweep(reply<sweep_result> done) = 0;

  // Replies with a version of the routes that includes those of the changes.
  virtual void subscribe(std::vector<subscription_change> changes, reply<int64_t> done) = 0;
  // Removes the routes that no subscription uses, and replies with the version.
  virtual void prune_routes(reply<int64_t> done) = 0;
  virtual void load_routes(int64_t after_version, reply<route_update> done) = 0;

  virtual void match(match_request r, reply<match_result> done) = 0;
  virtual void append(std::shared_ptr<const append_request> r, reply<append_result> done) = 0;
  virtual void set_aside(const std::vector<withheld_chunk>& all, reply<bool> done) = 0;
  // It may serve only the first ones.
  virtual void return_aside(const std::vector<return_request>& all,
                            reply<std::vector<return_result>> done) = 0;
  // Those among the `most` subscriptions after `after`, and the last of these without its filter.
  // Nothing: the call has failed.
  virtual void find_suspensions(const suspension_row& after, int32_t most,
                                reply<std::optional<std::vector<suspension_row>>> done) = 0;
  // Stores their `is_permitted`. False: the call has failed.
  virtual void mark_suspensions(const std::vector<suspension_row>& all, reply<bool> done) = 0;
  virtual void poll(poll_request r, reply<poll_result> done) = 0;
  virtual void take(std::vector<take_request> all, queue_limits limits,
                    reply<std::vector<take_result>> done) = 0;
  // Unlike the other calls, these two fail on damaged rows: they find and return nothing.
  virtual void find_absent_members(std::vector<key> groups,
                                   reply<std::vector<absent_member>> done) = 0;
  // Moves the messages that another member may get back to the group, unless the session has been
  // claimed since, or the group is not declared and has no other persistent member. Replies with
  // their number.
  virtual void return_held(const absent_member& m, reply<int64_t> done) = 0;

  // Adds the drops to the rows. With `sweeps` it also deletes some expired messages of offline
  // sessions and groups, and takes some ended sessions.
  virtual void settle_drops(std::vector<owner_drops> all, bool sweeps,
                            reply<settled_drops> done) = 0;
  // The clean start that follows is an operator's. It commits before later claims.
  virtual void note_deletion(const key& id) = 0;

  virtual void keep(std::vector<retained_row> retained, std::vector<delayed_row> delayed,
                    reply<bool> done) = 0;
  // What other nodes have written since.
  virtual void load_retained(int64_t after_version, reply<retained_page> done) = 0;
  // Deletes the `published` ones, and with `more` claims some that are due.
  virtual void claim_delayed(std::vector<int64_t> published, bool more,
                             reply<std::vector<int64_t>> done) = 0;
  virtual void load_delayed(std::vector<int64_t> ids, reply<std::vector<std::string>> done) = 0;

  virtual void find_long_queues(std::vector<key> ids, queue_limits limits,
                                reply<std::vector<queue_progress>> done) = 0;
  // The queues over a quarter full whose receivers keep up or are away. A group keeps up if a
  // member does, and no slow member blocks it.
  virtual void find_lagging_queues(std::vector<key> ids, queue_limits limits,
                                   reply<std::vector<lagging_queue>> done) = 0;
  // How much these declared groups can take before they are full.
  virtual void find_room_of_groups(std::vector<key> ids, queue_limits limits,
                                   reply<std::vector<group_room>> done) = 0;
};

}  // namespace dunlin::inbox
