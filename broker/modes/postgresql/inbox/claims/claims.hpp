// The sessions that this node owns, and the CONNECTs that wait for theirs. A part of the
// coordinator.
//
// A session changes hands only when its owner releases it or is fenced or expelled, also between
// two connections at the same node. So the connections of a client ID never overlap, and one
// session actor serves one claim.
//
//   CONNECT -> claim -> load -> the registry makes the session -> ... -> release
//                `-> busy: the owner gets mail, releases, and this node gets mail -> claim
#pragma once

#include <absl/container/flat_hash_set.h>
#include <absl/container/node_hash_map.h>

#include <memory>
#include <string>
#include <vector>

#include "broker/modes/postgresql/client/sql_constants.hpp"
#include "broker/modes/postgresql/inbox/claims/claim_state.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"
#include "broker/modes/postgresql/inbox/paced_call.hpp"
#include "runtime/concurrency_limit.hpp"
#include "runtime/connect_queue.hpp"
#include "runtime/waits.hpp"

namespace dunlin::inbox {

// A CONNECT. Without a connection, an operator ends the session.
struct pending_connect {
  open_session what = {};
  std::string presence = {};  // as in claim_request
  uint64_t since_ms = 0;
  bool ends_session = false;  // an operator's request, or a CONNECT that has replaced one
  std::vector<std::function<void()>> when_ended = {};  // of those requests
  bool has_seen_foreign = false;                       // the database has reported such a session
  std::string resumed_filters = {};                    // as in claim_request
};

class claims {
 public:
  // Beyond it a CONNECT is refused with 0x89 (server busy).
  static constexpr size_t waiting_connects_max = 100'000;

  explicit claims(coordinator& c) : co_(c) {}

  void connect(const std::shared_ptr<pending_connect>& c);
  // The registry has made the session.
  void installed(const key& id, const session_actor& who);
  // All writes of the session have committed. `closing` is closed when the release has too.
  void release(release_request r, net::connection_ptr closing = nullptr);
  // Mail.
  void revoke(const grant& g);
  void freed(const key& id);

  bool is_claiming() const { return claiming_; }
  void on_beat();
  void tick();
  void flush();

 private:
  static constexpr size_t batch_max = 1000;
  static constexpr net::concurrency_limit::bounds batch_bounds{
      .least = postgresql::sql_constant("batch_sessions_min"), .most = batch_max, .added_ms = 400};
  // So many sessions cost the database more than their call does, and do not wait for more.
  static constexpr size_t full_batch = 32;
  // A client waits for its claim. A release that anybody waits for is not paced.
  static constexpr uint32_t claims_per_interval = 4;
  static constexpr uint64_t sweep_interval_ms = 1000;

  struct entry {
    std::string client_id;
    std::shared_ptr<pending_connect> waiting;   // for its turn to be claimed
    std::shared_ptr<pending_connect> admitted;  // is being claimed or loaded
    session_actor who;
    net::connection_ptr closing;
    claim_state state;
    net::connect_queue<key>::place queued_at;  // in to_claim_, if it is there
    bool release_is_awaited() const { return state.release_is_awaited(waiting != nullptr); }
  };

  void advance(const key& id);
  void requeue(entry& e, std::shared_ptr<pending_connect> c);
  bool is_abandoned(const pending_connect& c) const;
  void record_delay(net::concurrency_limit& limit, size_t rows, size_t deferred, uint64_t sent_ms);
  void send_claims();
  void claimed(const claim_result& r);
  void hold(const grant& g);
  void send_loads();
  void loaded(session_row row);
  void open(const key& id, const std::shared_ptr<const session_row>& row);
  void queue_release(release_request r);
  void send_releases();
  void released(const std::vector<release_request>& all, const release_result& result);
  static void end_release(entry& e);
  void send_sweep();

  coordinator& co_;
  absl::node_hash_map<key, entry> entries_;
  net::connect_queue<key> to_claim_;
  // Deferred CONNECTs whose clients have sent packets and closed. They cannot retry, so they stay
  // admitted, and go first.
  std::vector<key> to_claim_again_;
  absl::flat_hash_set<key> blocked_;
  std::vector<key> to_load_;
  std::vector<release_request> to_release_;
  paced_call claim_pace_{co_, claims_per_interval}, release_pace_{co_, 1};
  // One batch of each is under way, on the same connection. So they alternate.
  net::concurrency_limit claim_limit_{batch_bounds}, release_limit_{batch_bounds};
  uint64_t last_reply_ms_ = 0;
  metrics::wait_gauge gauge_{metrics::wait_cause::session};
  bool has_awaited_release_ = false;
  size_t waiting_connects_ = 0;
  int64_t known_claim_ = 0;  // the highest one in any result
  bool claiming_ = false, loading_ = false, releasing_ = false, sweeping_ = false;
  uint64_t next_sweep_ms_ = 0, next_check_ms_ = 0;
};

}  // namespace dunlin::inbox
