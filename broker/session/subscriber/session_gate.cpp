#include "broker/session/subscriber/session_gate.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {

session_gate::session_gate(session_base& s, const core::gate_life::facts& first)
    : session_(s),
      life_(first, core::gate_life::outlasts::if_it_slows),
      listing_(s.node().admission, {.name = std::string(s.client_id()), .session = &s.status()},
               life_.last_sample()) {
  report_interests();
}

bool session_gate::is_flooded() const {
  const net::connection* c = session_.connection();
  if (!c || c->unsent() <= 2 * output_max(session_)) return false;
  const core::amount now = queue_length(session_);
  return c->unsent() > 2 * (output_max(session_) + now.bytes / std::max<uint64_t>(now.messages, 1));
}

void session_gate::report_interests() {
  const auto& all = session_.state().subscriptions();
  size_t hash = 0;
  for (const auto& [filter, s] : all)
    hash += core::text_hash{}(filter) + (s.options.no_local ? 1 : 0);
  if (std::exchange(subscriptions_, hash) == hash) return;
  gate_interests i{.gets_p2p = true};
  for (const auto& [filter, s] : all)
    i.filters.push_back({std::string(filter.view()), s.options.no_local});
  listing_.set_interests(std::move(i));
}

void session_gate::report(core::gate_life::facts f, bool output_needs_gate, bool is_excused) {
  // A service that stands for so long may be in a cycle, which only its own PUBACKs can move.
  constexpr uint64_t cycle_after_ms = 2000;
  const bool is_of_output =
      output_needs_gate && !f.is_away && !f.growth().exceeds(core::low_mark(f.capacity));
  if (is_of_output) {  // as a queue whose low mark is the limit of the output
    f.length.bytes = session_.connection()->unsent();
    f.base.bytes = 0;
    f.capacity.bytes = 4 * output_max(session_);
  }
  if (std::exchange(is_of_output_, is_of_output) != is_of_output)
    life_.restart_measurement(f.length);
  f.is_closed = !is_of_output && is_flooded();
  core::queue_gate::sample s = life_.measure(f);
  s.stands = s.stands && !is_of_output;
  s.may_overflow = is_excused && life_.stood_ms() >= cycle_after_ms;
  listing_.report(s);
  session_.status().lacks_room.store(f.is_closed || f.lacks_room || s.length.exceeds(f.capacity));
}

bool session_gate::stays_offline() const {
  const node_context& n = session_.node();
  return session_.state().expiry_s() > 0 && may_set_pace(session_) && !n.draining.load() &&
         life_.continues(listing_.publishers(), n.limits().receiver_stall_ms());
}

}  // namespace dunlin
