// rules: acknowledged messages into the topic of an outbound rule, and a check that all of them
// reach its queue or webhook.
#include "load/rule_check.hpp"
#include "load/scenarios.hpp"

namespace dunlin::load {

outcome run_rules(const options& o, team& t) {
  engine e(o, t, o.publishers, 0);
  for (uint32_t i = 0; i < o.publishers; ++i) {
    auto c = std::make_unique<client>();
    c->pub = make_publisher(i, o.topic + "/" + std::to_string(i));
    e.add(std::move(c));
  }
  outcome r;
  rule_check backend(o, e);
  r.error = backend.start();
  if (r.error.empty() && set_up(e, false, r)) {
    r.traffic = e.publish(o.warmup, o.seconds);
    r.drained = e.drain();
  }
  finish(o, e, r);
  backend.complete(r);
  return r;
}

}  // namespace dunlin::load
