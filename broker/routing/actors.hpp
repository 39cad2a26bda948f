// The actor interfaces and messages of the broker: who accepts what, and who answers what. Those
// between a node and its peers are in peer_messages.hpp.
//
//   connection --(a plain call)--> session      the packets of one read
//   session --publish_batch--> shard, registry  --accepted--> session
//   shard --deliver--> session                  shard --rules::store--> outbound rule
//   session --subscribe_to--> shard             --subscribed--> session
//   handshake --open_session--> registry        --attach_connection--> session
//   shard, registry --forward, announce--> peer
//   peer --publish_batch, learn--> shard, registry   what the other node's peer has sent
//
// Messages for {parent}/p2p/{clientId} go to the registry that knows the client, all others to the
// shard that owns the first two levels of their topic. So a published message visits exactly one of
// them. Only a delayed message for one client waits in a shard before that.
#pragma once

#include <caf/all.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/access/rights.hpp"
#include "broker/config/settings/listener_profile.hpp"
#include "broker/core/amount.hpp"
#include "broker/core/delivery.hpp"
#include "broker/core/filter.hpp"
#include "broker/core/incoming.hpp"
#include "broker/core/publisher.hpp"
#include "broker/core/session_state.hpp"
#include "broker/mqtt/packet.hpp"
#include "broker/operate/session_facts.hpp"
#include "broker/operate/trace.hpp"
#include "broker/routing/cluster/peer_messages.hpp"
#include "broker/routing/delivery_report.hpp"
#include "broker/routing/receiver_status.hpp"
#include "net/connection.hpp"
#include "rules/interfaces.hpp"
#include "runtime/local_message.hpp"

namespace dunlin::catalog {
struct certificate_use;
class User;
}  // namespace dunlin::catalog

namespace dunlin {

namespace access {
class tokens;
}
namespace core {
class route_table;
}
struct backlog_part;
class group_queues;
class registry;
class session;

// -- publishing ---------------------------------------------------------------

struct publish_item {
  // A bit of `slot`: the message comes from another node, which knows no other receiver than this
  // node. If the client has moved on, this node passes the message on. If nobody wants it, the
  // publisher hears that.
  static constexpr uint32_t sole_receiver = 1u << 31;
  // The slot of such a message if no publisher waits for it: a will, or a delayed message.
  static constexpr uint32_t unawaited = sole_receiver - 2;

  mqtt::message_ptr msg;
  uint32_t slot = core::incoming::no_slot;  // names it in a refusal; none with QoS 0
  // The topic that routes it, where subscribers see another one; else empty.
  core::shared_text route = {};
  uint32_t delay_s = 0;  // the shard keeps it for so long
  uint16_t qos2_id = 0;  // its packet identifier, if a stored session publishes it with QoS 2
  bool is_will = false;
  bool for_inboxes = false;  // the inbox writer gets it too (inbox_gate.hpp)
  bool was_delayed = false;  // its row is deleted once the receivers have responded
  // The inbox writer stores only its QoS 2 receipt. It must not match a route that is added later,
  // because the publisher's next QoS 0 message does not wait for it.
  bool only_receipt = false;
  bool skips_rules = false;  // they get it from another batch; see publish_batch::only_rules
  // With delay_s: its author, as a serialized catalog::LoginRecord; empty: nothing is checked.
  // Without: the properties for rules, if `msg` lacks some of them. One field, because each further
  // one would cost every message its destructor.
  core::shared_text attachment = {};

  bool may_be_passed_on() const { return slot != core::incoming::no_slot && slot & sole_receiver; }
  bool is_awaited() const { return (slot & ~sole_receiver) < unawaited; }
  publish_item passed_on() const { return {msg, slot & ~sole_receiver, route}; }

