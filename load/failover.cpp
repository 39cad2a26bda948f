#include "load/failover.hpp"

#include <algorithm>

namespace dunlin::load {
namespace {

// The longest stretch of time in which some client was always without a connection.
uint64_t longest_overlap_ns(std::vector<outage> outages) {
  std::ranges::sort(outages, {}, &outage::from_ns);
  uint64_t longest = 0;
  outage joined;
  for (const outage& next : outages) {
    if (next.from_ns > joined.to_ns) joined = next;
    joined.to_ns = std::max(joined.to_ns, next.to_ns);
    longest = std::max(longest, joined.to_ns - joined.from_ns);
  }
  return longest;
}

}  // namespace

failover_figures summarize(const std::vector<const failover_log*>& logs) {
  failover_figures figures;
  failover_log all;
  for (const failover_log* log : logs) {
    figures.sessions_lost += log->sessions_lost;
    figures.not_resumed += log->not_resumed;
    all.outages.insert(all.outages.end(), log->outages.begin(), log->outages.end());
    all.abandoned.insert(log->abandoned.begin(), log->abandoned.end());
    all.open_at_end.insert(log->open_at_end.begin(), log->open_at_end.end());
    for (const auto& [connection, times] : log->wills) all.wills[connection] += times;
  }
  figures.resumed = all.outages.size();
  figures.longest_outage_s = double(longest_overlap_ns(std::move(all.outages))) / 1e9;
  figures.wills_missing = figures.abandoned = all.abandoned.size();
  for (const auto& [connection, times] : all.wills) {
    figures.wills_duplicated += times - 1;
    if (all.abandoned.contains(connection)) {
      --figures.wills_missing;
    } else if (all.open_at_end.contains(connection)) {
      ++figures.wills_of_connected;
    } else {
      ++figures.wills_of_returned;
    }
  }
  return figures;
}

}  // namespace dunlin::load
