#include "broker/access/catalog/revocations.hpp"

#include <cstdio>
#include <mutex>

namespace dunlin::catalog {

revocations& revocations::of_this_node() {
  static revocations all;
  return all;
}

std::string revocations::key_of(const access::token& t) {
  char end[24];
  std::snprintf(end, sizeof end, "%010llu-", static_cast<unsigned long long>(t.end_s));
  return std::string(kind) + end + t.id;
}

void revocations::set(const std::string& key, bool revoked) {
  const std::lock_guard lock(mutex_);
  if (revoked)
    keys_.insert(key);
  else
    keys_.erase(key);
}

bool revocations::has(const access::token& t) const {
  const std::shared_lock lock(mutex_);
  return !keys_.empty() && keys_.contains(key_of(t));
}

size_t revocations::size() const {
  const std::shared_lock lock(mutex_);
  return keys_.size();
}

std::vector<std::string> revocations::ended_before(uint64_t time_s, size_t most) const {
  const std::shared_lock lock(mutex_);
  const auto end = keys_.lower_bound(key_of({.end_s = time_s}));
  std::vector<std::string> out;
  for (auto at = keys_.begin(); at != end && out.size() < most; ++at) out.push_back(*at);
  return out;
}

}  // namespace dunlin::catalog