  std::string_view properties_for_rules() const {
    return attachment.empty() ? msg->properties() : attachment.view();
  }
  std::string_view routed_to() const { return route.empty() ? msg->topic() : route.view(); }
};
// The messages of one read of a publisher's socket that go to one shard or registry.
struct publish_batch {
  uint32_t read = 0;  // comes back in `accepted`
  std::vector<publish_item> items;
  core::publisher from;
  uint64_t read_ns = 0;  // when that was, for histograms; 0: this read is not measured
  // Says which shared subscriptions get QoS 1 and 2 through an inbox; null: none.
  std::shared_ptr<const core::route_table> routes = {};
  // For the inbox writer: the messages return to this "$share/name/filter", and go to nobody else.
  core::shared_text only_group = {};
  // The messages go to outbound rules, and to nobody else. A publisher sends all that an ordered
  // rule matches to one shard, so that they keep their order across topics.
  bool only_rules = false;
};
// Every receiver has the messages of the batch, but for those that are refused.
struct accepted {
  uint32_t read = 0;
  std::vector<core::refusal> refusals;
  uint64_t read_ns = 0;                   // of the batch
  bool was_paced = false;                 // it has waited for the rate of a long queue
  std::vector<uint16_t> stored_ids = {};  // of QoS 2 messages; the disk may have them
};
using publisher_actor = caf::typed_actor<caf::reacts_to<accepted>>;

// Gates have admitted so many of the messages that a session holds (admission/admission.hpp).
struct granted {
  struct part {
    uint64_t gate = 0, messages = 0;
  };
  uint64_t ticket = 0;  // of the request
  std::vector<part> parts = {};
  bool has_waited = false;
};

struct deliver {
  std::vector<core::delivery> items;
  // Not 0: a page of retained messages. The session asks for the next one with more_retained.
  uint64_t page = 0;
  uint32_t shard = 0;       // that sent the page
  uint16_t generation = 0;  // as in subscribe_to; 0: for the client ID, not for a subscription
  uint64_t read_ns = 0;     // of the last of its batches that was measured
  delivery_reports reports = {};  // of the inbound rules that have brought some of the items
};
// The session can take messages again: its publishers need not wait any longer.
struct drained {
  receiver_status* receiver = nullptr;  // null: a gate has granted one batch, afterwards
  uint64_t obligation = 0;
  bool has_waited = false;
};

// The part of a session that waits for a response, and its own number for the request.
struct reply_to {
  enum class part : uint8_t { nobody, client, past_subscriptions, hook };
  part who = part::nobody;
  uint16_t request = 0;

