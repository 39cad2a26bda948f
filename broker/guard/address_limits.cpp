#include "broker/guard/address_limits.hpp"

#include <absl/hash/hash.h>

#include "base/log.hpp"

namespace dunlin::guard {
namespace {

constexpr uint64_t told_every_ms = 60'000;

// The address whose limits this peer has; none for loopback and Unix sockets.
std::optional<ip> limited_address(std::string_view peer) {
  static const network loopback[] = {*parse_network("127.0.0.0/8"), *parse_network("::1")};
  const auto a = address_of_peer(peer);
  if (!a || loopback[0].holds(*a) || loopback[1].holds(*a)) return {};
  static const network v4 = *parse_network("::ffff:0:0/96");
  constexpr uint8_t customer_bits = 64;
  return v4.holds(*a) ? *a : masked(*a, customer_bits);
}

}  // namespace

address_verdict address_limits::connects(std::string_view peer, const address_rates& r,
                                         uint64_t now_ms) {
  if (r.connects_per_s == 0 && r.failures_per_s == 0) return address_verdict::granted;
  const auto a = limited_address(peer);
  if (!a) return address_verdict::granted;
  const std::lock_guard lock(mutex_);
  entry& e = find(*a, now_ms);
  address_verdict result = address_verdict::granted;
  if (e.failures.wait(r.failures(), now_ms) > 0)
    result = address_verdict::too_many_failures;
  else if (e.connects.wait(r.connects(), now_ms) > 0)
    result = address_verdict::too_many_connects;
  else
    e.connects.take(1, r.connects(), now_ms);
  if (result != address_verdict::granted) tell(e, peer, result, now_ms);
  return result;
}

void address_limits::failed(std::string_view peer, const address_rates& r, uint64_t now_ms) {
  if (r.failures_per_s == 0) return;
  const auto a = limited_address(peer);
  if (!a) return;
  const std::lock_guard lock(mutex_);
  // Connections that were open already can all fail at once.
  constexpr uint64_t refused_ms_max = 10'000;
  token_bucket& failures = find(*a, now_ms).failures;
  if (failures.wait(r.failures(), now_ms) < refused_ms_max) failures.take(1, r.failures(), now_ms);
}

// When its set is full, the address that was seen longest ago makes room.
address_limits::entry& address_limits::find(const ip& a, uint64_t now_ms) {
  if (table_.empty()) table_.resize(sets * ways);
  entry* set = &table_[absl::Hash<ip>{}(a) % sets * ways];  // with a seed of this process
  entry* oldest = set;
  for (size_t i = 0; i < ways; ++i) {
    if (set[i].used_ms != 0 && set[i].address == a) {
      set[i].used_ms = now_ms;
      return set[i];
    }
    if (set[i].used_ms < oldest->used_ms) oldest = &set[i];
  }
  *oldest = {};
  oldest->address = a;
  oldest->used_ms = now_ms;
  return *oldest;
}

void address_limits::tell(entry& e, std::string_view peer, address_verdict why, uint64_t now_ms) {
  refused_[static_cast<size_t>(why)].fetch_add(1, std::memory_order_relaxed);
  if (e.told_ms != 0 && now_ms - e.told_ms < told_every_ms) return;
  e.told_ms = now_ms;
  const bool failures = why == address_verdict::too_many_failures;
  log::warn(
      "address_refused",
      {{"address", peer},
       {"why", failures ? "too many failed logins or TLS handshakes from this address"
                        : "too many new connections from this address"},
       {"key", failures ? "limits.address_failures_per_s" : "limits.address_connects_per_s"}});
}

}  // namespace dunlin::guard
