// The client's end of a session while it is connected: reads packets, answers them, and holds
// everything that ends with the connection.
//
// A part of the session. The connection calls it with the bytes of each read, on the session's
// thread. What outlives the connection is in the session's state (core/session_state.hpp); messages
// to the client go through its deliveries (subscriber/deliveries.hpp).
#pragma once

#include <memory>
#include <string_view>

#include "broker/core/client_aliases.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/connect/login.hpp"
#include "broker/session/output_watch.hpp"
#include "broker/session/publisher/read_ahead.hpp"
#include "broker/session/publisher/read_rate.hpp"
#include "broker/session/subscriber/subscription_packets.hpp"
#include "net/connection.hpp"

namespace dunlin {

class admission_wait;

class client final : public net::consumer {
 public:
  explicit client(client_host& s);
  ~client();

  // The client has connected. Nothing is read before start_reading().
  void connect(const connect_request& r);
  // Closes the connection and forgets all that belonged to it but the connection itself.
  void disconnect(departure how, mqtt::reason code);
  // What it has in common with the other parts of its session.
  client_host& owner() const { return session_; }
  // Null: nothing is known of its user, who may do everything.
  dunlin::login* login() const { return login_.get(); }
  void set_role(access::role_ptr r);
  // Who it is, or was when it was connected last. Without a user name that nobody has checked.
  core::topic_user checked_user() const;

  // -- from the connection --
  size_t consume(std::string_view bytes) override;
  void on_closed() override;
  void on_drained() override;
  void on_blocked() override;
  void on_progress() override { last_packet_ms_ = session_.home().now_ms(); }

  // -- from the session --
  // What the client was told in CONNACK. It holds as long as the connection, whatever is reloaded.
  const proto::Limits& promised() const { return *promised_; }
  void start_reading();
  // During a read: routes what the client has published so far.
  void send_batches(uint64_t read_ns = 0, bool was_idle = false);
  // A shard or registry has answered a batch.
  void send_acks();
  // Routes the held messages that gates have admitted.
  void take(const granted& g);
  // Routes all held messages, or forgets them: the connection is about to end.
  void end_holding(bool may_forget, bool is_taken_over);
  bool awaits_admission() const { return held_ != nullptr; }
  // A shard has handled its part of a SUBSCRIBE or UNSUBSCRIBE, or the store has.
  void shard_answered(uint32_t token);
  bool wants_reasons() const { return problem_information_; }
  void note_commands(bool has_link) { has_commands_ = has_link; }  // see command_link.hpp
  // A SUBSCRIBE or UNSUBSCRIBE has been read, and has no response yet.
  bool is_subscribing() const;
  // Sends it a message of the node, to which it has not subscribed.
  void tell(std::string_view topic, std::string_view payload);
  // Ends the connection when the client has sent no packet for too long, or when its token ends;
  // else watches on.
  void check_keep_alive();
  // After messages were sent or acknowledged: see output_watch.hpp.
  void check_identifiers() {
    if (session_.state().to_client.is_blocked() && session_.connection()) [[unlikely]]
      watch_output().on_identifiers_blocked();
  }
  // Sends the next AUTH, or ends the connection.
  void answer_auth(const reauthentication::step& s);
  // Ends the connection with DISCONNECT. Returns false, so that a packet's handler can return it.
  bool fail(mqtt::reason code, std::string_view why);

  // -- for its parts --
  bool has_commands() const { return has_commands_; }
  bool is_bridge() const { return is_bridge_; }
  bool has_subscription_ids() const { return has_subscription_ids_; }
  core::packet_order* order() const { return session_.hook() ? session_.hook()->order() : nullptr; }
  bool waits_for_commit(core::packet_order& o, mqtt::message_ptr& msg);
  void route_special(publish_item item);  // it has delay_s, qos2_id or unchecked properties
  static void route_to_rules(publish_item item);
  void route_held_if_matching(std::string_view filter, bool only_retained);

  // -- reading --
  // Whether the node has a reason not to read the socket.
  bool is_held() const {
    return waits_for_answers_ || (output() && output()->holds()) || (rate_ && rate_->holds()) ||
           (order() && order()->stops_reading());
  }
  // Reads on, unless something else still holds the socket back.
  void resume_reading();
  // Handles the packets that need not wait any longer (core/packet_order.hpp). Not during a read.
  void resume_held();

  guard::listener_guard* listener() const { return listener_; }  // null: nothing limits it
  void describe(operate::session_facts& f) const;

 private:
  // What the acknowledgements of one read did.
  struct read_acks {
    core::tally tally = {};
    bool any = false;
    uint32_t first_read = 0;  // core::incoming::next_read() when it began
  };

  // What few connections need. One pointer, because a session just fits into a block.
  struct extras {
    core::client_aliases aliases;
    std::unique_ptr<output_watch> output;  // null: its output never had to wait
  };
  extras& use_extras() {
    if (!extras_) extras_ = std::make_unique<extras>();
    return *extras_;
  }
  output_watch* output() const { return extras_ ? extras_->output.get() : nullptr; }
  output_watch& watch_output() {
    if (!output()) use_extras().output = std::make_unique<output_watch>(*this);
    return *output();
  }

  bool may_read_on() const;
  void wait_for_answers();

  struct arrival {
    const mqtt::publish& packet;
    uint64_t fingerprint = 0;
    uint32_t delay_s = 0;
    bool only_rules = false;  // the sessions have it already
  };
  bool diverts(mqtt::message_ptr& msg, const arrival& a);
  void end_read_with_held(uint32_t batches);

  bool is_idle() const;
  read_acks begin_read();
  bool handle(const mqtt::frame& f, read_acks& acks);
  void handle_held(const mqtt::frame& f, read_acks& acks);
  // `bytes` begin with the packet.
  void on_malformed(const mqtt::malformed& m, std::string_view bytes);
  bool on_publish(const mqtt::frame& f);
  bool is_allowed(mqtt::publish& p);
  bool refuse(const mqtt::publish& p, mqtt::reason r);
  bool took_command(const mqtt::publish& p);
  bool on_ack(const mqtt::frame& f, read_acks& acks);
  bool on_disconnect(const mqtt::frame& f);
  bool on_auth(const mqtt::frame& f);
  void end_read(read_acks& acks, size_t bytes, uint64_t began_ns, bool was_idle = false);

  client_host& session_;
  std::shared_ptr<const proto::Limits> promised_;
  guard::listener_guard* listener_ = nullptr;
  // Packed, because a session just fits into a block of the allocator.
  [[no_unique_address]] subscription_packets subscriptions_;
  bool problem_information_ : 1 = true;
  bool user_is_checked_ : 1 = false;
  bool has_commands_ : 1 = false;
  bool is_bridge_ : 1 = false;  // of Mosquitto
  bool has_subscription_ids_ : 1 = true;
  bool waits_for_answers_ : 1 = false;  // the socket is not read until batches are answered
  bool may_hold_ : 1 = false;           // in the present read, messages may have to wait
  uint16_t keep_alive_s_ = 0;
  uint16_t batches_sent_ = 0;  // of the present read
  uint64_t last_packet_ms_ : 48 = 0;
  read_ahead read_ahead_;
  std::unique_ptr<extras> extras_;
  std::unique_ptr<dunlin::login> login_;
  std::unique_ptr<read_rate> rate_;       // null: nothing limits the client now
  std::unique_ptr<admission_wait> held_;  // null: no message waits for admission
};

}  // namespace dunlin
