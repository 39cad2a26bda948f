// A worker's response to failed nodes, and its log of wills and outages for `failover`.
#include <algorithm>

#include "load/clock.hpp"
#include "load/worker.hpp"

namespace dunlin::load {

// 0: none. By default, a client gives up only when it can try another target.
uint64_t worker::connect_timeout_ns() const {
  const bool can_move = options_.reconnect && phase_ == phase::publish;
  return to_ns(options_.connect_timeout.value_or(can_move ? 10 : 0));
}

// A machine that loses power or its network closes no connection.
void worker::drop_silent() {
  const bool failover = options_.what == scenario::failover;
  next_silence_check_ = now_ + (failover ? second_ns / 10 : second_ns);
  const bool expects_pings =
      phase_ == phase::publish && options_.keep_alive_s > 0 && (failover || has_devices(options_));
  const uint64_t timeout = connect_timeout_ns();
  if (timeout == 0 && !expects_pings) return;
  for (const auto& c : clients_) {
    if (c->fd < 0) continue;
    const uint64_t silence = now_ - c->heard_at;
    if (timeout > 0 && c->state != link::ready && now_ >= c->opened_at + timeout) {
      lose(*c, "no CONNACK within --connect-timeout");
    } else if (expects_pings && silence >= options_.keep_alive_s * second_ns) {
      if (c->state == link::ready) c->offline_since = c->heard_at;
      lose(*c, "no response within the keep-alive time");
    }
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
  // Driven devices back off for up to 6.4 s. Other scenarios measure the outage, so they do not.
  const uint32_t doublings = options_.what == scenario::driven ? std::min(c.failures, 6U) : 0;
  ++c.failures;
  std::uniform_int_distribution<uint64_t> delay(retry_ns, retry_ns << doublings);
  const bool fixed = c.is == role::device && options_.fleet.retry_delay > 0;
  movers_.emplace(now_ + (fixed ? to_ns(options_.fleet.retry_delay) : delay(random_)), &c);
}

// The clients of a failed target take the others in turn. Further attempts choose at random, since
// clients that retry in lockstep could otherwise alternate between two failed targets.
void worker::choose_other_target(client& c) {
  const auto& all = c.at_subscriber_target() ? options_.subscribe_at : options_.publish_at;
  std::vector<uint32_t> turns;
  for (uint32_t turn = 0; turn < all.size(); ++turn)
    if (all[turn] != c.target) turns.push_back(turn);
  if (turns.empty()) return;
  c.turn = turns[(c.failures == 1 ? next_other_target_++ : random_()) % turns.size()];
  // Like a load balancer, driven devices also look for room, which a rolling restart leaves on one
  // node only.
  if (options_.what == scenario::driven && c.failures % 2 == 0) {
    c.turn = std::ranges::min(turns, {}, [&](uint32_t turn) {
      return results.nodes[all[turn]].connected - results.nodes[all[turn]].ended;
    });
  }
  c.target = all[c.turn];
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