  explicit operator bool() const { return who != part::nobody; }
};

// A shard or the storage has applied a change of the session's subscriptions.
struct subscribed {
  reply_to to;
};

// -- sessions -----------------------------------------------------------------

// How a login resumes the session of another user (session/connect/foreign_session.hpp).
enum class handover : uint8_t { none, without_p2p, complete };

// A CONNECT that was admitted. It owns what it needs of the packet.
struct connect_request {
  mqtt::version ver = mqtt::version::v311;
  std::string client_id;
  std::string user_name;                       // empty: none
  bool user_is_checked = false;                // it is not only what the client says
  access::role_ptr role;                       // null: it may do everything
  std::shared_ptr<const access::tokens> with;  // that gave it the role; null: none
  uint64_t changes_seen = 0;                   // login_changes::count() before it was checked
  // A serialized catalog::LoginRecord. Empty: it is anonymous, or has a password of access.users.
  core::shared_text record;
  std::shared_ptr<const catalog::User> entry;                   // as in catalog::evidence
  std::shared_ptr<const catalog::certificate_use> certificate;  // null: none of the registry
  uint64_t disconnect_ms = 0;     // when its token or certificate expires, since 1970; 0: never
  uint64_t password_version = 0;  // user_table::version_of(); 0: it used no such password
  // Its role lets it use the client IDs of others (session/connect/foreign_session.hpp).
  bool may_be_foreign = false;
  handover possible_handover = handover::none;  // for this kind of login
  std::string replaceable_user;  // another user, whose session it may take nevertheless
  listener_ptr listener;
  bool clean_start = true;
  bool assigned_id = false;         // the node made the client ID
  uint16_t keep_alive_s = 0;        // in force; 0: none
  bool keep_alive_lowered = false;  // CONNACK tells the client
  uint32_t session_expiry_s = 0;    // in force; ~0: never
  bool session_expiry_lowered = false;
  uint16_t receive_max = 65'535;
  uint32_t packet_bytes_max = ~0u;
  uint16_t topic_alias_max = 0;
  bool problem_information = true;
  bool response_information = false;  // the client asked for it
  bool enhanced = false;              // the client used an authentication method
  bool bridge = false;                // the client is a bridge of Mosquitto
  std::string authentication_data;    // the server's last message of that method, for CONNACK
  std::optional<core::will> last_will;
};
struct open_session {
  net::connection_ptr connection;
  std::shared_ptr<connect_request> request;
};
struct attach_connection {
  net::connection_ptr connection;
  std::shared_ptr<connect_request> request;
  bool existed = false;      // the registry had the session
  uint32_t epoch = 0;        // of this CONNECT
  bool has_another = false;  // another node has a session of the client, too, and does not answer
};
enum class end_reason : uint8_t {
  shutdown,
  expired,
  elsewhere,      // its client has begun a new session on another node
  stays_on_disk,  // only this process ends
  deleted,        // by an operator
};
struct end_session {
  end_reason why = end_reason::expired;
};
// Asks the registry to forget the session, unless its client has connected again since.
struct forget_session {
  std::string client_id;
  uint32_t epoch = 0;
};
struct shut_down {};
// Run in the order of the actor's mailbox. The implementations of session ownership talk to their
// own parts with them.
struct session_task {
  std::function<void(session&)> run;
};
struct registry_task {
  std::function<void(registry&)> run;
};
// Ends the connection if its client is banned now.
struct check_ban {
  bool rights = false;            // users or roles have changed as well
  bool catalog = false;           // so has the catalog's item for its user or its client ID
  completion_guard pending = {};  // lets the sender find out that it has been handled
};
// Passes `what` on to the session of one client, or with an empty ID to all.
struct check_bans {
  std::string client_id = {};
  check_ban what = {};
  uint32_t from_slot = 0;  // of the registry's table: those before it have had their turn
};

struct return_unsent;

// -- operators ----------------------------------------------------------------

// These go to the registry of the client ID, which passes them on to the session if there is one.
struct begin_trace {
  operate::trace_ptr to;
};
struct disconnect_client {
  std::string client_id = {};
  mqtt::reason code = mqtt::reason::administrative_action;
  std::string why;
  bool delays_will = false;  // as a shutdown does
};
struct describe_client {
  std::string client_id;
};

using session_actor = caf::typed_actor<
    caf::reacts_to<deliver>, caf::reacts_to<accepted>, caf::reacts_to<subscribed>,
    caf::reacts_to<attach_connection>, caf::reacts_to<end_session>, caf::reacts_to<check_ban>,
    caf::reacts_to<begin_trace>, caf::reacts_to<disconnect_client>,
    caf::replies_to<describe_client>::with<operate::session_facts>, caf::reacts_to<return_unsent>,
    caf::reacts_to<session_task>, caf::reacts_to<granted>>;

// -- subscribing --------------------------------------------------------------

struct subscribe_to {
  core::filter_ptr filter;  // without "$share/group/"
  core::shared_text group;  // empty: not shared
  mqtt::subscription_options options;
  uint32_t id = 0;  // subscription identifier; 0: none
  bool send_retained = true;
  session_actor who;
  receiver_status* status = nullptr;
  reply_to reply = {};
  uint16_t generation = 0;  // of the session: it gets a new one when it begins anew
  bool has_moved = false;   // the former node gives the subscription up after the answer
  int64_t claim = 0;  // of the session in the postgresql mode; an older connection has a lower one
  bool is_withheld = false;  // as in group::member
};
struct unsubscribe_from {
  core::filter_ptr filter;
  core::shared_text group;
  receiver_status* status = nullptr;
  reply_to reply = {};
  bool is_withheld = false;  // a member leaves only if its last subscribe_to had the same value
};

// A member of a shared subscription left before it had these messages: other members get them.
struct dispatch_again {
  core::filter_ptr filter;
  core::shared_text group;
  std::vector<mqtt::message_ptr> messages;
  bool counted = true;  // as published by this node
  uint64_t queue = 0;   // of the member that left, in the node's store; 0: it was not stored
  // If it is set, only connected persistent members get them. Without one, the shard calls it.
  std::function<void()> keep_instead = {};
};
// A stored session is offline, and holds messages of this group. It may have left the group.
struct member_absent {
  core::filter_ptr filter;
  core::shared_text group;
  session_actor who;
  receiver_status* status = nullptr;
};
// A member of a shared subscription has come or gone, or can take less than the other nodes think.
// One that is back can take what others keep while they are offline.
struct member_changed {
  core::filter_ptr filter;
  core::shared_text group;
  receiver_status* status = nullptr;
};
// Another node has chosen this member of a shared subscription. Answered like a batch.
struct publish_to_member {
  uint32_t read = 0;
  std::string member;  // shared_groups.hpp: member_text
  publish_item item;
  std::shared_ptr<delivery_report> report = {};
  uint32_t source = 0;       // as in core::publisher
  bool is_admitted = false;  // likewise
};
// To a member that is offline and keeps messages: another member can take them.
struct return_unsent {
  core::filter_ptr filter;
  core::shared_text group;
  bool is_overdue = false;   // also its unacknowledged QoS 1 messages (absent_members.hpp)
  bool is_of_queue = false;  // the group's queue asks about what it has sent (queues/borrowers.hpp)
};
// Runs in the order of the shard's mailbox.
struct queue_task {
  std::function<void(group_queues&)> run;
};

// -- shards and registries ----------------------------------------------------

// From here on the rule gets the messages that match one of the filters, each once, and no others.
struct bind_rule {
  std::vector<std::string> filters;
  rules::outbound_actor rule;
  bool to_bridge = false;
  bool wants_user_names = false;
  std::string id = {};
  std::shared_ptr<const rules::condition> condition = {};  // null: it gets every payload
  std::shared_ptr<rules::filtered_counts> filtered = {};   // set if `condition` is
};
// A session has room for the next page of retained messages.
struct more_retained {
  receiver_status* status = nullptr;
  uint64_t page = 0;
};
// For a session that keeps the state of its retained replay itself.
struct retained_query {
  std::string filter;
  std::string from;  // topic; empty: the first
};
// What one shard has for some queries, in their order and then in that of the topics.
struct retained_part_page {
  static constexpr size_t messages_max = 256, bytes_max = 64 << 10;
  struct match {
    size_t query = 0;
    mqtt::message_ptr msg = {};
  };
  std::vector<match> found = {};
  size_t next_query = 0;  // where the shard has stopped; the number of queries: at the end
  std::string next_topic = {};
};
struct read_retained {
  std::shared_ptr<const std::vector<retained_query>> queries;
  std::function<void(retained_part_page)> done;  // runs in the shard
};
// The client is connected, and has said so. If its will is the retained message all the same, the
// shard tells the session to disconnect it.
struct look_for_will {
  mqtt::message_ptr will;
  session_actor who;
};
// A session has got this retained message late. If another one has replaced it, that one follows.
struct got_late {
  mqtt::message_ptr msg;
  receiver_status* status = nullptr;
};

using shard_actor = caf::typed_actor<
    caf::reacts_to<publish_batch>, caf::reacts_to<subscribe_to>, caf::reacts_to<unsubscribe_from>,
    caf::reacts_to<drained>, caf::reacts_to<bind_rule>, caf::reacts_to<more_retained>,
    caf::reacts_to<dispatch_again>, caf::reacts_to<member_changed>,
    caf::reacts_to<publish_to_member>, caf::reacts_to<forwarded>, caf::reacts_to<announced>,
    caf::reacts_to<learn>, caf::reacts_to<peer_joined>, caf::reacts_to<peer_silent>,
    caf::reacts_to<peer_left>, caf::reacts_to<hand_over_delayed>, caf::reacts_to<look_for_will>,
    caf::reacts_to<got_late>, caf::reacts_to<read_retained>, caf::reacts_to<member_absent>,
    caf::reacts_to<deliver>, caf::reacts_to<queue_task>>;

using registry_actor = caf::typed_actor<
    caf::reacts_to<publish_batch>, caf::reacts_to<open_session>, caf::reacts_to<forget_session>,
    caf::reacts_to<drained>, caf::reacts_to<check_bans>, caf::reacts_to<shut_down>,
    caf::reacts_to<begin_trace>, caf::reacts_to<disconnect_client>,
    caf::replies_to<describe_client>::with<operate::session_facts>, caf::reacts_to<forwarded>,
    caf::reacts_to<announced>, caf::reacts_to<learn>, caf::reacts_to<peer_joined>,
    caf::reacts_to<peer_silent>, caf::reacts_to<peer_leaving>, caf::reacts_to<peer_left>,
    caf::reacts_to<transfer>, caf::reacts_to<registry_task>, caf::reacts_to<publish_orphan>,
    caf::reacts_to<hand_over_sessions>>;

}  // namespace dunlin

