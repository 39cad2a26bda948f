// The commands (broker/commands/) of one connection: one in flight, and the replies that it awaits.
//
// A connection gets this part with its first command, and loses it when it ends. The PUBLISH leaves
// only after the attempt has committed, so a record without an attempt was never transmitted.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/commands/operation.hpp"
#include "broker/session/session.hpp"

namespace dunlin {

class command_link final : public core::command_slot {
 public:
  explicit command_link(session& s) : session_(s) {}
  ~command_link() override { *ended_ = true; }

  // Null: the connection has had no command.
  static command_link* of(session_base& s) {
    return static_cast<command_link*>(s.state().to_client.slot());
  }
  static void ask_for_next(session& s);
  // A busy connection ignores the offer, and asks for another one when it is free.
  static void take(session& s, const command::offer& o);

  // -- from the client's packets --
  void on_puback(uint16_t id, mqtt::reason code);
  // An authorized PUBLISH, and its topic before any rewriting.
  void on_publish(std::string_view topic, const mqtt::message& m);
  void begin_if_window_allows();

 private:
  enum class phase : uint8_t { idle, needs_window, committing, in_flight };
  struct awaited_reply {
    std::string id;
    int64_t number;
    std::string topic, correlation_data;
    command::clock::time_point deadline;
  };

  void begin(const command::offer& o);
  std::string_view why_refused() const;
  void on_attempt(const command::result& r);
  void transmit();
  void give_up(command::Record::State state, std::string_view reason);
  void release_window();
  void resume_queue();
  void forget_late_replies();
  void commit(const std::string& id, command::transition t);

  session& session_;
  const command::abandon_flag ended_ = std::make_shared<std::atomic<bool>>(false);
  phase phase_ = phase::idle;

  // Of the present command, or of the last one.
  std::string id_, user_, route_;
  int64_t number_ = 0;
  int64_t created_ms_ = 0;
  mqtt::message_ptr message_;
  command::clock::time_point deadline_;

  std::vector<awaited_reply> replies_;  // of open commands, so at most commands.open_max
  net::member_timer<&command_link::transmit> lease_timer_{*this};
};

}  // namespace dunlin
