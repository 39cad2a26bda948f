// Protects the node from its clients by bans, limits of listeners and the reaction to overload.
//
// One for each node, for all threads. The handshake calls admit() when a CONNECT has come, and
// connected() when the client is authenticated. While watching() is true, sessions count what they
// read.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "broker/guard/address_limits.hpp"
#include "broker/guard/bans.hpp"
#include "broker/guard/kept_memory.hpp"
#include "broker/guard/limits.hpp"
#include "broker/guard/listener_guard.hpp"
#include "broker/guard/monitor.hpp"
#include "broker/mqtt/reason.hpp"

namespace dunlin::guard {

struct refusal {
  mqtt::reason code;
  std::string why;
};

// A client that wants to connect, as far as it is known.
struct applicant {
  std::string_view client_id = {}, user_name = {};
  std::string_view peer = {};  // "10.1.2.3:55"
};

class node_guard {
 public:
  node_guard();

  // Puts it in force. Reactors read `p` where it is, as they read the settings that hold it.
  void apply(const policy& p);
  const policy& policy_in_force() const { return *policy_.load(std::memory_order_acquire); }

  // The guard of the listener with this name. The reference stays valid.
  listener_guard& listener(const std::string& name);

  // Asked for a new socket, before anything is read from it.
  bool peer_banned(std::string_view peer) const;
  // Asked as soon as the address of a new connection is known: its own, or that of a PROXY header.
  bool may_connect(std::string_view peer, uint64_t now_ms) {
    return addresses.connects(peer, policy_in_force().addresses, now_ms) ==
           address_verdict::granted;
  }
  // A TLS handshake of that address has failed. Wrong passwords do not count here.
  void failed(std::string_view peer, uint64_t now_ms) {
    addresses.failed(peer, policy_in_force().addresses, now_ms);
  }
  std::optional<refusal> admit(listener_guard* l, const applicant& a, uint64_t now_ms);
  // Asked when the node knows whether the client has a session. While memory is short only those
  // may come in: they take what waits for them, and that frees memory.
  std::optional<refusal> admit_new_session();
  // Called after authentication: otherwise anybody could get a client banned by using its ID.
  std::optional<refusal> connected(const applicant& a, uint64_t now_ms);
  std::optional<refusal> banned(const applicant& a) const;

  // Whether sessions must count what they read: a rate is configured, or the node is overloaded.
  bool watching() const { return watching_.load(std::memory_order_relaxed); }
  uint64_t overload_refused() const { return overload_refused_.load(std::memory_order_relaxed); }
  // Called on the first reactor.
  void check(uint64_t lag_ms, const kept_reading& r, uint64_t now_ms);

  bans ban_list;
  address_limits addresses;
  monitor load;
  kept_memory kept;

  // Replaces the clock in tests.
  void set_wall_clock(std::function<int64_t()> f) { wall_clock_ = std::move(f); }

 private:
  static const policy none;

  std::function<int64_t()> wall_clock_;
  std::atomic<const policy*> policy_{&none};
  std::atomic<bool> watching_{false};
  std::atomic<uint64_t> overload_refused_{0};
  std::mutex listeners_mutex_;
  std::deque<listener_guard> listeners_;
  uint64_t expiry_checked_ms_ = 0;
};

}  // namespace dunlin::guard