DUNLIN_LOCAL_MESSAGE(dunlin::publish_batch)
DUNLIN_LOCAL_MESSAGE(dunlin::accepted)
DUNLIN_LOCAL_MESSAGE(dunlin::granted)
DUNLIN_LOCAL_MESSAGE(dunlin::deliver)
DUNLIN_LOCAL_MESSAGE(dunlin::drained)
DUNLIN_LOCAL_MESSAGE(dunlin::subscribe_to)
DUNLIN_LOCAL_MESSAGE(dunlin::subscribed)
DUNLIN_LOCAL_MESSAGE(dunlin::unsubscribe_from)
DUNLIN_LOCAL_MESSAGE(dunlin::open_session)
DUNLIN_LOCAL_MESSAGE(dunlin::attach_connection)
DUNLIN_LOCAL_MESSAGE(dunlin::end_session)
DUNLIN_LOCAL_MESSAGE(dunlin::forget_session)
DUNLIN_LOCAL_MESSAGE(dunlin::shut_down)
DUNLIN_LOCAL_MESSAGE(dunlin::session_task)
DUNLIN_LOCAL_MESSAGE(dunlin::registry_task)
DUNLIN_LOCAL_MESSAGE(dunlin::check_bans)
DUNLIN_LOCAL_MESSAGE(dunlin::check_ban)
DUNLIN_LOCAL_MESSAGE(dunlin::begin_trace)
DUNLIN_LOCAL_MESSAGE(dunlin::disconnect_client)
DUNLIN_LOCAL_MESSAGE(dunlin::describe_client)
DUNLIN_LOCAL_MESSAGE(dunlin::operate::session_facts)
DUNLIN_LOCAL_MESSAGE(dunlin::dispatch_again)
DUNLIN_LOCAL_MESSAGE(dunlin::bind_rule)
DUNLIN_LOCAL_MESSAGE(dunlin::more_retained)
DUNLIN_LOCAL_MESSAGE(dunlin::read_retained)
DUNLIN_LOCAL_MESSAGE(dunlin::look_for_will)
DUNLIN_LOCAL_MESSAGE(dunlin::got_late)
DUNLIN_LOCAL_MESSAGE(dunlin::member_changed)
DUNLIN_LOCAL_MESSAGE(dunlin::member_absent)
DUNLIN_LOCAL_MESSAGE(dunlin::publish_to_member)
DUNLIN_LOCAL_MESSAGE(dunlin::return_unsent)
DUNLIN_LOCAL_MESSAGE(dunlin::queue_task)
