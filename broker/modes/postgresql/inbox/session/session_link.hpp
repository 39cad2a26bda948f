// Joins a session to its row and its inbox in the database. Every session of the postgresql mode
// has one as its hook, from its claim until its release. It runs on the session's reactor.
//
// A stored session gets QoS 1 and 2 only through its inbox, and QoS 0 from the shards. A clean
// session uses its inbox only for what it takes from groups. Three things keep the two paths in
// order: core/packet_order.hpp, subscription_rounds.hpp, and the QoS 0 messages in cursor.hpp.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/checked_cast.hpp"
#include "broker/core/client_pace.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/session/cursor.hpp"
#include "broker/modes/postgresql/inbox/session/session_phase.hpp"
#include "broker/modes/postgresql/inbox/session/session_quota.hpp"
#include "broker/modes/postgresql/inbox/session/subscription_rounds.hpp"
#include "broker/session/session.hpp"

namespace dunlin::inbox {

class session_link final : public session_hook, private subscription_rounds::effects {
 public:
  struct setup {
    grant granted = {};
    std::shared_ptr<const session_row> row = {};
    bool resumed = false;
    bool stored = false;
    bool has_client = false;  // else it only publishes its will
  };
  static void install(session& s, const service& shared, const setup& how);
  static session_link* of(const session_base& s) { return checked_cast<session_link>(s.hook()); }
  session_link(session& s, const service& shared, const setup& how);

  // -- messages.hpp --
  void on(events::registered);
  void on(events::revoked);
  void on(events::leased);
  void on(const events::announced& e);
  void on(const events::fetched& e);
  void on(const events::progress_committed& e);
  void on(events::stored_aside);
  void on(const events::aside_returned& e);
  void on(events::subscriptions_effective);
  void on(events::peers_flushed e);
  void on(events::flushed);
  void on(events::receipt_deleted e);
  void on(events::refusals_stored& e);
  void on(events::retained_page_stored);
  void on(events::qos0_may_follow e);
  void on(events::will_may_follow);
  void on(events::retained_read& e);
  void on(events::round_due);
  void on(events::connection_ended);

  // -- from the ownership and the storage (mode.hpp) --
  void connecting(const attach_connection& a);
  void connected();
  void disconnected();
  void will_changed();
  void will_is_due();
  bool stores_subscriptions() const { return stored_ || was_member_; }
  // Whether the subscription is within the limits of the session and of the cluster.
  bool admits(std::string_view filter, const core::subscription& wanted);
  // As session_storage::subscription_changed().
  bool subscription_changed(std::string_view filter, const core::subscription* wanted,
                            bool with_retained);
  void when_subscribed(subscribed response);
  size_t backlog() const { return cursor_.next() - cursor_.position(); }
  const cursor& inbox_cursor() const { return cursor_; }
  void keep_only(session_storage::message_filter f) { cursor_.keep_only(std::move(f)); }
  void set_aside(const core::delivery& d);  // which the cursor has just passed on
  void return_aside();
  void refill();
  void report();

  // -- as the hook --
  bool intercept(deliver& d) override;
  void window_changed() override;
  bool defers_pubrel(bool known) override;
  void await_commit(uint32_t number) override;
  bool intercept(accepted& a) override;
  void note_response(bool was_paced) override;
  void accepted_by_receivers() override;
  bool has_receipt(uint16_t packet_id) const override;
  bool keeps_receipts() const override { return true; }
  bool defers_pubcomp(uint16_t packet_id, bool known) override;
  bool reads_ahead() const override { return true; }
  bool defers_close() override;
  void command_write_begins() override { ++command_writes_; }
  void command_write_ended() override {
    if (command_writes_ > 0) --command_writes_;
    release_if_done();
  }
  void replied(uint32_t request) override;
  int64_t claim_number() const override { return granted_.claim; }

 private:
  using change = subscription_rounds::change;
  // How often a silent client is measured, and a waiting QoS 0 message checks the lease.
  static constexpr uint64_t check_interval_ms = 250;

  session_actor self() const { return caf::actor_cast<session_actor>(&session_); }
  void request(session_request r) const { to_coordinator(shared_, self(), std::move(r)); }
  void write(session_write w, std::optional<session_event> then) const;
  void resume(const session_row& row);
  void check_later();
  void check_waits();
  void watch_for_close();
  void report_leaving() const;
  void release_if_done();
  std::string pack_resume_state(const std::vector<position_range>& finished);
  bool unpack_resume_state(std::string_view bytes);

  // -- session_link_subscriptions.cpp --
  uint32_t join_shards(const change& c) override;
  void store(const std::vector<change>& all) override;
  void finish(const subscription_rounds::round& r) override;
  void continue_rounds(void (subscription_rounds::*step)());
  void abandon_rounds();
  void begin_replay(const change& c);
  void continue_replay();

  // -- session_link_delivery.cpp --
  void write_aside();
  uint64_t known_end() const;  // of the inbox, as far as this node knows
  void inbox_changed();
  bool may_send_from_inbox();
  void offer_room();
  bool waits_for_client() const;
  void measure_pace();
  void report_pace(bool is_slow) const;

  session& session_;
  const service& shared_;
  const grant granted_;
  const bool stored_, has_client_, resumed_;
  cursor cursor_;
  core::client_pace pace_;
  net::connection_ptr closing_;     // see defers_close()
  std::vector<uint16_t> unrouted_;  // receipts that core::incoming does not have
  session_quota quota_;
  core::packet_order order_;
  std::unique_ptr<subscription_rounds> rounds_;  // null: all changes are effective
  std::unique_ptr<retained_replay> replay_;      // null: none is under way
  std::unique_ptr<withheld_chunk> aside_;        // until the next report()
  std::optional<known_positions::watch> reported_end_;
  net::member_timer<&session_link::check_waits> check_timer_{*this};
  session_phase phase_;
  bool awaits_lease_ = false, awaits_peers_ = false, refilling_ = false, passes_response_ = false;
  bool row_has_will_ = false, was_member_ = false, has_left_group_ = false;
  bool awaits_purge_ = false, lost_subscription_at_connect_ = false;
  bool return_is_due_ = false;    // when aside_writes_ is 0
  bool awaits_copies_ = false;    // until check_waits()
  bool is_discarded_ = false;     // its connection was closed before the CONNACK
  uint32_t groups_to_leave_ = 0;  // in rounds_
  uint32_t command_writes_ = 0;
  uint32_t aside_writes_ = 0;  // the progress waits for them, so no crash loses their messages
  uint64_t closed_at_ms_ = 0, closed_for_ms_ = 0;  // see watch_for_close()
  // Whether the groups of the next round also get back what a former connection has not
  // acknowledged. Empty: no group has been left since the last round.
  std::optional<bool> returns_sent_;
  uint64_t flushed_end_ = 0;               // of events::peers_flushed
  std::pair<uint64_t, uint64_t> offered_;  // to groups: `limit` and `ahead` of requests::offer_room
};

}  // namespace dunlin::inbox
