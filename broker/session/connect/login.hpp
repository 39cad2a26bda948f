// What the node knows about the user of one connection besides its name: its rights, the tokens
// that gave them, and how it authenticates again.
//
// A part of the client, which has none where everybody may do everything and the client is
// anonymous.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "broker/access/catalog/connected_users.hpp"
#include "broker/access/rights.hpp"
#include "broker/access/tokens.hpp"
#include "broker/core/incoming.hpp"
#include "broker/core/outgoing.hpp"
#include "broker/mqtt/packet.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/connect/reauthentication.hpp"
#include "broker/session/connect/withheld.hpp"

namespace dunlin {

class session_base;

class login final : public core::delivery_gate {
 public:
  static constexpr uint64_t never = ~0ull;

  login(session_base& s, client& c);
  // Null: there is nothing to know.
  static std::unique_ptr<login> of(session_base& s, client& c, const connect_request& r);

  // Null: the client may do everything.
  void set_role(access::role_ptr r);
  access::role_ptr role() const { return rights_ ? rights_->shared_role() : nullptr; }

  // Whether the node takes what the client asks for. It counts, logs and traces what no right
  // allows. `repeats`: the message before it was allowed, came in the same read and had the same
  // topic.
  bool may_publish(const mqtt::publish& p, bool repeats) {
    if (!rights_ || (repeats && !last_forbidden_ && !rights_->look_at_packets())) return true;
    const auto answer = rights_->may_publish(p.topic, p.qos, p.retain);
    last_forbidden_ = !answer.is_permitted();
    lacks_p2p_rule_ = answer.lacks_p2p_rule;
    return answer.is_permitted() || passes(access::act::publish, p.topic, answer);
  }
  // Of the last may_publish(): see access::decision.
  bool lacks_p2p_rule() const { return lacks_p2p_rule_; }
  bool may_subscribe(std::string_view filter);
  // From now on each message to the client is checked against its permissions when it is sent.
  // That is needed where a message has not come through a subscription that was checked with them.
  void check_deliveries();
  bool may_receive(const core::delivery& d) const override;
  bool may_receive(std::string_view topic, bool is_p2p) const;
  void note_drop(const core::delivery& d) const override {
    if (withheld_) withheld_->take(d);
  }
  withheld_messages* withheld() { return withheld_.get(); }  // null: nothing was suspended
  void set_withheld(std::unique_ptr<withheld_messages> w) { withheld_ = std::move(w); }
  std::unique_ptr<withheld_messages> take_withheld() { return std::move(withheld_); }
  uint64_t wall_now_ms() const;
  bool has_withheld_too_long() const {
    return withheld_ && wall_now_ms() >= static_cast<uint64_t>(withheld_->until_ms());
  }
  // Whether its role or its credential keeps it from choosing the client ID of another device.
  bool binds_client_id() const;
  // Keeps the topic of a forbidden message for the reason string of its acknowledgement.
  void name_topic_of(const mqtt::publish& p);
  core::refusal_texts* refusals() { return refusals_.get(); }
  // Whether the client is disconnected when it asks for what is forbidden.
  bool ends_connection() const { return rights_ && rights_->role().ends_connection(); }
  bool disconnects_v3() const { return rights_ && rights_->role().disconnects_v3(); }
  const access::tokens* tokens() const { return tokens_.get(); }
  // These two are as in connect_request.
  const core::shared_text& record() const { return record_; }
  const std::shared_ptr<const catalog::User>& entry() const { return entry_; }
  void set_entry(std::shared_ptr<const catalog::User> e) { entry_ = std::move(e); }
  // Whether access.users has another password than the one that the client has used.
  bool has_former_password() const;
  bool has_expired() const { return disconnect_ms_ != 0 && wall_now_ms() >= disconnect_ms_; }
  // From now on, changes of its user's items in the catalog reach this connection.
  void follow_user();

  // -- clients of the product --
  bool has_product_tokens() const { return tokens_ && !tokens_->all().empty(); }
  // Takes a message that is for the node: a new token, or $SYS/enableOrderMsg. False: it is for
  // others.
  bool take(const mqtt::publish& p);
  // Tells the client which of its tokens end soon. False: one has ended or was wrong, and the
  // client knows.
  bool tokens_hold();
  uint64_t due_ms() const;  // when to ask again

  const catalog::certificate_use* certificate() const { return certificate_.get(); }

  reauthentication* authentication() { return authentication_ ? &*authentication_ : nullptr; }

 private:
  void note_denied(std::string_view what, std::string_view topic, const std::string& why);
  bool passes(access::act what, std::string_view topic, const access::decision& answer);

  session_base& session_;
  client& client_;
  const uint64_t wall_ahead_ms_;  // of the reactor's clock, when the connection began
  std::shared_ptr<const catalog::certificate_use> certificate_;
  uint64_t disconnect_ms_ = 0, password_version_ = 0;  // as in connect_request
  uint64_t denials_since_ms_ = 0;
  uint32_t denials_ = 0;  // client events since then
  std::optional<access::rights> rights_;
  std::unique_ptr<access::tokens> tokens_;         // null: it used none
  std::unique_ptr<core::refusal_texts> refusals_;  // null: nothing was forbidden yet
  std::unique_ptr<withheld_messages> withheld_;
  std::optional<reauthentication> authentication_;
  core::shared_text record_;
  std::shared_ptr<const catalog::User> entry_;
  std::optional<catalog::connected_user> in_index_;
  uint64_t told_ms_ = 0;         // when the log had the last line about this client
  uint32_t untold_ = 0;          // what was forbidden since
  bool last_forbidden_ = false;  // the last PUBLISH, which passed because roles are only tried
  bool lacks_p2p_rule_ = false;
  bool wrong_token_ = false;  // came, and the client knows
};

}  // namespace dunlin
