// A worker's part in the scenario `failover`: wills, silent nodes, and the log of outages.
#include "load/clock.hpp"
#include "load/worker.hpp"

namespace dunlin::load {

// A machine that loses power or its network closes no connection.
void worker::drop_silent() {
  next_silence_check_ = now_ + (options_.what == scenario::fleet ? second_ns : second_ns / 10);
  if (options_.keep_alive_s == 0) return;
  for (const auto& c : clients_) {
    if (c->fd < 0 || now_ < c->heard_at + options_.keep_alive_s * second_ns) continue;
    if (c->state == link::ready) c->offline_since = c->heard_at;
    lose(*c, "no response within the keep-alive time");
  }
}

void worker::plan_return(client& c) {
  constexpr uint64_t retry_ns = 100'000'000;
  if (c.will == will_of_abandoning) {
    results.failover.abandoned.insert({c.index, c.connects});
    counters.abandoned.fetch_add(1, std::memory_order_release);
    return;
  }
  if (c.offline_since == 0) c.offline_since = now_;
  movers_.emplace(now_ + retry_ns, &c);
}

void worker::log_return(client& c, bool session_present) {
  if (options_.what != scenario::failover) return;
  results.failover.outages.push_back({c.offline_since, now_});
  results.failover.sessions_lost += !session_present;
  c.offline_since = 0;
}

void worker::log_will(const stamp& will) {
  const bool first = ++results.failover.wills[{will.publisher, will.time_ns}] == 1;
  if (first && will.sequence == will_of_abandoning)
    counters.wills_of_abandoned.fetch_add(1, std::memory_order_release);
}

void worker::log_end(const client& c) {
  if (c.state == link::ready) {
    results.failover.open_at_end.insert({c.index, c.connects});
  } else if (c.offline_since != 0 && c.will != will_of_abandoning) {
    ++results.failover.not_resumed;
  }
}

}  // namespace dunlin::load
