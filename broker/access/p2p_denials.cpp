#include "broker/access/p2p_denials.hpp"

#include <map>
#include <mutex>

#include "base/wall_clock.hpp"

namespace dunlin::access {
namespace {

constexpr size_t p2p_denials_max = 20;  // further ones are only logged
constexpr int64_t p2p_denial_kept_ms = 600'000;

std::mutex p2p_mutex;
std::map<p2p_denial, int64_t> last_p2p_denial_ms;

}  // namespace

void note_p2p_denial(const role& r, const decision& d) {
  if (!d.lacks_p2p_rule || !r.enforced()) return;
  const p2p_denial denial{r.name(), missing_p2p_rule(d)};
  const int64_t now_ms = wall_clock_ms();
  const std::lock_guard lock(p2p_mutex);
  std::erase_if(last_p2p_denial_ms,
                [now_ms](const auto& one) { return one.second + p2p_denial_kept_ms < now_ms; });
  if (last_p2p_denial_ms.size() < p2p_denials_max || last_p2p_denial_ms.contains(denial))
    last_p2p_denial_ms[denial] = now_ms;
}

std::vector<p2p_denial> recent_p2p_denials() {
  std::vector<p2p_denial> recent;
  const std::lock_guard lock(p2p_mutex);
  for (const auto& [denial, at_ms] : last_p2p_denial_ms)
    if (at_ms + p2p_denial_kept_ms >= wall_clock_ms()) recent.push_back(denial);
  return recent;
}

}  // namespace dunlin::access
