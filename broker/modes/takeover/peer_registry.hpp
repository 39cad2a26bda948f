// The half of peer_ownership in each registry.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/modes/takeover/lost_clients.hpp"
#include "broker/modes/takeover/relocations.hpp"
#include "broker/modes/takeover/will_replicas.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {

class peer_registry final : public registry_ownership {
 public:
  explicit peer_registry(registry& r);

  void acquire(open_session& o) override;
  void release(const forget_session& f) override { lost_.on(f); }
  void drain(const hand_over_sessions& h) override { relocations_.on(h); }
  void evict(const std::string& client_id, const std::function<void()>& ended) override;
  void recover_will(const publish_orphan& o) override { wills_.recover(o); }
  void removing(const registry_entry& e) override { wills_.removing(e); }
  void peer_unreachable(uint32_t peer) override { relocations_.lost(peer); }
  void on(peer_event e) override;

  // -- for its parts --
  registry& host() const { return registry_; }
  relocations& takeovers() { return relocations_; }
  lost_clients& lost() { return lost_; }
  will_replicas& wills() { return wills_; }
  // A message for a registry, which calls `f` with its peer_registry.
  template <class F>
  static registry_task task(F f) {
    return {[f = std::move(f)](registry& r) { f(static_cast<peer_registry&>(r.ownership())); }};
  }
  // A barrier for a peer. This registry runs `passed` afterwards.
  want_fence barrier(registry_task passed) const;
  // Gives the connection to the client's session here, or to a new one.
  void attach(open_session& o);
  void end_if_unused(const forget_session& f);
  // The session is this peer's from now on. The caller ends it, or lets it send its messages first.
  void give_away(const registry_entry& e, uint32_t peer);

 private:
  void handle(const learn& l);
  void handle(const peer_joined& p);
  void handle(const peer_silent& p);
  void handle(const peer_leaving& p);
  void handle(const peer_left& p);
  void handle(transfer& t) { relocations_.on(t); }

  peer_interests& peers_;
  relocations relocations_;
  lost_clients lost_;
  will_replicas wills_;
};

}  // namespace dunlin
