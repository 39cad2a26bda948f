// Joins a session to its row and its inbox in the database. Every session of the postgresql mode
// has one as its hook, from its claim until its release. It runs on the session's reactor.
//
// A stored session gets QoS 1 and 2 only through its inbox, and QoS 0 from the shards. A clean
// session uses its inbox only for what it takes from groups.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/cursor.hpp"
#include "broker/modes/postgresql/inbox/session_quota.hpp"
#include "broker/session/session.hpp"

namespace dunlin::inbox {

struct session_write;

class session_link final : public session_hook {
 public:
  struct setup {
    grant granted = {};
    std::shared_ptr<const session_row> row = {};
    bool resumed = false;
    bool stored = false;
    bool has_client = false;  // else it only publishes its will
  };
  static void install(session& s, const service& shared, const setup& how);
  static session_link* of(const session_base& s) { return static_cast<session_link*>(s.hook()); }
  session_link(session& s, const service& shared, const setup& how);

  // -- from the coordinator --
  void registered();
  void revoke();
  void announced(const chunk& c);
  void fetched(const std::vector<chunk>& found);

  // -- from the ownership and the storage (mode.hpp) --
  void connecting(const attach_connection& a);
  void connected();
  void disconnected();
  void will_changed();
  void will_is_due();
  bool stores_subscriptions() const { return stored_ || was_member_; }
  // Whether the subscription is within the limits of the session and of the cluster.
  bool admits(std::string_view filter, const core::subscription& wanted);
  // True: it requests the retained messages when the subscription is effective.
  bool subscription_changed(std::string_view filter, const core::subscription* wanted,
                            bool with_retained);
  void when_subscribed(subscribed response);
  size_t backlog() const { return cursor_.next() - cursor_.position(); }
  void keep_only(session_storage::topic_filter f) { cursor_.keep_only(std::move(f)); }
  void refill();
  void report();

  // -- as the hook --
  bool intercept(deliver& d) override;
  void window_changed() override;
  bool defers_pubrel(bool known) override;
  bool holds_retained() const override;
  bool intercept(accepted& a) override;
  void accepted_by_receivers() override;
  bool has_receipt(uint16_t packet_id) const override;
  bool defers_pubcomp(uint16_t packet_id, bool known) override;
  bool reads_ahead(size_t bytes_read) override;
  bool defers_close() override;
  int64_t claim_number() const override { return granted_.claim; }

 private:
  enum class phase : uint8_t {
    installed,  // the CONNECT is on its way
    connected,
    flushing,  // its writes have not all committed
    flushed,   // it waits for the receivers of its will
    released,
  };
  // While responses wait for the database the client is read on, for its PINGREQ, up to this much.
  static constexpr size_t read_ahead_bytes_max = 1 << 20, read_bytes_min = 256;
  static constexpr uint32_t group_window_max = 128;

  session_actor self() const { return caf::actor_cast<session_actor>(&session_); }
  void write(session_write w, std::function<void(session_link&)> done) const;
  void resume(const session_row& row);
  void join_group(std::string_view filter, const core::subscription& s);
  void inbox_changed();
  void committed(const progress& done);
  void flush();
  void release_if_done();
  const core::outgoing* outgoing() const { return stored_ ? &session_.state().to_client : nullptr; }

  session& session_;
  const service& shared_;
  const grant granted_;
  const bool stored_, has_client_, resumed_;
  cursor cursor_;
  net::connection_ptr closing_;     // see defers_close()
  std::vector<uint16_t> unrouted_;  // receipts that core::incoming does not have
  session_quota quota_;
  phase phase_ = phase::installed;
  bool registered_ = false, revoked_ = false, awaits_lease_ = false, was_member_ = false;
  bool row_has_will_ = false, published_will_ = false, passes_response_ = false;
  uint32_t retained_requests_ = 0;  // that wait for the barrier
  uint32_t own_writes_ = 0;         // to its own inbox, not yet committed
  size_t read_ahead_bytes_ = 0;
  uint64_t offered_limit_ = 0;  // to groups
};

}  // namespace dunlin::inbox
