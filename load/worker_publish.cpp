// When a worker sends what: a fixed rate (open loop), a bound on the messages on their way (closed
// loop), or a window of unacknowledged ones.
//
// With a fixed rate message k of publisher p is due at a time that depends on nothing but p and k.
// While the broker holds the publisher back (a full window) messages carry that time: a broker that
// stalls is seen with the whole of the delay that it causes (no coordinated omission). When this
// program is late by itself, that is told apart (lateness), and not charged to the broker.
#include <algorithm>
#include <bit>

#include "broker/mqtt/encode.hpp"
#include "load/clock.hpp"
#include "load/worker.hpp"

namespace dunlin::load {
namespace {

constexpr size_t chunk_bytes = 16'384;  // of one publisher before it is another's turn

}  // namespace

void worker::prepare_publishers() {
  for (client* c : publishers_) {
    publisher& p = *c->pub;
    if (!p.topic_of) {
      p.message = publish_template(p.topic, {options_.version, options_.qos, p.retain,
                                             options_.payload_bytes, state_.run_id, p.id});
    }
    // A power of two larger than any window, so that the ring's index is cheap.
    if (options_.qos > 0) p.sent_at.assign(std::bit_ceil(p.window + 1), 0);
    rate_groups_[c->is == role::backend ? 1 : 0].members.push_back(c);
  }
  for (rate_group& g : rate_groups_)
    std::ranges::sort(g.members, {}, [](const client* c) { return c->pub->pace.moment; });
}

uint64_t worker::due(const publisher& p, uint64_t sequence) const {
  const double n = p.pace.moment + double(sequence) * double(p.pace.round);
  return state_.times.begin + uint64_t(std::min(n * double(second_ns) / p.pace.rate, 1e18));
}

uint64_t worker::publish_due() {
  if (publishers_.empty()) return UINT64_MAX;
  if (now_ < state_.times.begin) return state_.times.begin - now_;
  if (options_.rate > 0) return std::min(open_loop(rate_groups_[0]), open_loop(rate_groups_[1]));
  if (now_ < state_.times.until()) top_up();
  return UINT64_MAX;
}

uint64_t worker::open_loop(rate_group& g) {
  if (g.members.empty()) return UINT64_MAX;
  for (;;) {
    client& c = *g.members[g.slot % g.members.size()];
    const uint64_t at = due(*c.pub, g.slot / g.members.size());
    if (at >= state_.times.until()) return UINT64_MAX;
    if (at > now_) {
      const uint64_t now = now_ns();
      if (at > now) return at - now;
      now_ = now;
    }
    ++g.slot;
    pump(c);
    flush(c);
  }
}

// Every publisher in turn until nothing more may be sent: the receivers' reads make room again.
void worker::top_up() {
  if (options_.outstanding ==
      0) {  // acknowledgements and writable sockets do it; this is for the start
    if (now_ < next_top_up_) return;
    next_top_up_ = now_ + 2'000'000;
  }
  const size_t n = publishers_.size();
  for (size_t i = 0; i < n && (options_.outstanding == 0 || allowance() > 0); ++i) {
    client& c = *publishers_[turn_++ % n];
    if (c.state != link::ready || c.backlog()) continue;
    pump(c);
    flush(c);
  }
}

uint64_t worker::allowance() const {
  if (options_.outstanding == 0) return UINT64_MAX;
  const uint64_t each = std::max<uint64_t>(1, state_.receivers_each);
  const uint64_t bound = options_.outstanding * each;
  const uint64_t gone = state_.received.load(std::memory_order_relaxed) +
                        state_.written_off.load(std::memory_order_relaxed);
  const uint64_t total = state_.sent.load(std::memory_order_relaxed) * each;
  const uint64_t outstanding = total > gone ? total - gone : 0;
  return outstanding >= bound ? 0 : (bound - outstanding + each - 1) / each;
}

bool worker::flooding(const client& c) const {
  return phase_ == phase::publish && c.pub && c.state == link::ready && options_.qos == 0 &&
         options_.rate == 0 && options_.outstanding == 0 && now_ < state_.times.until() &&
         c.pub->sent < c.pub->limit;
}

void worker::pump(client& c) {
  publisher& p = *c.pub;
  if (c.state != link::ready || now_ < state_.times.begin) return;
  const uint64_t before = p.sent;
  uint64_t room = p.limit - p.sent;
  if (options_.qos > 0) {
    room = std::min<uint64_t>(room, p.window - std::min(p.window, p.in_flight()));
  } else if (c.backlog()) {
    p.held = options_.rate > 0;
    return;
  }
  if (options_.rate > 0) {
    pump_due(c, room);
  } else if (now_ < state_.times.until()) {
    room = std::min(room, allowance());
    for (; room > 0 && c.out.size() < c.out_head + chunk_bytes; --room) emit(c, now_);
  }
  const uint64_t sent = p.sent - before;
  if (sent == 0) return;
  if (options_.qos > 0) in_flight_ += sent;
  if (c.is == role::backend) counters.commands_sent.fetch_add(sent, std::memory_order_relaxed);
  state_.sent.fetch_add(sent, std::memory_order_relaxed);
}

// What is due and has room. One that the broker held back counts from when it was due; one that is
// late by this program alone from when it is sent.
void worker::pump_due(client& c, uint64_t room) {
  publisher& p = *c.pub;
  const uint64_t last = state_.times.until() - 1;
  for (uint64_t at; (at = due(p, p.sent)) <= std::min(now_, last) && p.sent < p.limit; --room) {
    if (room == 0) {
      p.held = true;
      return;
    }
    const uint64_t from = c.absence.postpone(at);
    if (at >= state_.times.measure) results.lateness.add(now_ - from);
    if (options_.qos == 0) count_accepted(c, p.sent);
    emit(c, p.held ? from : std::min(now_, last));
  }
  p.held = false;
}

void worker::emit(client& c, uint64_t time_ns) {
  publisher& p = *c.pub;
  append(c, p.sent, time_ns);
  if (options_.qos > 0) p.sent_at[p.sent % p.sent_at.size()] = time_ns;
  if (c.awaited) c.awaited->published(p.sent, now_);
  ++p.sent;
}

void worker::append(client& c, uint64_t sequence, uint64_t time_ns) {
  publisher& p = *c.pub;
  if (options_.what == scenario::driven) time_ns = c.connects;  // see driven.hpp
  if (p.topic_of) {
    p.message = publish_template(
        p.topic_of(sequence),
        {options_.version, options_.qos, p.retain, options_.payload_bytes, state_.run_id, p.id});
  }
  p.message.append(publisher::packet_id_of(sequence), sequence, time_ns, c.out);
}

void worker::append_duplicate(client& c, uint64_t sequence) {
  const size_t header = c.out.size();
  append(c, sequence, c.pub->sent_at[sequence % c.pub->sent_at.size()]);
  c.out[header] |= 0x08;  // DUP [MQTT-3.3.1-1]
}

// After a move: the messages that the former node did not acknowledge, in their order.
void worker::send_again(client& c) {
  publisher& p = *c.pub;
  p.held = options_.rate > 0;  // what was due in the meantime waited for a node
  if (options_.qos == 0) return;
  p.window = std::min(p.window, uint32_t(p.sent_at.size() - 1));
  for (uint64_t k = p.acknowledged; k < p.sent; ++k) {
    if (c.awaited) c.awaited->published(k, now_);
    if (k < p.released) {  // the PUBLISH must not be repeated after its PUBREC [MQTT-4.3.3-6]
      mqtt::encode_ack(mqtt::packet_type::pubrel, publisher::packet_id_of(k), mqtt::reason::success,
                       options_.version, c.out);
      continue;
    }
    append_duplicate(c, k);
  }
}

uint64_t worker::unsent(const publisher& p) const {
  if (options_.rate == 0) return 0;
  uint64_t n = 0;
  while (p.sent + n < p.limit && due(p, p.sent + n) < state_.times.until()) ++n;
  return n;
}

}  // namespace dunlin::load
