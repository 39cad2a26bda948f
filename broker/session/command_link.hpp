// The commands (broker/commands/) of one connection: one in flight, and the replies that it awaits.
//
// A connection begins with this part. If it has no commands, it frees the part after the wait for
// subscriptions, and gets it again with its first command. The PUBLISH leaves only after the
// attempt has committed, so a record without an attempt was never transmitted.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "base/checked_cast.hpp"
#include "broker/commands/reply_matcher.hpp"
#include "broker/session/session.hpp"

namespace dunlin {

class command_link final : public core::command_slot {
 public:
  explicit command_link(session& s);
  ~command_link() override { *ended_ = true; }

  // Null: the connection has had no command.
  static command_link* of(session_base& s) {
    return checked_cast<command_link>(s.state().to_client.slot());
  }
  static void connect(session& s, bool session_present);  // after CONNACK
  // A busy connection ignores the offer, and asks for another one when it is free.
  static void take(session& s, const command::offer& o);

  // -- from the client's packets --
  void on_puback(uint16_t id, mqtt::reason code);
  // An authorized PUBLISH, and its topic before any rewriting.
  void on_publish(std::string_view topic, const mqtt::message_ptr& m);
  void on_subscribe(std::string_view filter);  // a granted one, after rewriting
  void on_unsubscribe(std::string_view filter);

  // After a read or a SUBACK: the present command goes on if it can.
  void proceed();
  void on_changed_rights();
  bool is_in_flight() const { return phase_ == phase::in_flight; }

 private:
  enum class phase : uint8_t {
    idle,
    withheld,      // this client may not have it
    waiting,       // for the awaited replies to load, or for a subscription
    needs_window,  // from here on, it has a place in the window
    committing,
    committed,  // it waits for the node's lease or a SUBACK
    in_flight
  };

  static command_link& attach(session& s);
  void load_replies();
  void proceed_or_detach();
  void begin(const command::offer& o);
  bool is_client_listening() const;
  bool pause_after_suback();
  bool awaits_suback() const;
  std::string_view why_withheld() const;
  bool withhold_if_denied();
  bool check_receiver();
  void on_attempt(const command::result& r);
  void transmit();
  void on_timer();
  std::string_view why_overdue();
  void give_up(command::Record::State state, std::string_view reason);
  void release_window();
  void resume_queue();
  void commit(command::transition t);  // of the present command
  void commit(command::operation o);

  session& session_;
  const command::abandon_flag ended_ = std::make_shared<std::atomic<bool>>(false);
  phase phase_ = phase::idle;

  // Of the present command, or of the last one.
  bool user_is_named_ = false;
  std::string id_, user_, route_;
  int64_t number_ = 0;
  int64_t created_ms_ = 0;
  uint64_t unblocked_ms_ = 0;  // when its packet identifier last left room for the queue
  mqtt::message_ptr message_;
  command::clock::time_point deadline_;
  net::member_timer<&command_link::on_timer> timer_{*this};

  // Shared with its load, since a client may reply and disconnect before that ends.
  const std::shared_ptr<command::reply_matcher> replies_;

  net::member_timer<&command_link::proceed_or_detach> subscribe_wait_{*this};
  std::set<std::string> subscribed_;  // by the client itself, during that wait
  bool has_new_subscription_ = false;
  uint64_t pause_until_ms_ = 0;
};

}  // namespace dunlin
