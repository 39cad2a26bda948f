// Limits what one IP address may cost the node: new connections, and connections that fail to prove
// who they are.
//
// A table of fixed size, for all threads; a flood from very many addresses takes no more memory.
// Networks of IPv6 (/64) count as one address, since a customer gets a whole one. Loopback has no
// limits: what comes from there are programs of this machine, and proxies.
//
//   if (limits.connects("192.0.2.1:4711", rates, now_ms) != address_verdict::granted) close(fd);
//   limits.failed("192.0.2.1:4711", rates, now_ms);   // a failed TLS handshake
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>
#include <vector>

#include "broker/guard/address.hpp"
#include "broker/guard/limits.hpp"
#include "broker/guard/token_bucket.hpp"

namespace dunlin::guard {

enum class address_verdict : uint8_t { granted, too_many_connects, too_many_failures };

class address_limits {
 public:
  address_verdict connects(std::string_view peer, const address_rates& r, uint64_t now_ms);
  void failed(std::string_view peer, const address_rates& r, uint64_t now_ms);

  uint64_t refused(address_verdict why) const {
    return refused_[static_cast<size_t>(why)].load(std::memory_order_relaxed);
  }

 private:
  struct entry {
    ip address{};
    token_bucket connects, failures;
    uint64_t used_ms = 0;  // 0: free
    uint64_t told_ms = 0;  // in the log
  };
  static constexpr size_t sets = 4096, ways = 8;

  entry& find(const ip& a, uint64_t now_ms);
  void tell(entry& e, std::string_view peer, address_verdict why, uint64_t now_ms);

  std::mutex mutex_;          // of table_
  std::vector<entry> table_;  // empty until the first address that has limits
  std::atomic<uint64_t> refused_[3] = {};
};

}  // namespace dunlin::guard
