#include "broker/node/providers/node_provider.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include "base/crypto.hpp"
#include "base/wall_clock.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/operate/metrics/guard_metrics.hpp"
#include "broker/operate/metrics/metrics.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "runtime/run_after.hpp"

namespace dunlin {
namespace {

template <size_t N>
uint64_t sum(const metrics::counters_by<N>& of, size_t from = 0) {
  uint64_t all = 0;
  for (size_t i = from; i < N; ++i) all += of[i].value();
  return all;
}

}  // namespace

void node_provider::connect_core() {
  for (auto* r : core_.reactors()) reactor_counters_.push_back(&r->count());
  clients = &clients_.emplace(core_.system(), core_.context(), *this);
  topics = &topics_.emplace(core_, *this);
  if (core_.others()) cluster = &cluster_.emplace(*core_.others(), *this);
  bans = &core_.guard().ban_list;
  load = &core_.guard().load;
  traces = &core_.context().traces;
  events = &core_.context().events;
  commands = core_.context().commands;
}

void node_provider::after(std::chrono::milliseconds delay, std::function<void()> f) {
  run_after(core_.system(), delay, std::move(f));
}

int64_t node_provider::now_ms() const { return wall_clock_ms(); }

uint64_t node_provider::monotonic_ms() const { return dunlin::monotonic_ms(); }

std::string node_provider::new_message_id() {
  return absl::AsciiStrToUpper(absl::BytesToHexString(crypto::random_bytes(16)));
}

api::Node node_provider::status() const {
  const auto total = [this](auto gauge) {
    return static_cast<double>(metrics::total(reactor_counters_, gauge));
  };
  const metrics::counters& stored = core_.database_counts();
  api::Node n;
  n.set_name(api::clean(name_));
  n.set_uptime_s(std::chrono::duration<double>(std::chrono::steady_clock::now() - began_).count());
  n.set_connections(total(&metrics::counters::connections));
  n.set_sessions(total(&metrics::counters::sessions) + stored.sessions.value());
  n.set_subscriptions(total(&metrics::counters::subscriptions) + stored.subscriptions.value());
  n.set_retained_messages(total(&metrics::counters::retained_messages));
  n.set_reactors(static_cast<uint32_t>(reactor_counters_.size()));
  const auto roles = core_.shared_settings()->roles;
  n.set_roles(!roles ? "none" : roles->enforced() ? "enforced" : "tried");
  n.set_store_refuses(core_.context().disk && core_.context().disk->count().refuses);
  return n;
}

node_provider::session_count node_provider::offline_sessions() const {
  const node_context& n = core_.context();
  return {n.inboxes ? n.inboxes->offline_sessions.load() : n.offline_sessions.load(),
          core_.shared_settings()->limits.offline_sessions_max()};
}

api::node_totals node_provider::totals() const {
  std::vector<const metrics::counters*> all = reactor_counters_;
  all.push_back(&core_.database_counts());
  api::node_totals t;
  t.connections = metrics::total(all, &metrics::counters::connections);
  t.sessions = metrics::total(all, &metrics::counters::sessions);
  t.queued = metrics::total(all, &metrics::counters::queued);
  for (const auto* c : all) {
    t.received += sum(c->received);
    t.sent += sum(c->sent);
    // A message that nobody wants is no loss.
    static_assert(static_cast<int>(metrics::drop_reason::no_subscriber) == 0);
    t.dropped += sum(c->dropped, 1);
  }
  const metrics::process_usage process = metrics::read_stat();
  t.memory_bytes = static_cast<uint64_t>(process.resident_bytes);
  t.cpu_s = process.cpu_s;
  return t;
}

api::Topics node_provider::topic_counters() const {
  api::Topics all;
  const auto meters = core_.shared_settings()->topics.meters;
  if (!meters) return all;
  for (const auto& m : meters->read()) {
    api::Topic& to = *all.add_topics();
    to.set_filter(api::clean(m.filter));
    to.set_messages_in(static_cast<double>(m.in));
    to.set_bytes_in(static_cast<double>(m.in_bytes));
    to.set_messages_out(static_cast<double>(m.out));
    to.set_bytes_out(static_cast<double>(m.out_bytes));
    to.set_dropped(static_cast<double>(m.dropped));
  }
  return all;
}

std::vector<metrics::listener_numbers> node_provider::listeners() const {
  return core_.listeners().numbers();
}

std::vector<std::string> node_provider::faults() const {
  return stalled_reactors(core_.context().watches, monotonic_ms());
}

absl::StatusOr<operate::trace_ptr> node_provider::start_trace(operate::trace_request r) {
  return traces->start(std::move(r), core_.shared_settings()->trace, monotonic_ms());
}

}  // namespace dunlin
