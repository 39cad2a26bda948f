// A worker's part in the scenario `fleet`: planned reconnects, and the accounting of outages.
#include <algorithm>
#include <utility>

#include "broker/mqtt/encode.hpp"
#include "load/clock.hpp"
#include "load/worker.hpp"

namespace dunlin::load {

void worker::prepare_devices() {
  shuffled_devices_ = devices_;
  std::shuffle(shuffled_devices_.begin(), shuffled_devices_.end(), random_);
  disconnects_ = {options_, index_, devices_.size(),
                  [this](uint32_t number) { return own_device(number) != nullptr; }};
}

client* worker::own_device(uint32_t number) const {
  const auto found =
      std::ranges::lower_bound(devices_, number, {}, [](const client* c) { return c->pub->id; });
  return found != devices_.end() && (*found)->pub->id == number ? *found : nullptr;
}

// UINT64_MAX after the last one.
uint64_t worker::next_disconnect() const {
  const auto& next = disconnects_.next();
  const schedule& t = state_.times;
  if (!next || t.begin + to_ns(next->nominal) >= t.until()) return UINT64_MAX;
  return std::min(t.begin + to_ns(next->at), t.until());
}

// Devices take turns, unless the schedule names one. One whose report is due or unacknowledged is
// passed over, since the report would count as late.
void worker::disconnect_due() {
  constexpr int busy_max = 64;  // in one turn of the loop
  const uint64_t named_wait = to_ns(std::min(options_.fleet.offline, options_.late_max) / 2);
  for (int busy = 0; busy < busy_max;) {
    const uint64_t at = next_disconnect();
    const auto& next = disconnects_.next();
    if (!next || at > now_) return;
    const uint64_t nominal = state_.times.begin + to_ns(next->nominal);
    client* named = next->device && now_ - at < named_wait ? own_device(*next->device) : nullptr;
    client& c = named != nullptr && named->state == link::ready
                    ? *named
                    : *shuffled_devices_[next_device_++ % devices_.size()];
    const bool report_due = due(*c.pub, c.pub->sent) < std::min(now_, state_.times.until());
    if (now_ - at > to_ns(options_.late_max)) {
      results.fleet.reconnects_skipped += state_.times.counts(nominal);
      disconnects_.advance();
    } else if (c.state == link::ready && !report_due && c.pub->in_flight() == 0 && !c.backlog() &&
               c.sub->unanswered == 0 && go_offline(c, nominal)) {
      disconnects_.advance();
    } else if (&c == named) {
      return;
    } else {
      ++busy;
    }
  }
}

bool worker::go_offline(client& c, uint64_t due_at) {
  mqtt::encode(mqtt::disconnect{}, options_.version, c.out);
  flush(c);
  if (c.state != link::ready) return false;
  release_socket(c);
  c.state = link::closed;
  --ready_;
  c.absence = {.from = now_,
               .to = now_ + to_ns(options_.fleet.offline),
               .open = true,
               .measured = state_.times.counts(due_at)};
  state_.absent_since[c.pub->id] = now_;
  movers_.emplace(c.absence.to, &c);
  return true;
}

void worker::count_accepted(const client& c, uint64_t sequence) {
  if (options_.what == scenario::fleet && due(*c.pub, sequence) >= state_.times.measure)
    ++(c.is == role::backend ? results.fleet.commands : results.fleet.reports);
}

void worker::count_offline_command(const publisher& backend, uint64_t sent_at) {
  const fleet_options& f = options_.fleet;
  const uint64_t since =
      state_.absent_since[addressee(f, backend.id - f.devices, backend.acknowledged)];
  results.fleet.commands_offline += since != 0 && since < sent_at;
}

void worker::count_return(client& c, bool session_present) {
  results.fleet.returns += c.is == role::device;
  results.fleet.sessions_lost += options_.persistent && !session_present;
  count_outage(c);
  if (!std::exchange(c.absence.open, false)) return;
  counters.reconnects.fetch_add(1, std::memory_order_relaxed);
  if (!c.absence.measured) return;
  ++results.fleet.reconnects;
  results.reconnect.add(now_ - c.absence.to);
}

void worker::count_outage(client& c) {
  if (c.offline_since == 0) return;
  const uint64_t from = std::max(std::exchange(c.offline_since, 0), state_.times.measure);
  const uint64_t to = std::min(now_, state_.times.until());
  ++results.fleet.outages;
  if (from < to) results.fleet.outage_us += (to - from) / 1000;
}

// No reconnect is due, every client that will return is back, and every message is acknowledged.
bool worker::settled() const {
  return now_ >= state_.times.until() && next_disconnect() == UINT64_MAX && movers_.empty() &&
         ready_ + failed_ == clients_.size() && in_flight_ == 0;
}

// The pings of unrelated devices are spread over the interval.
void worker::ping_in_turn() {
  if (options_.keep_alive_s == 0 || clients_.empty()) return;
  const uint64_t every = options_.keep_alive_s * second_ns / 2;
  next_ping_ = std::max(next_ping_, now_ - std::min(now_, every));
  for (; next_ping_ <= now_; next_ping_ += every / clients_.size()) {
    client& c = *clients_[pings_++ % clients_.size()];
    if (c.state != link::ready) continue;
    if (options_.fleet.ping_timeout > 0 && c.awaited) c.awaited->pinged(now_);
    mqtt::encode(mqtt::pingreq{}, options_.version, c.out);
    flush(c);
  }
}

}  // namespace dunlin::load
