#include "base/recent_troubles.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "base/wall_clock.hpp"

namespace dunlin {
namespace {

constexpr std::ptrdiff_t troubles_of_subject_max = 20;
constexpr int64_t trouble_kept_ms = 600'000;

std::mutex troubles_mutex;
std::map<recent_trouble, int64_t> trouble_noted_ms;
std::multiset<recent_trouble> lasting_troubles;

void forget_old_troubles(int64_t now_ms) {
  std::erase_if(trouble_noted_ms,
                [now_ms](const auto& one) { return one.second + trouble_kept_ms < now_ms; });
}

}  // namespace

void note_trouble(recent_trouble t) {
  const int64_t now_ms = wall_clock_ms();
  const std::lock_guard lock(troubles_mutex);
  forget_old_troubles(now_ms);
  const auto has_subject = [&t](const auto& one) { return one.first.subject == t.subject; };
  if (trouble_noted_ms.contains(t) ||
      std::ranges::count_if(trouble_noted_ms, has_subject) < troubles_of_subject_max)
    trouble_noted_ms[std::move(t)] = now_ms;
}

std::vector<recent_trouble> recent_troubles() {
  std::vector<recent_trouble> all;
  const std::lock_guard lock(troubles_mutex);
  forget_old_troubles(wall_clock_ms());
  all.reserve(trouble_noted_ms.size());
  for (const auto& one : trouble_noted_ms) all.push_back(one.first);
  return all;
}

std::shared_ptr<const void> hold_trouble(recent_trouble t) {
  const std::lock_guard lock(troubles_mutex);
  const auto at = lasting_troubles.insert(std::move(t));
  return {&*at, [at](const void*) {
            const std::lock_guard erasing(troubles_mutex);
            lasting_troubles.erase(at);
          }};
}

std::vector<recent_trouble> held_troubles() {
  const std::lock_guard lock(troubles_mutex);
  const auto first = lasting_troubles.begin();
  return {first, std::ranges::next(first, troubles_of_subject_max, lasting_troubles.end())};
}

}  // namespace dunlin
