#include "broker/guard/failed_logins.hpp"

#include <algorithm>

#include "base/log.hpp"

namespace dunlin::guard {
namespace {

constexpr uint64_t warning_interval_ms = 60'000;

bool on_this_machine(const ip& a) {
  static const network loopback[] = {*parse_network("127.0.0.0/8"), *parse_network("::1")};
  return loopback[0].holds(a) || loopback[1].holds(a);
}

// Of IPv6 the /64 network, since a customer gets a whole one.
ip customer_of(const ip& a) {
  static const network v4 = *parse_network("::ffff:0:0/96");
  constexpr uint8_t customer_bits = 64;
  return v4.holds(a) ? a : masked(a, customer_bits);
}

}  // namespace

failed_logins& failed_logins::of_this_node() {
  static failed_logins one;
  return one;
}

uint64_t failed_logins::add(std::string_view peer, const rate& failures, uint64_t now_ms) {
  const auto a = address_of_peer(peer);
  if (!a || on_this_machine(*a) || failures.per_s == 0) return 0;
  const std::lock_guard lock(mutex_);
  if (table_.size() >= addresses_max) table_.clear();
  entry& e = table_[customer_of(*a)];
  const uint64_t delay_ms = std::min(e.failures.take(1, failures, now_ms), delay_max_ms);
  if (delay_ms > 0 && (e.told_ms == 0 || now_ms - e.told_ms >= warning_interval_ms)) {
    e.told_ms = now_ms;
    log::warn("failed_logins_slowed",
              {{"address", peer},
               {"why", "many logins from this address have failed, so its responses are delayed"},
               {"key", "limits.address_failures_per_s"}});
  }
  return delay_ms;
}

}  // namespace dunlin::guard
