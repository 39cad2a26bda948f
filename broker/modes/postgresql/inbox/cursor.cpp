#include "broker/modes/postgresql/inbox/cursor.hpp"

#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "broker/modes/postgresql/inbox/pack.hpp"
#include "broker/mqtt/encode.hpp"

namespace dunlin::inbox {

using stage = core::outgoing::stage;

cursor::cursor(const positions& at, bool sent_is_estimate)
    : loaded_(at),
      sent_is_estimate_(sent_is_estimate),
      next_(at.next),
      fetched_(at.acked),
      reported_{.acked = at.acked, .released = at.released},
      urgent_acked_(at.acked),
      committed_(reported_) {}

// -- from the database ----------------------------------------------------------------------------

bool cursor::has_room() const {
  return buffer_.size() < shared_store::page_messages && buffer_bytes_ < shared_store::page_bytes;
}

void cursor::announce(const chunk& c, int64_t offset_ms) {
  next_ = std::max(next_, c.last);
  if (c.count == 0 || c.last <= fetched_) return;
  if (c.last - c.count == fetched_ && has_room())
    add(c, offset_ms);
  else if (copies_bytes_ < copies_bytes_max &&
           copies_.try_emplace(c.last - c.count, c, offset_ms).second)
    copies_bytes_ += sizeof c + c.messages.size();
  unpack_copies();
}

void cursor::unpack_copies() {
  while (!copies_.empty() && copies_.begin()->first <= fetched_ && has_room()) {
    const auto& [c, offset_ms] = copies_.begin()->second;
    add(c, offset_ms);
    copies_bytes_ -= sizeof c + c.messages.size();
    copies_.erase(copies_.begin());
  }
}

std::optional<uint64_t> cursor::begin_fetch() {
  if (next_at_fetch_ || fetched_ >= next_ || !has_room()) return std::nullopt;
  next_at_fetch_ = next_;
  return fetched_;
}

void cursor::end_fetch(const std::vector<chunk>& found, int64_t offset_ms) {
  for (const chunk& c : found) add(c, offset_ms);
  // What was in the inbox before the fetch and is not there now has been removed.
  if (found.empty()) fetched_ = std::max(fetched_, next_at_fetch_.value_or(0));
  next_at_fetch_.reset();
  unpack_copies();
}

void cursor::add(const chunk& c, int64_t offset_ms) {
  if (c.count == 0 || c.last <= fetched_) return;
  byte_reader in(c.messages);
  for (uint64_t position = c.last - c.count; position < c.last; ++position) {
    core::delivery d = unpack_delivery(in, offset_ms);
    if (position < fetched_) continue;
    if (!c.member.empty()) apply_member(c.member, d);
    if (d.msg) buffer_bytes_ += d.msg->footprint();
    buffer_.emplace_back(entry{position, std::move(d)});
  }
  extents_.emplace_back(extent{c.last, c.count, static_cast<uint32_t>(c.messages.size())});
  fetched_ = c.last;
  next_ = std::max(next_, c.last);
}

// -- to the client --------------------------------------------------------------------------------

cursor::entry cursor::pop() {
  entry e = std::move(buffer_.front());
  buffer_.pop_front();
  if (e.what.msg) buffer_bytes_ -= e.what.msg->footprint();
  unpack_copies();
  return e;
}

void cursor::keep_only(std::function<bool(std::string_view)> filter) {
  filter_ = std::move(filter);
  filter_end_ = next_;
}

void cursor::send(core::outgoing& to_client, const policy& p, std::string& out, core::tally& t) {
  while (out.size() <= p.out_bytes_max) {
    const uint64_t at = position();
    if (at != to_client.end_sequence()) {  // a gap
      DUNLIN_INVARIANT(at > to_client.end_sequence());
      if (to_client.first_sequence() != to_client.end_sequence()) return;
      to_client.restore_sequence(at);
    }
    // After a crash the next owner resends from the committed position, whose packet identifiers
    // must not be in use for later messages.
    if (buffer_.empty() || to_client.window_full() || to_client.has_sendable() ||
        at >= committed_.acked + packet_ids)
      return;
    send_one(pop(), to_client, p, out, t);
  }
}

uint64_t core::tally::*cursor::why_dropped(const entry& e, const policy& p) const {
  const bool was_sent = e.position < loaded_.sent;
  if (!e.what.msg) return &core::tally::session_ended;
  if (e.position < filter_end_ && !filter_(e.what.msg->topic())) return &core::tally::refused;
  if (e.what.msg->expired(p.now_ms) && (!was_sent || sent_is_estimate_))  // [MQTT-4.3.3-7]
    return &core::tally::expired;
  if (!was_sent && next_ - e.position > p.backlog_max) return &core::tally::queue_full;
  return nullptr;
}

void cursor::send_one(entry e, core::outgoing& to_client, const policy& p, std::string& out,
                      core::tally& t) {
  const bool was_sent = e.position < loaded_.sent;
  const bool is_released = e.what.qos == 2 && e.position < loaded_.released;
  const auto dropped = is_released ? nullptr : why_dropped(e, p);
  if (dropped) {
    ++t.queued;
    t.*dropped += 1;
  }
  e.what.stored = true;
  e.what.share = 0;  // the database gives it back to its group
  if (is_released || (dropped && was_sent && e.what.qos == 2)) {
    to_client.restore({.qos = 2}, stage::released, true);  // the client frees the identifier
    to_client.pump(p.now_ms, out, ~size_t{0}, t);
  } else if (dropped || (was_sent && e.what.qos == 0)) {
    to_client.skip();
  } else if (was_sent) {
    ++t.queued;
    to_client.restore(std::move(e.what), stage::published, true);
    to_client.pump(p.now_ms, out, ~size_t{0}, t);
  } else {
    const bool needs_no_identifier = e.what.qos == 0;
    to_client.offer(std::move(e.what), {}, p.now_ms, &out, true, t);
    if (needs_no_identifier) to_client.skip();
  }
}

std::vector<core::delivery> cursor::take_all() {
  std::vector<core::delivery> all;
  while (!buffer_.empty())
    if (entry e = pop(); e.what.msg) all.push_back(std::move(e.what));
  return all;
}

// -- to the database ------------------------------------------------------------------------------

uint64_t cursor::finished(const core::outgoing* to_client) const {
  return std::max(reported_.acked, to_client ? to_client->first_sequence() : position());
}

// Behind the last message with a PUBREC that has none without one before it.
uint64_t cursor::released_mark(const core::outgoing& to_client) {
  uint64_t mark = reported_.released;
  uint64_t at = std::max(mark, to_client.first_sequence());
  has_pubrec_ = false;
  to_client.for_each_from(at - to_client.first_sequence(),
                          [&](const core::delivery& d, stage s, bool) {
                            ++at;
                            if (s == stage::released) mark = at;
                            has_pubrec_ = s == stage::published && d.qos == 2;
                            return !has_pubrec_;
                          });
  return mark;
}

std::optional<cursor::report_due> cursor::report(const core::outgoing* to_client) {
  progress done{
      .acked_from = reported_.acked,
      .acked = finished(to_client),
      .released = has_pubrec_ && to_client ? released_mark(*to_client) : reported_.released};
  if (done.acked == reported_.acked && done.released == reported_.released) return std::nullopt;
  for (; !extents_.empty() && extents_.front().last <= done.acked; extents_.pop_front()) {
    done.freed_messages += extents_.front().count;
    done.freed_bytes += extents_.front().bytes;
  }
  const bool urgent = to_client && (done.released > reported_.released ||
                                    done.acked - urgent_acked_ >= packet_ids / 4);
  if (urgent) urgent_acked_ = done.acked;
  reported_ = done;
  return report_due{done, urgent};
}

size_t cursor::committed(const progress& done, const core::outgoing& to_client, std::string& out) {
  size_t pubrels = 0;
  uint64_t at = std::max(committed_.released, to_client.first_sequence());
  to_client.for_each_from(at - to_client.first_sequence(),
                          [&](const core::delivery&, stage s, bool) {
                            if (at >= done.released) return false;
                            if (s == stage::released) {
                              mqtt::encode_ack(mqtt::packet_type::pubrel, to_client.id_of(at),
                                               mqtt::reason::success, to_client.client().ver, out);
                              ++pubrels;
                            }
                            ++at;
                            return true;
                          });
  committed_.acked = std::max(committed_.acked, done.acked);
  committed_.released = std::max(committed_.released, done.released);
  return pubrels;
}

positions cursor::at_release(const core::outgoing* to_client) const {
  const uint64_t acked = finished(to_client);
  return {.next = next_,
          .acked = acked,
          .released = reported_.released,
          .sent = std::max({loaded_.sent, acked, to_client ? to_client->end_sequence() : 0})};
}

}  // namespace dunlin::inbox
