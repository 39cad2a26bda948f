// Session storage: what of a session outlives the process. One for each node, chosen at startup.
//
// This class is the memory mode, in which nothing does. The others are disk_storage (disk/) and
// inbox_storage (broker/modes/postgresql/inbox/). A session that the storage keeps is "stored"
// (receiver_status::is_stored). All calls run on the reactor of the session.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/queue_room.hpp"
#include "broker/core/session_copy.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class client_host;
class registry;
class session_base;

class session_storage {
 public:
  using amount = core::amount;
  using message_filter = std::function<bool(const mqtt::message&)>;

  virtual ~session_storage() = default;
  virtual bool is_durable() const { return false; }
  // Whether a group can keep messages that none of its members holds.
  virtual bool has_group_queues() const { return false; }

  // -- the state of any session --
  // The client has connected or disconnected. A session with an expiry becomes a stored one.
  virtual void head_changed(session_base&) {}
  // False: the subscription is over a limit of the storage.
  virtual bool admits(session_base&, std::string_view filter, const core::subscription&) {
    return true;
  }
  // `wanted` is null when the subscription has ended. True: the storage calls subscribe_in_shards()
  // later, in place of the caller, and sees to the retained messages.
  virtual bool subscription_changed(session_base&, std::string_view filter,
                                    const core::subscription* wanted, bool with_retained) {
    return false;
  }
  // Whether SUBACK and UNSUBACK have to wait for when_stored().
  virtual bool stores_subscriptions(session_base&) { return false; }
  // Retained messages are on their way to the client, which gets them again after a crash.
  virtual void awaits_retained(session_base&, bool) {}
  // Stores what another node has handed over. True: head_changed() has to follow.
  virtual bool import(session_base&, core::session_copy&) { return false; }
  // `will` is null when the client has none any more. From any thread.
  virtual void will_changed(std::string_view client_id, const core::will* will) {}
  // True: the storage routes the will, which was taken from the session, and then deletes its copy.
  virtual bool routes_will(session_base&, const core::will&, uint32_t delay_s) { return false; }
  // True: the storage publishes the will after the delay, unless the client connects before.
  virtual bool delays_will(session_base&, const core::will&, uint32_t delay_s) { return false; }
  // True: the storage passes the event to the status rules, and ends the connection's events after
  // a crash.
  virtual bool sends_status_event(const rules::client_event&) { return false; }
  // The shards have stored these identifiers of the client's QoS 2 messages.
  virtual void identifiers_stored(session_base&, const std::vector<uint16_t>&) {}
  // The session stays, but its client gets Session Present 0.
  virtual void exchanges_forgotten(session_base&) {}
  // Sends the message to the session when all its changes so far are durable, or the disk fails.
  virtual void when_stored(session_base&, subscribed) {}
  virtual void when_stored(session_base&, attach_connection&&) {}
  // The session ends, starts clean, or has been handed over.
  virtual void erase(client_host&, core::tally&) {}
  // The session leaves this process, and stays in the storage.
  virtual void unload(client_host&, core::tally&) {}

  // -- on the reactor of the client's registry: for wills that a former process has stored --
  virtual void client_connects(registry&, std::string_view client_id, bool clean_start) {}
  virtual void session_evicted(registry&, std::string_view client_id) {}

  // -- the backlog of a stored session: what waits behind the messages in core::outgoing --
  virtual amount backlog(session_base&) { return {}; }
  // Deliveries have arrived. Stores those that the shards have not, and may lower the limits.
  virtual void arrived(session_base&, deliver&, core::outgoing::limits&) {}
  virtual bool has_own_sweep() const { return false; }  // of expired messages
  virtual bool is_over_half_full() const { return false; }
  virtual bool has_open_writes() const { return false; }  // on the node's own disk
  virtual bool refuses_messages() const { return false; }
  // Gives core::outgoing more messages, now or when they have been read.
  virtual void refill(client_host&) {}
  // Of the present backlog, the client gets only the messages that pass the filter.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): overrides move from it
  virtual void keep_only(client_host&, message_filter) {}
  // The client has lost a subscription, and was disconnected: deletes the backlog's messages that
  // do not pass the filter. True: the storage also sees to those in core::outgoing.
  virtual bool purge(client_host&, const message_filter&) { return false; }
  // The message is about to leave the queue unsent. True: the storage keeps a copy, which returns
  // to the queue after a crash or with return_set_aside(), which puts it ahead of the backlog.
  virtual bool set_aside(client_host&, const core::delivery&) { return false; }
  virtual void return_set_aside(client_host&) {}
  // Whether a queue may have this length, which is over its capacity (core/queue_room.hpp).
  virtual bool takes_long_queue(session_base& s, const amount& length) const {
    return space(s).takes(length);
  }
  // Whether it begins with messages that a former connection has not acknowledged.
  virtual bool has_retransmissions(session_base&) const { return false; }
  // The most that the storage can keep for one queue now, above the queue's base.
  virtual uint64_t queue_bytes_max() const { return UINT64_MAX; }
  virtual core::store_space space(session_base&) const { return {}; }
  // True: the storage itself makes the publishers of a long queue wait.
  virtual bool has_back_pressure() const { return false; }
  // The session has lost messages. `reason` lives as long as the process.
  virtual void dropped(session_base&, std::string_view reason, uint64_t count) {}
  // Messages were sent, acknowledged or dropped.
  virtual void progress(session_base&, core::tally&) {}
};

}  // namespace dunlin
