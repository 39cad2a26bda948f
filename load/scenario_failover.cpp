// failover: pairs of stored sessions publish while the user injects faults. Unlike the other
// scenarios, it does not excuse the messages of a node that went away.
#include <stdio.h>

#include "load/scenarios.hpp"

namespace dunlin::load {
namespace {

void plan_failover(const options& o, engine& e) {
  const auto inbox_topic = [&](uint32_t i) { return o.topic + "/" + std::to_string(i) + "/in"; };
  for (uint32_t i = 0; i < 2 * o.pairs; ++i) {
    auto c = std::make_unique<client>();
    const uint32_t partner = i ^ 1;
    c->pub = make_publisher(i, inbox_topic(partner));
    c->sub = make_subscriber(inbox_topic(i));
    c->in = std::make_unique<ordered_inbox>(partner, 1);
    c->will = will_of_returning;
    e.add(std::move(c));
  }
  for (uint32_t i = 0; i < o.abandon; ++i) {
    auto c = std::make_unique<client>();
    c->will = will_of_abandoning;
    e.add(std::move(c));
  }
  auto watcher = std::make_unique<client>();
  watcher->sub = make_subscriber(will_topic(o));
  watcher->sub->qos = 2;  // so that a second copy of a will is the broker's fault
  e.add(std::move(watcher));
}

// Silence proves no loss while clients wait for a CONNACK or for acknowledgements.
void await_recovery(const options& o, engine& e) {
  e.wait_for(o.drain_max, [&] {
    const uint64_t abandoned = e.total(&worker_counters::abandoned);
    return e.total(&worker_counters::ready) + abandoned == e.clients() &&
           e.total(&worker_counters::in_flight) == 0 &&
           e.total(&worker_counters::wills_of_abandoned) >= abandoned;
  });
}

}  // namespace

outcome run_failover(const options& o, team& t) {
  engine e(o, t, 2 * o.pairs, 1);
  plan_failover(o, e);
  outcome r;
  if (set_up(e, true, r)) {
    if (!o.quiet) fprintf(stderr, "\npublishing for %g s: inject the fault now\n", o.seconds);
    r.traffic = e.publish(o.warmup, o.seconds);
    await_recovery(o, e);
    r.drained = e.drain();
  }
  finish(o, e, r);
  std::vector<const failover_log*> logs;
  for (const auto& w : e.workers()) logs.push_back(&w->results.failover);
  r.failover = summarize(logs);
  return r;
}

}  // namespace dunlin::load
