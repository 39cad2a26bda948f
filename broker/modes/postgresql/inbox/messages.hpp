// Everything that a session (session_link.hpp) and the coordinator say to each other. Messages from
// one sender keep their order.
//
//   session                                  coordinator
//                        <-- registered      the claim and the session know each other
//   join_group, offer_room -->
//   change_subscriptions -->                 after the client's earlier messages have committed
//                        <-- subscriptions_effective
//                        <-- announced       its inbox has grown
//   fetch_chunks -->     <-- fetched
//   report_progress -->  <-- progress_committed, if it was urgent
//   set_aside -->        <-- stored_aside
//   return_aside -->     <-- aside_returned
//   write_in_order -->   <-- the event that the request names
//   flush_peers -->      <-- peers_flushed
//   await_lease -->      <-- leased
//                        <-- revoked         the client has connected again
//   flush_session -->    <-- flushed
//   release_session -->
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/modes/postgresql/inbox/store/store.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin::inbox {

// -- to a session ---------------------------------------------------------------------------------

namespace events {

struct registered {};
struct revoked {};
struct leased {};
struct announced {
  chunk what;
};
struct fetched {
  std::vector<chunk> found;
};
struct progress_committed {
  progress done;
};
struct stored_aside {};
struct aside_returned {
  return_result result;
};
// The messages of every node find the subscriptions.
struct subscriptions_effective {};
// The shards of this node have every retained message that is in the inbox before this position.
struct peers_flushed {
  uint64_t inbox_end = 0;
};
struct flushed {};

// Responses to write_in_order.
struct receipt_deleted {  // so its PUBCOMP may leave
  uint16_t packet_id = 0;
};
struct refusals_stored {  // so this response may reach the client
  accepted response;
};
struct retained_page_stored {};
struct qos0_may_follow {
  uint32_t number = 0;  // of core::packet_order::hold_qos0()
};
struct will_may_follow {};

// From a shard.
struct retained_read {
  retained_part_page page;
};
// From the session itself, so that they come after the read that it is handling.
struct round_due {};
struct connection_ended {};

}  // namespace events

using session_event =
    std::variant<events::registered, events::revoked, events::leased, events::announced,
                 events::fetched, events::progress_committed, events::stored_aside,
                 events::aside_returned, events::subscriptions_effective, events::peers_flushed,
                 events::flushed, events::receipt_deleted, events::refusals_stored,
                 events::retained_page_stored, events::qos0_may_follow, events::will_may_follow,
                 events::retained_read, events::round_due, events::connection_ended>;

// From any thread. A session that has ended ignores it.
void to_session(const session_actor& who, session_event e);

// -- to the coordinator ---------------------------------------------------------------------------

// What a session writes beside its client's messages.
struct session_write {
  grant of = {};
  core::shared_text client_id = {};
  std::vector<uint16_t> forget = {};     // receipts
  std::vector<core::delivery> own = {};  // for its own inbox
  bool is_last = false;                  // its release has the progress that is not written yet
  bool is_urgent = false;                // it does not wait for store.postgresql.batch_interval_ms
};

namespace requests {

// `then` is sent when this and all earlier messages of the client have committed.
struct write_in_order {
  session_write what;
  std::optional<session_event> then = {};
};
// Awaits the messages that other nodes have sent to this one's shards.
struct flush_peers {
  uint64_t inbox_end = 0;  // as known before the request
};
struct change_subscriptions {
  std::vector<subscription_change> changes = {};
  bool stored = false;                   // the session is
  bool after_publishes = false;          // earlier messages of the client may be uncommitted
  std::optional<flush_peers> then = {};  // after the commit, and before the response
};
// For a stored subscription of a resumed session.
struct join_group {
  grant member;
  std::string filter;
  core::subscription wanted;
};
// The member's inbox ends at `next`, and its client can take the positions below `limit`. From a
// backlog, it takes up to `ahead` more.
struct offer_room {
  int64_t queue = 0;
  uint64_t next = 0, limit = 0, ahead = 0;
  // For member_holdings::report(), by core::share_of(). Only for groups with member_messages_max.
  uint64_t position = 0;
  std::vector<std::pair<uint32_t, uint64_t>> unfinished = {};
};
struct fetch_chunks {
  fetch_request what;
};
struct report_progress {
  grant of;
  progress done;
  bool urgent = false, caught_up = false;  // as in writer.hpp
};
struct set_aside {
  withheld_chunk what;
};
struct return_aside {
  return_request what;
};
struct await_lease {};
// Awaits all writes of the session.
struct flush_session {
  grant of;
  bool is_urgent = false;  // as in session_write
};
// The connection ends while it has unanswered messages. The release has to wait for those.
struct note_leaving {
  key id{};
  bool is_stored = false, is_member = false;
  bool is_awaited = false;  // by a CONNECT
  bool has_ended = false;   // so the client gets no more acknowledgements
};
// As claims::release().
struct release_session {
  release_request what;
  net::connection_ptr closing;
};

}  // namespace requests

using session_request =
    std::variant<requests::write_in_order, requests::change_subscriptions, requests::join_group,
                 requests::offer_room, requests::fetch_chunks, requests::report_progress,
                 requests::set_aside, requests::return_aside, requests::flush_peers,
                 requests::await_lease, requests::flush_session, requests::note_leaving,
                 requests::release_session>;

struct service;
void to_coordinator(const service& shared, const session_actor& from, session_request r);

}  // namespace dunlin::inbox
