// A registry: which session belongs to which client ID, for the client IDs whose hash is its own.
//
// It decides takeover: one session for each ID, and every CONNECT for it goes to that session. It
// is also where messages to {parent}/p2p/{clientId} are routed, since it knows the client without a
// subscription.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/routing/actors.hpp"
#include "broker/routing/cluster/peer_interests.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/routing/outbox.hpp"
#include "broker/session/observe/user_index.hpp"
#include "broker/session/ownership/table.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/expiry_sweep.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

class registry : public pinned<registry_actor::base> {
 public:
  registry(caf::actor_config& c, node_context& n);
  ~registry() override;
  const char* name() const override { return "registry"; }
  behavior_type make_behavior() override;
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

  // For the sessions that run on its reactor, whichever registry has their IDs.
  expiry_sweep& sweep() { return sweep_; }
  user_index& users() { return users_; }

  // -- for its ownership (session_ownership.hpp) --
  registry_ownership& ownership() const { return *ownership_; }
  peer_interests* peers() const { return peers_.get(); }  // null: no cluster is configured
  node_context& node() const { return node_; }
  const registry_entry* find(std::string_view client_id) const { return sessions_.find(client_id); }
  const registry_entry* find(uint64_t key) const { return sessions_.find(key); }
  // The entry of this client; makes its session on that reactor where there is none.
  const registry_entry& make(std::string_view client_id, net::reactor& home);
  void expect(size_t sessions) {
    sessions_.reserve(sessions, home().index(), node_.registries.size());
  }
  // A client has connected.
  void open(open_session& o);
  struct prepared_attach {
    const registry_entry& entry;
    attach_connection attach;
  };
  // Finds or makes the client's session, and numbers the CONNECT.
  prepared_attach prepare(open_session& o);
  // Gives the connection to a new session when messages for the client find it from every node.
  void attach_when_announced(const registry_entry& e, attach_connection a);
  // The client IDs of so many sessions, or a few more. At most `large_max` have a large queue.
  std::vector<std::string> some_sessions(size_t most, size_t large_max) const;
  // Ends the session. False: its client has connected again since.
  bool end_if_unused(const forget_session& f);
  // Ends the session.
  void end(const registry_entry& e, end_reason why);
  // Ends a session that no other node takes when this one shuts down. If it is stored, it comes
  // back with this node.
  void lose(const registry_entry& e);
  // Forgets the session, and tells the other nodes. The caller ends it.
  void remove(const registry_entry& e);

  // -- for operators, on this registry's thread --
  const session_table& sessions() const { return sessions_; }
  // Ends the client's session and its connection, as registry_ownership::evict().
  void end_for_operator(const std::string& client_id, const std::function<void()>& ended);

 private:
  void handled() override {
    if (peers_) peers_->tell();
    outbox_.flush();
  }

  void begin_goodbyes();
  void say_goodbyes();
  void publish(publish_batch& b, const caf::strong_actor_ptr& from);
  bool publish_elsewhere(const publish_item& item, const core::publisher& from);
  void check(const check_bans& c);

  node_context& node_;
  outbox outbox_;
  std::unique_ptr<peer_interests> peers_;
  std::unique_ptr<registry_ownership> ownership_;
  session_table sessions_;
  expiry_sweep sweep_{home(), node_};
  user_index users_;

  net::member_timer<&registry::say_goodbyes> goodbye_timer_{*this};
  std::vector<session_actor> no_goodbye_yet_;  // clients that do not know that the node shuts down
  struct {
    uint64_t begin_ms, over_ms;
    size_t clients;
  } goodbyes_ = {};
};

// The registry that runs on this reactor, for use on that reactor's thread.
inline registry& registry_on(const node_context& n, size_t reactor) {
  return *static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(n.registries[reactor]));
}

}  // namespace dunlin
