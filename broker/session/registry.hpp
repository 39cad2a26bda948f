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
#include "broker/routing/node_context.hpp"
#include "broker/routing/outbox.hpp"
#include "broker/routing/peer_interests.hpp"
#include "broker/session/session.hpp"
#include "broker/session/table.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

class lost_clients;
class relocations;

class registry : public pinned<registry_actor::base> {
 public:
  registry(caf::actor_config& c, node_context& n);
  ~registry() override;
  const char* name() const override { return "registry"; }
  behavior_type make_behavior() override;
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

  // -- for relocations --
  const node_context& node() const { return node_; }
  const registry_entry* find(std::string_view client_id) const { return sessions_.find(client_id); }
  const registry_entry* find(uint64_t key) const { return sessions_.find(key); }
  // The entry of this client; makes its session on that reactor where there is none.
  const registry_entry& make(std::string_view client_id, net::reactor& home);
  void expect(size_t sessions) {
    sessions_.reserve(sessions, home().index(), node_.registries.size());
  }
  // A client has connected.
  void open(open_session& o);
  // Gives the connection to the client's session here, or to a new one.
  void open_here(open_session& o);
  // The client IDs of so many sessions, or a few more. At most `large_max` have a large queue.
  std::vector<std::string> some_sessions(size_t most, size_t large_max) const;
  // The client has connected to another node, which gets what its session has here.
  bool gives_way(const std::string& client_id) const;
  // Ends the session, unless its client has connected again since.
  void end_if_unused(const forget_session& f);
  // Ends the session.
  void end(const registry_entry& e, end_reason why);
  // Ends a session that no other node takes when this one shuts down. If it is stored, it comes
  // back with this node.
  void lose(const registry_entry& e);
  // The session is this peer's from now on. The caller ends it, or lets it send its messages first.
  void give_away(const registry_entry& e, uint32_t peer);

  // When the node shuts down, at most so many of its clients have to go in a second, because the
  // other nodes have to let them in. More go only when it would take longer than goodbyes_max.
  static constexpr uint64_t goodbyes_per_s = 1000;
  static constexpr std::chrono::milliseconds goodbyes_max{10'000};

  // -- for operators, on this registry's thread --
  const session_table& sessions() const { return sessions_; }
  // Ends the client's session and its connection.
  void end_for_operator(const std::string& client_id);

 private:
  void handled() override {
    if (peers_) peers_->tell();
    outbox_.flush();
  }

  void remove(const registry_entry& e);  // from the table; the other nodes are told
  void begin_goodbyes();
  void say_goodbyes();
  void publish(publish_batch& b, const caf::strong_actor_ptr& from);
  bool publish_elsewhere(const publish_item& item, const core::publisher& from);
  void keep(const keep_will& w);
  void find_keepers(uint32_t peer);
  void publish(const publish_orphan& o);
  void check(const check_bans& c);

  node_context& node_;
  outbox outbox_;
  std::unique_ptr<peer_interests> peers_;  // null: no cluster is configured, as below
  std::unique_ptr<relocations> relocations_;
  std::unique_ptr<lost_clients> lost_;
  session_table sessions_;

  net::member_timer<&registry::say_goodbyes> goodbye_timer_{*this};
  std::vector<session_actor> no_goodbye_yet_;  // clients that do not know that the node shuts down
  struct {
    uint64_t begin_ms, over_ms;
    size_t clients;
  } goodbyes_ = {};
};

}  // namespace dunlin
