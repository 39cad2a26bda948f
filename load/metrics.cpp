#include "load/metrics.hpp"

#include <sstream>

#include "load/engine.hpp"

namespace dunlin::load {
namespace {

void render_latency(const engine& e, std::ostream& out) {
  constexpr const char* name = "dunlin_load_delivery_seconds";
  out << "# HELP " << name << " Time from publisher to MQTT subscriber.\n# TYPE " << name
      << " histogram\n";
  uint64_t count = 0;
  for (size_t i = 0; i <= latency_bounds_ms.size(); ++i) {
    for (const auto& w : e.workers()) count += w->counters.latency_buckets[i].load();
    out << name << "_bucket{le=\"";
    if (i < latency_bounds_ms.size()) {
      out << latency_bounds_ms[i] / 1e3;
    } else {
      out << "+Inf";
    }
    out << "\"} " << count << '\n';
  }
  out << name << "_sum " << std::fixed << double(e.total(&worker_counters::latency_sum_ns)) / 1e9
      << '\n'
      << name << "_count " << count << '\n';
}

}  // namespace

std::string render_metrics(const engine& e) {
  std::ostringstream out;
  const auto metric = [&](std::string_view name, const char* help, uint64_t value) {
    out << "# HELP dunlin_load_" << name << ' ' << help << "\n# TYPE dunlin_load_" << name
        << (name.ends_with("_total") ? " counter" : " gauge") << "\ndunlin_load_" << name << ' '
        << value << '\n';
  };
  using c = worker_counters;
  const run_state& s = e.state();
  metric("clients", "Clients of this worker.", e.clients());
  metric("connected", "Clients that are connected.", e.total(&c::ready));
  metric("failed", "Clients that are refused or have lost their connection.", e.total(&c::failed));
  metric("sent_total", "Messages published.", s.sent);
  metric("acknowledged_total", "Messages that the broker answered.", e.total(&c::acknowledged));
  metric("received_total", "Messages received over MQTT, without duplicates.", s.received);
  metric("rule_received_total", "Messages of all workers that a rule delivered.", s.from_rule);
  metric("commands_sent_total", "Commands published.", e.total(&c::commands_sent));
  metric("commands_received_total", "Commands received.", e.total(&c::commands_received));
  metric("reconnects_total", "Planned reconnects that are complete.", e.total(&c::reconnects));
  render_latency(e, out);
  return out.str();
}

}  // namespace dunlin::load
