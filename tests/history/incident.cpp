#include "tests/history/incident.hpp"

namespace dunlin::history {
namespace {

// When a later message showed that the client had received what was queued at `ms`.
uint64_t drained_ms(const facts& f, const client& c, uint64_t ms) {
  for (const delivery& d : c.deliveries)
    if (d.what && f.at(d.at).qos > 0 && f.ms(d.what->sent) > ms + in_flight_ms) return f.ms(d.at);
  return f.ms(never);
}

}  // namespace

period sending_of(const facts& f, const message& m) {
  const connection& c = *m.from;
  if (!m.is_will)
    return {f.ms(m.sent), f.ms(m.acknowledged == never ? m.last_sent : m.acknowledged)};
  const moment left =
      std::min({c.end, c.disconnect, c.next ? c.next->connect : never, m.first_delivered});
  const uint64_t due_ms = f.ms(c.end) + uint64_t{c.will_delay_s} * 1000;
  return {f.ms(left), m.first_delivered == never ? due_ms : f.ms(m.first_delivered)};
}

incident incident_of(const facts& f, mode m, const breach& b, const client* receiver) {
  incident i{f, b, m == mode::memory, receiver};
  if (!b.what) return i;
  i.sending = sending_of(f, *b.what);
  i.sources = b.what->nodes;
  // A replica may have published the will.
  if (b.what->is_will && is_cut_off(f, i.sending, i.sources)) i.sources = all_nodes(f);
  if (!receiver) return i;
  i.transit = {
      i.sending.from_ms,
      b.at != never ? f.ms(b.at) : drained_ms(f, *receiver, with_failures(f, i.sending).to_ms)};
  i.targets = holders_of(f, *receiver, i.transit);
  return i;
}

}  // namespace dunlin::history
