#include "broker/access/role_changes.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

#include "base/wall_clock.hpp"

namespace dunlin::access {
namespace {

struct noted_denial {
  new_denial first;
  int64_t last_ms = 0;
};

std::mutex denials_mutex;
std::vector<noted_denial> noted_denials;

void forget_old_denials(int64_t now_ms) {
  constexpr int64_t kept_ms = 600'000;
  std::erase_if(noted_denials, [&](const noted_denial& n) { return n.last_ms + kept_ms < now_ms; });
}

}  // namespace

// At the limit the oldest stays, since the others may be attempts to repair a mistake.
void add_replaced(std::vector<role_version>& all, role_version v) {
  constexpr size_t versions_max = 4;
  std::erase_if(all, [&](const role_version& old) { return !old.is_recent(v.replaced_ms); });
  if (all.size() == versions_max) all.erase(all.begin() + 1);
  all.push_back(std::move(v));
}

void note_new_denial(new_denial d) {
  constexpr size_t roles_max = 20;
  const int64_t now_ms = wall_clock_ms();
  const std::lock_guard lock(denials_mutex);
  forget_old_denials(now_ms);
  const auto known = std::ranges::find_if(
      noted_denials, [&](const noted_denial& n) { return n.first.role == d.role; });
  if (known == noted_denials.end()) {
    if (noted_denials.size() < roles_max) noted_denials.push_back({std::move(d), now_ms});
  } else if (known->first.client_id == d.client_id) {
    known->last_ms = now_ms;
  }
}

std::vector<new_denial> new_denials() {
  const std::lock_guard lock(denials_mutex);
  forget_old_denials(wall_clock_ms());
  std::vector<new_denial> all;
  all.reserve(noted_denials.size());
  for (const noted_denial& n : noted_denials) all.push_back(n.first);
  return all;
}

}  // namespace dunlin::access
