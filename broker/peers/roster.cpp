#include "broker/peers/roster.hpp"

#include <algorithm>
#include <utility>

namespace dunlin {

void roster::read(const std::vector<row>& rows, uint64_t now_ms) {
  absl::btree_map<std::string, entry> present;
  for (const row& r : rows) {
    const auto before = entries_.find(r.process);
    const bool is_new = before == entries_.end();
    entry e = is_new ? entry{r, now_ms} : before->second;
    if (is_new ? !own_process_.empty() : r.beat > e.last.beat) e.beat_seen_ms = now_ms;
    e.last = r;
    present.emplace(r.process, std::move(e));
  }
  entries_ = std::move(present);
}

bool roster::confirms(const proto::Hello& h) const {
  return std::ranges::any_of(entries_, [&](const auto& known) {
    const entry& e = known.second;
    return e.last.process == h.process() &&
           (e.beat_seen_ms || (h.has_last_beat() && e.last.beat >= h.last_beat()));
  });
}

std::optional<int64_t> roster::beat_of(const std::string& process) const {
  const auto found = entries_.find(process);
  if (found == entries_.end()) return std::nullopt;
  return found->second.last.beat;
}

std::vector<roster::row> roster::registered() const {
  std::vector<row> all;
  for (const auto& [process, e] : entries_)
    if (!e.last.expelled) all.push_back(e.last);
  return all;
}

std::set<std::string> roster::addresses() const {
  std::set<std::string> all;
  for (const auto& [process, e] : entries_)
    if (!e.last.address.empty()) all.insert(e.last.address);
  return all;
}

void roster::resolve(const std::string& address, const std::vector<std::string>& numeric) {
  if (numeric.empty()) return;  // a failed lookup does not show that a node has moved
  for (auto& [process, e] : entries_)
    if (e.last.address == address) e.resolved = numeric;
}

bool roster::has_only_expelled(const std::string& address) const {
  bool is_known = false;
  for (const auto& [process, e] : entries_) {
    if (e.last.address != address && std::ranges::count(e.resolved, address) == 0) continue;
    if (!e.last.expelled) return false;
    is_known = true;
  }
  return is_known;
}

std::vector<roster::row> roster::established(uint64_t now_ms) const {
  constexpr uint64_t links_within_ms = 10'000, beats_within_ms = 3'000;
  std::vector<row> all;
  for (const auto& [process, e] : entries_)
    if (!e.last.expelled && now_ms >= e.first_read_ms + links_within_ms && e.beat_seen_ms &&
        now_ms < *e.beat_seen_ms + beats_within_ms)
      all.push_back(e.last);
  return all;
}

}  // namespace dunlin
