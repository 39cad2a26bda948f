// Session ownership: which node has the session of a client ID, and when a will is published. One
// for each node, chosen at startup.
//
// The two classes here are those of a single node, which owns every session. The others are
// peer_ownership (broker/modes/takeover/) and leased_ownership (broker/modes/postgresql/inbox/).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "broker/routing/actors.hpp"
#include "broker/session/ownership/offline_limit.hpp"

namespace dunlin {

class registry;
class session;
class session_base;
struct registry_entry;

// What other nodes tell a registry about themselves and their sessions.
using peer_event = std::variant<learn, peer_joined, peer_silent, peer_leaving, peer_left, transfer>;

// The half for the client IDs of one registry. All calls run on that registry's reactor.
class registry_ownership {
 public:
  explicit registry_ownership(registry& r) : registry_(r) {}
  virtual ~registry_ownership() = default;

  // A client has authenticated. Gives the connection to its session, or closes it.
  virtual void acquire(open_session& o);
  // The session has expired, or has ended with its connection.
  virtual void release(const forget_session& f);
  // The node shuts down, and its clients are disconnected.
  virtual void drain(const hand_over_sessions&) {}
  // An operator ends the session. `ended` runs on any thread, if that succeeds or there is none.
  virtual void evict(const std::string& client_id, const std::function<void()>& ended);
  // The will of a client whose node has died is due, unless the client has connected since.
  virtual void recover_will(const publish_orphan& o);

  virtual void removing(const registry_entry&) {}
  // Called before the registry's routes to that peer change; on() is called after that.
  virtual void peer_unreachable(uint32_t peer) {}
  // NOLINTNEXTLINE(performance-unnecessary-value-param): overrides move from it
  virtual void on(peer_event) {}

 protected:
  registry& registry_;
};

enum class will_cause : uint8_t {
  certain,           // the client, the server or a new CONNECT has ended the connection or session
  lost,              // the connection was lost, and the session stays
  lost_with_session  // the connection was lost, and the session is about to be released
};

// The half for sessions. All calls but the first run on the session's reactor.
class session_ownership {
 public:
  virtual ~session_ownership() = default;
  virtual std::unique_ptr<registry_ownership> for_registry(registry& r);

  // The session accepts this CONNECT.
  virtual void connecting(session&, const attach_connection&) {}
  // The connection has ended. `beyond_limit`: limits.offline_sessions_max does not apply.
  virtual void disconnected(session& s, bool beyond_limit);

  // Before a planned disconnect. The will is published only if the client does not return within
  // limits.will_grace_s.
  virtual void delay_will(session_base& s);
  virtual void will_changed(session_base& s);
  // MQTT 5.0 section 3.1.2.5 asks for the session's will, as far as this node can tell.
  virtual void will_is_due(session_base& s, will_cause);
  // The version of a retained will that was due `late_ms` ago; 0: it gets one like any message.
  virtual uint64_t version_of_will(session_base&, int64_t late_ms) { return 0; }
  // The client sends a retained message after `silent_ms` without a packet.
  virtual void retained_publish(session_base&, const mqtt::publish&, uint64_t silent_ms) {}

  offline_limit& offline() { return offline_; }

 private:
  offline_limit offline_;
};

}  // namespace dunlin
