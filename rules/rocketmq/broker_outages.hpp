// Which broker gets a batch that needs no order, while some brokers fail. Pure.
//
// A broker that has failed is avoided for some seconds. One that could not flush or replicate is
// avoided until it confirms a probe, because it stores a copy of each batch that it fails.
//
//   outages.note(address, result, now);  // after each send
//   const auto [target, probe] = outages.choose(addresses, first, now);
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "rules/queue/message_queue.hpp"

namespace dunlin::rules {

class broker_outages {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  // Indexes into the addresses.
  struct choice {
    size_t target = 0;
    std::optional<size_t> probe;  // also gets a copy of one message, whose result is only noted
  };

  void note(const std::string& address, const queue_result& result, time_point now);
  bool empty() const { return failed_.empty(); }
  bool is_unreplicated(std::string_view address) const;
  // The first address from `first` on that is not avoided, or else the one whose wait ends first.
  // `addresses` must not be empty, and may name a broker more than once.
  choice choose(std::span<const std::string_view> addresses, size_t first, time_point now);

 private:
  struct outage {
    time_point until;
    std::chrono::seconds probe_interval{0};  // 0: the broker has only failed in other ways
  };

  void forget_ended(time_point now);

  std::map<std::string, outage, std::less<>> failed_;  // by address
};

}  // namespace dunlin::rules
