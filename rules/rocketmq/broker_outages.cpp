#include "rules/rocketmq/broker_outages.hpp"

#include <algorithm>

namespace dunlin::rules {
namespace {

constexpr std::chrono::seconds broker_avoided_for{10}, broker_probe_interval_max{60};
// A broker that has not been probed for so long has left all routes.
constexpr std::chrono::minutes broker_forgotten_after{10};

}  // namespace

void broker_outages::note(const std::string& address, const queue_result& result, time_point now) {
  if (result.what == outcome::ok) {
    if (is_unreplicated(address)) failed_.erase(address);
  } else if (result.what != outcome::refused) {
    forget_ended(now);
    outage& o = failed_[address];
    if (result.unreplicated) o.probe_interval = std::max(o.probe_interval, broker_avoided_for);
    o.until = now + std::max(o.probe_interval, broker_avoided_for);
  }
}

void broker_outages::forget_ended(time_point now) {
  std::erase_if(failed_, [now](const auto& one) {
    const outage& o = one.second;
    return now > (o.probe_interval.count() > 0 ? o.until + broker_forgotten_after : o.until);
  });
}

bool broker_outages::is_unreplicated(std::string_view address) const {
  const auto at = failed_.find(address);
  return at != failed_.end() && at->second.probe_interval.count() > 0;
}

broker_outages::choice broker_outages::choose(std::span<const std::string_view> addresses,
                                              size_t first, time_point now) {
  forget_ended(now);
  std::optional<size_t> working;
  size_t soonest = 0;
  outage* of_soonest = nullptr;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const size_t index = (first + i) % addresses.size();
    const auto at = failed_.find(addresses[index]);
    if (at == failed_.end()) {
      if (!working) working = index;
    } else if (!of_soonest || at->second.until < of_soonest->until) {
      soonest = index;
      of_soonest = &at->second;
    }
  }
  if (!working) return {soonest, std::nullopt};
  if (!of_soonest || now <= of_soonest->until) return {*working, std::nullopt};
  of_soonest->probe_interval = std::min(2 * of_soonest->probe_interval, broker_probe_interval_max);
  of_soonest->until = now + of_soonest->probe_interval;
  return {*working, soonest};
}

}  // namespace dunlin::rules
