// fleet: devices with their own identities report, receive commands and reconnect. Each backend
// client sends the commands of a range of devices, and receives their reports unless a rule does.
#include <cstdio>
#include <span>

#include "load/arrivals.hpp"
#include "load/clock.hpp"
#include "load/fleet_schedule.hpp"
#include "load/identity.hpp"
#include "load/rule_check.hpp"
#include "load/scenarios.hpp"

namespace dunlin::load {
namespace {

struct fleet_plan {
  const options& o;
  std::vector<device> devices = {};
  credentials backend_login = {};
  std::vector<double> report_moments = device_moments(o.fleet.devices, o.worker);

  uint32_t first_of(uint32_t backend) const { return first_of_backend(o.fleet, backend); }
  uint32_t count_of(uint32_t backend) const { return first_of(backend + 1) - first_of(backend); }
};

std::string read_identities(const std::string& prefix, fleet_plan& plan) {
  const fleet_options& f = plan.o.fleet;
  std::string wrong = make_devices(plan.o, prefix, plan.devices);
  plan.backend_login = {f.backend_user, f.backend_password, nullptr,
                        signs_login(plan.o, f.backend_user)};
  if (wrong.empty() && !f.backend_cert.empty())
    plan.backend_login.certificate = tls_certificate::read(f.backend_cert, f.backend_key, wrong);
  return wrong;
}

void add_devices(const fleet_plan& plan, uint32_t backend, engine& e) {
  const options& o = plan.o;
  for (uint32_t slot = 0; slot < plan.count_of(backend); ++slot) {
    const uint32_t i = plan.first_of(backend) + slot;
    const device& d = plan.devices[i];
    auto c = std::make_unique<client>();
    c->is = role::device;
    c->id = d.client_id;
    c->login = &d.login;
    c->will_topic = d.will_topic;
    c->pub = make_publisher(i, d.report_topic);
    c->pub->pace = {plan.report_moments[i], o.fleet.devices, o.rate};
    c->sub = make_subscriber(d.command_topic);
    if (o.fleet.command_rate > 0) {
      c->in =
          std::make_unique<command_inbox>(o.fleet.devices + backend, slot, plan.count_of(backend));
    }
    e.add(std::move(c));
  }
}

// The same subscriptions give the same client ID, so that a run replaces the session that a failed
// run has left, which would otherwise queue a copy of every report.
std::string backend_prefix(std::span<const device> own) {
  size_t hash = 0;
  for (const device& d : own) hash = 31 * hash + std::hash<std::string>{}(d.report_topic);
  char prefix[32];
  snprintf(prefix, sizeof prefix, "load-%08x-", uint32_t(hash));
  return prefix;
}

void add_backend(const fleet_plan& plan, uint32_t backend, engine& e) {
  const options& o = plan.o;
  const auto own = std::span(plan.devices).subspan(plan.first_of(backend), plan.count_of(backend));
  auto c = std::make_unique<client>();
  c->is = role::backend;
  const bool by_topics = o.client_prefix.empty() && !verifies_rule(o);
  c->id =
      (by_topics ? backend_prefix(own) : e.client_prefix()) + "backend-" + std::to_string(backend);
  c->login = &plan.backend_login;
  if (o.fleet.command_rate > 0) {
    c->pub = make_publisher(o.fleet.devices + backend, {});
    c->pub->topic_of = [own](uint64_t n) { return own[n % own.size()].command_topic; };
    c->pub->pace = {backend + double(o.worker) / o.workers, o.fleet.backends, o.fleet.command_rate};
  }
  if (!verifies_rule(o)) {  // a wildcard would also match the devices of other workers
    c->sub = std::make_unique<subscriber>();
    c->sub->filter_of = [own](uint64_t k) { return own[k].report_topic; };
    c->sub->filters = own.size();
    c->sub->batch = o.batch;
    c->in = std::make_unique<ordered_inbox>(plan.first_of(backend), plan.count_of(backend));
  }
  if (c->pub || c->sub) e.add(std::move(c));
}

drain_end drain_fleet(const options& o, engine& e) {
  // Silence proves no loss while devices are offline or wait for acknowledgements.
  const auto settled = [&] { return e.total(&worker_counters::settled) == o.threads; };
  e.wait_for(o.fleet.offline + o.drain_max, settled);
  if (!settled()) return drain_end::cut_off;
  return verifies_rule(o) ? e.wait_received(e.total(&worker_counters::commands_sent)) : e.drain();
}

// Ends as soon as the run has failed, at all workers.
void measure_fleet(const options& o, engine& e, outcome& r) {
  const auto connected = [&] { return e.total(&worker_counters::ready) > 0; };
  uint64_t connected_at = now_ns();
  const auto failure = [&]() -> std::string {
    if (e.peers().has_failed()) return e.peers().error();
    if (!o.reconnect && e.total(&worker_counters::failed) > 0)
      return "a client lost its connection; add --reconnect to continue in that case";
    if (connected()) {
      connected_at = now_ns();
    } else if (now_ns() - connected_at > to_ns(o.fleet.offline + o.drain_max)) {
      return "no client could reconnect within --drain-max";
    }
    return {};
  };
  r.traffic = e.publish(o.warmup, o.seconds, [&] {
    if (r.error.empty()) r.error = failure();
    return !r.error.empty();
  });
  if (!r.error.empty()) e.peers().give_up(r.error);
  r.drained = r.error.empty() || connected() ? drain_fleet(o, e) : drain_end::cut_off;
}

}  // namespace

outcome run_fleet(const options& o, team& t) {
  fleet_plan plan{o};
  engine e(o, t, o.fleet.devices + o.fleet.backends, 1);
  e.state().absent_since = std::vector<std::atomic<uint64_t>>(o.fleet.devices);
  rule_check rule(o, e);
  outcome r;
  r.error = read_identities(e.client_prefix(), plan);
  if (r.error.empty()) r.error = rule.start();
  if (!r.error.empty()) return r;
  for (uint32_t b = 0; b < o.fleet.backends; ++b) add_backend(plan, b, e);
  for (uint32_t b = 0; b < o.fleet.backends; ++b) add_devices(plan, b, e);
  if (set_up(e, true, r)) measure_fleet(o, e, r);
  finish(o, e, r);
  rule.complete(r);
  for (const auto& w : e.workers()) {
    for (const auto count : fleet_counts) r.fleet.*count += w->results.fleet.*count;
    for (const auto count : coverage_counts) r.fleet.*count += w->results.fleet.*count;
  }
  return r;
}

}  // namespace dunlin::load
