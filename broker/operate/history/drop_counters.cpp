#include "broker/operate/history/drop_counters.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::operate {

bool drop_counters::add(std::string_view client_id, std::string_view reason, uint64_t count,
                        const proto::History& c, int64_t now_us) {
  for (auto [at, end] = all_.equal_range(client_id); at != end; ++at)
    if (at->second.reason == reason) {
      at->second.count += count;
      return true;
    }
  // A quarter of the store at once, and another quarter over the time of retention.
  const double budget = static_cast<double>(c.bytes_max()) / 4;
  const double elapsed_s = static_cast<double>(now_us - std::exchange(leaked_us_, now_us)) / 1e6;
  stored_bytes_ = std::max(0.0, stored_bytes_ - budget * elapsed_s / c.retention_s());
  // These two need no queue. They leave room for the rarer reasons.
  const unsigned divisor = reason == "not_connected" || reason == "no_session" ? 2 : 1;
  if (stored_bytes_ >= budget / divisor || memory_bytes_ >= memory_bytes_max / divisor)
    return false;
  constexpr size_t versions = 3, event_bytes = 150;  // on disk, each version takes space
  stored_bytes_ += static_cast<double>(versions * (event_bytes + client_id.size()));
  memory_bytes_ += counter_bytes + client_id.size();
  all_.emplace(client_id, counter{std::string(reason), now_us, count});
  return true;
}

void drop_counters::report_one(by_client::value_type& entry, events& out) {
  counter& c = entry.second;
  if (std::exchange(c.reported, c.count) == c.count) return;
  out.push_back({.at_us = c.at_us,
                 .level = history_level::session,
                 .what = "messages_dropped",
                 .reason = c.reason,
                 .client_id = entry.first,
                 .count = c.count});
}

drop_counters::by_client::iterator drop_counters::close_one(by_client::iterator at, events& out) {
  report_one(*at, out);
  memory_bytes_ -= counter_bytes + at->first.size();
  return all_.erase(at);
}

void drop_counters::report(std::string_view client_id, events& out) {
  for (auto [at, end] = all_.equal_range(client_id); at != end; ++at) report_one(*at, out);
}

void drop_counters::report_all(events& out) {
  for (auto& entry : all_) report_one(entry, out);
}

void drop_counters::close(std::string_view client_id, events& out) {
  for (auto [at, end] = all_.equal_range(client_id); at != end;) at = close_one(at, out);
}

void drop_counters::sweep(size_t most, const proto::History& c, int64_t now_us, events& out) {
  const int64_t lifetime_s = std::min<int64_t>(3600, c.retention_s() / 2);
  auto at = all_.lower_bound(sweep_from_);
  for (; at != all_.end() && most > 0; --most) {
    const int64_t age_s = (now_us - at->second.at_us) / 1'000'000;
    if (at->second.reported == 0 || (age_s >= 60 && std::exchange(at->second.is_young, false)))
      report_one(*at, out);
    at = age_s >= lifetime_s ? close_one(at, out) : std::next(at);
  }
  sweep_from_ = at == all_.end() ? "" : at->first;
}

}  // namespace dunlin::operate
