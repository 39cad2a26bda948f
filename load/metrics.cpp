#include "load/metrics.hpp"

#include "broker/operate/metrics/prometheus_text.hpp"
#include "load/engine.hpp"

namespace dunlin::load {
namespace {

void render_latency(const engine& e, metrics::text_writer& out) {
  std::vector<uint64_t> bounds_us, counts(latency_bounds_ms.size() + 1);
  for (const double ms : latency_bounds_ms) bounds_us.push_back(uint64_t(ms * 1000));
  for (const auto& w : e.workers())
    for (size_t i = 0; i < counts.size(); ++i) counts[i] += w->counters.latency_buckets[i].load();
  out.family("dunlin_load_delivery_seconds", metrics::metric_type::histogram,
             "Time from publisher to MQTT subscriber.");
  out.buckets({}, bounds_us, counts, e.total(&worker_counters::latency_sum_ns));
}

}  // namespace

std::string render_metrics(const engine& e) {
  using metrics::metric_type;
  metrics::text_writer out;
  const auto metric = [&](const std::string& name, const char* help, uint64_t value) {
    out.family("dunlin_load_" + name,
               name.ends_with("_total") ? metric_type::counter : metric_type::gauge, help);
    out.sample({}, int64_t(value));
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
  return out.take();
}

}  // namespace dunlin::load
