#include "broker/operate/metrics/guard_metrics.hpp"

#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin {

using metrics::metric_type;

std::string render_guard(const guard::node_guard& g) {
  metrics::text_writer w;
  const auto gauge = [&](const char* name, const char* help, uint64_t value) {
    w.family(name, metric_type::gauge, help);
    w.sample({}, static_cast<int64_t>(value == ~0ull ? 0 : value));
  };
  const guard::load_facts f = g.load.facts();
  gauge("dunlin_bans", "Active bans.", g.ban_list.count());
  w.family("dunlin_overload_state", metric_type::gauge,
           "1 for the current overload state: refusing rejects new connections, holding throttles "
           "busy publishers.");
  for (const auto s : {guard::pressure::normal, guard::pressure::refusing, guard::pressure::holding,
                       guard::pressure::critical})
    w.sample({{"state", to_string(s)}}, static_cast<int64_t>(f.state.level == s));
  gauge("dunlin_overload_memory_bytes",
        "Memory that overload protection counted at the last check: resident memory and, under a "
        "cgroup limit, the kernel's memory for sockets.",
        f.memory_bytes);
  gauge("dunlin_overload_memory_high_bytes",
        "Memory above which new connections are rejected; 0: not checked.", f.memory_high_bytes);
  gauge("dunlin_kept_memory_bytes",
        "Memory for messages and output that the node holds for its clients, at the last check.",
        g.kept.bytes());
  gauge("dunlin_kept_memory_max_bytes", "The message memory limit; 0: no limit.",
        g.kept.max_bytes());
  w.family("dunlin_overload_reactor_lag_seconds", metric_type::gauge,
           "Highest reactor lag at the last check.");
  w.sample({}, static_cast<double>(f.lag_ms) / 1000);
  w.family("dunlin_overload_refused_total", metric_type::counter,
           "CONNECTs refused because the node was overloaded.");
  w.sample({}, static_cast<int64_t>(g.overload_refused()));
  w.family("dunlin_address_refused_total", metric_type::counter,
           "Connections closed at once because their IP address was over a limit.");
  w.sample({{"reason", "connects"}},
           static_cast<int64_t>(g.addresses.refused(guard::address_verdict::too_many_connects)));
  w.sample({{"reason", "failures"}},
           static_cast<int64_t>(g.addresses.refused(guard::address_verdict::too_many_failures)));
  w.family("dunlin_flapping_banned_total", metric_type::counter,
           "Client IDs banned because they connected too often.");
  w.sample({}, static_cast<int64_t>(g.ban_list.flapping_banned()));
  return w.take();
}

std::vector<std::string> stalled_reactors(const reactor_watch::all& watches, uint64_t now_ms) {
  constexpr uint64_t stalled_ms = 5000;
  std::vector<std::string> out;
  for (size_t i = 0; i < watches.size(); ++i)
    if (const uint64_t late = watches[i]->late_ms(now_ms); late >= stalled_ms)
      out.push_back("reactor " + std::to_string(i) + " has been stalled for " +
                    std::to_string(late / 1000) + " s: its clients get no responses");
  return out;
}

}  // namespace dunlin
