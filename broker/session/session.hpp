// A session: one client ID's subscriptions, messages in flight and queue, and its client's
// connection while there is one.
//
// An actor that lives as long as the MQTT session (MQTT 5.0 section 4.1), always on the same
// reactor. When its client comes back on another reactor, the socket moves here. It is made of
// parts by lifetime:
//   core::session_state  what outlives a connection, as a plain value
//   session_base         that state, and what else the parts share (base.hpp)
//   client_host          what the parts that serve a connection may ask for (client_host.hpp)
//   client               what belongs to one connection: packets that come in, and their answers
//   deliveries           messages on their way to the client, and back-pressure on their publishers
// This class joins them: connections come and go, and the session ends. Where it lives and when its
// will is published is up to its ownership (ownership/), and what outlives the process up to its
// storage (storage/).
#pragma once

#include <memory>
#include <string_view>

#include "broker/core/session_copy.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/client.hpp"

namespace dunlin {

class session final : public client_host {
 public:
  session(caf::actor_config& c, node_context& n, std::string_view client_id);
  ~session() override;
  const char* name() const override { return "session"; }
  behavior_type make_behavior() override;
  // From CAF. Deliveries and answers to publishes go straight to their functions.
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

  // -- its parts --
  // Messages for the client.
  void take(deliver& d);
  // The response to a batch of the client's messages.
  void take(accepted& a);
  dunlin::deliveries& deliveries() override { return deliveries_; }
  client& client_side() override { return client_; }
  void set_hook(std::unique_ptr<session_hook> h) { hook_ = std::move(h); }
  bool is_transferring() const { return hook_ && hook_->is_transferring(); }

  // -- the two doors of its state, while it has no client --
  // For another node. The session has to live as long as the reader.
  core::session_reader take_state() const {
    return {state_, connects_.epoch(), connects_.out_of_step()};
  }
  // Takes what another node or a store has of this session, and empties the lists of `c`. Returns
  // how many shards will answer with `reply`. wait_for_client() follows when all is
  // here.
  uint32_t begin_with(core::session_copy& c, reply_to reply);

  // -- how it goes on --
  enum class phase : uint8_t {
    active,     // its client is connected, or the session is new
    offline,    // it waits for its client
    closing,    // its state has ended, and the registry has been told
    forgotten,  // the registry does not know it any more
  };
  phase present_phase() const { return phase_; }
  void disconnect(departure how, mqtt::reason code, std::string_view why) override;
  // Waits for its client, or asks the registry to release it. `beyond_limit`: of
  // limits.offline_sessions_max.
  void keep_or_end(bool beyond_limit);
  void wait_for_client();
  void expire();  // asks the registry to release it
  void end(end_reason why);
  void moved_away();  // another node has the session now
  void wake_at(uint64_t ms) override { home().timers().set(timer_, ms); }

  operate::session_facts facts() const;  // for operators

 private:
  void handled() override {
    client_.check_identifiers();
    end_call();
  }
  static behavior_type handlers();

  void on(attach_connection& a);
  void on(subscribed& s);
  void on(begin_trace& b);

  // Responds to a CONNECT, in the four steps below. The first returns Session Present.
  void begin(attach_connection& a);
  bool prepare_state(const attach_connection& a, bool former_ends, bool discards);
  void adopt_connection(attach_connection& a);
  void report_connect(const connect_request& r, bool present);
  void start_traffic(const connect_request& r, bool present, bool discarded);

  void enter(phase p);
  void on_timer();
  void look_at_time();
  void discard_state(bool is_kept = false);  // is_kept: the storage still has its messages

  // Whose message is being handled: all sessions share one set of handlers, since CAF would
  // allocate half a kilobyte for each.
  static constinit thread_local session* running_;

  phase phase_ = phase::active;
  dunlin::deliveries deliveries_;
  client client_;
  // Keep-alive while connected; will delay and expiry while not; the steps of a move.
  net::member_timer<&session::on_timer> timer_{*this};
};

inline session* session_of(const session_actor& s) {
  return static_cast<session*>(caf::actor_cast<caf::abstract_actor*>(s));
}
// What a shard or registry sees of the session behind a handle.
inline receiver_status* status_of(const session_actor& s) { return &session_of(s)->status(); }

}  // namespace dunlin
