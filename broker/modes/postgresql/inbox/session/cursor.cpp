#include "broker/modes/postgresql/inbox/session/cursor.hpp"

#include <algorithm>
#include <utility>

#include "base/invariant.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin::inbox {

using stage = core::outgoing::stage;

cursor::cursor(const positions& at, bool sent_is_estimate, bool stored)
    : loaded_(at),
      sent_is_estimate_(sent_is_estimate),
      stored_(stored),
      next_(std::max({at.next, at.acked, at.sent})),
      fetched_(at.acked),
      fetch_end_(next_),
      reported_{.acked = at.acked, .released = at.released},
      urgent_acked_(at.acked),
      committed_(reported_) {}

// -- from the database ----------------------------------------------------------------------------

bool cursor::has_room() const {
  return buffer_.size() < size_t{pages_} * shared_store::page_messages &&
         buffer_bytes_ < size_t{pages_} * shared_store::page_bytes;
}

void cursor::announce(const chunk& c, int64_t offset_ms) {
  next_ = std::max(next_, c.last);
  if (c.last <= fetched_) return;
  if (c.last <= moved_end_) return;
  if (c.last - c.count == fetched_ && has_room())
    add(c, offset_ms);
  else if (c.count == 0 || copies_bytes_ >= copies_bytes_max)
    fetch_end_ = std::max(fetch_end_, c.last);
  else if (copies_.try_emplace(c.last - c.count, c, offset_ms).second)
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
  if (next_at_fetch_ || fetched_ >= fetch_end_ || !has_room()) return std::nullopt;
  next_at_fetch_ = next_;
  return fetched_;
}

void cursor::end_fetch(const std::vector<chunk>& found, int64_t offset_ms) {
  if (std::exchange(fetch_is_void_, false)) return next_at_fetch_.reset();
  for (const chunk& c : found) add(c, offset_ms);
  // What was in the inbox before the fetch and is not there now has been removed.
  if (found.empty()) fetched_ = std::max(fetched_, next_at_fetch_.value_or(0));
  next_at_fetch_.reset();
  unpack_copies();
}

void cursor::fetch_again() {
  fetched_ = position();
  fetch_end_ = next_;
  buffer_.clear();
  buffer_bytes_ = 0;
  copies_.clear();
  copies_bytes_ = 0;
  fetch_is_void_ = next_at_fetch_.has_value();
  for (size_t left = extents_.size(); left > 0; --left) {
    const extent e = extents_.front();
    extents_.pop_front();
    if (e.last <= fetched_) extents_.push_back(e);
  }
}

void cursor::note_moved(uint64_t cut, uint64_t next) {
  // The front part of a chunk that was cut keeps its size, unless it is acknowledged and gone.
  for (size_t i = 0; i < extents_.size() && cut == position() && cut > acked(); ++i) {
    extent& e = extents_[i];
    if (e.last <= cut || e.last - e.count >= cut) continue;
    e.count -= static_cast<uint32_t>(e.last - cut);
    e.last = cut;
  }
  moved_end_ = next;
  next_ = std::max(next_, next);
  fetch_again();
}

void cursor::add(const chunk& c, int64_t offset_ms) {
  if (c.count == 0 || c.last <= fetched_) return;
  if (c.last - c.count < loaded_.acked) acked_in_first_chunk_ = loaded_.acked - (c.last - c.count);
  byte_reader in(c.messages);
  for (uint64_t position = c.last - c.count; position < c.last; ++position) {
    core::delivery d = unpack_delivery(in, offset_ms);
    if (position < fetched_) continue;
    if (!c.member.empty()) apply_member(c.member, d);
    if (d.msg) buffer_bytes_ += d.msg->footprint();
    buffer_.emplace_back(entry{position, std::move(d)});
  }
  extents_.emplace_back(extent{c.last, c.count, static_cast<uint32_t>(c.messages.size())});
  const auto average = static_cast<uint32_t>(c.messages.size() / c.count);
  message_bytes_ = message_bytes_ == 0 ? average : (3 * message_bytes_ + average) / 4;
  fetched_ = c.last;
  next_ = std::max(next_, c.last);
}

// -- to the client --------------------------------------------------------------------------------

cursor::entry cursor::pop() {
  entry e = std::move(buffer_.front());
  buffer_.pop_front();
  ++popped_;
  last_popped_ = e.position;
  if (e.what.msg) buffer_bytes_ -= e.what.msg->footprint();
  unpack_copies();
  return e;
}

// From this position on, without gaps. `popped`: so many of them have left the buffer.
uint64_t cursor::messages_from(uint64_t first, uint64_t popped) const {
  const uint64_t with_gaps = next_ - first;
  if (!loaded_messages_) return with_gaps;
  const uint64_t all = *loaded_messages_ + (next_ - loaded_.next);
  const uint64_t passed = acked_in_first_chunk_ + popped_;
  return all < passed ? with_gaps : std::min(with_gaps, all - passed + popped);
}

void cursor::keep_only(std::function<bool(const mqtt::message&)> filter) {
  filter_ = std::move(filter);
  filter_end_ = next_;
}

void cursor::send(core::outgoing& to_client, const policy& p, std::string& out, core::tally& t) {
  while (true) {
    send_waiting(position(), to_client, p, out, t);
    if (!p.sends_inbox || out.size() > p.out_bytes_max || (stored_ && !align(to_client))) break;
    // After a crash the next owner resends from the committed position, whose packet identifiers
    // must not be in use for later messages.
    if (buffer_.empty() || to_client.window_full() || to_client.has_sendable() ||
        (stored_ && position() >= committed_.acked + packet_ids))
      break;
    stored_ ? send_one(pop(), to_client, p, out, t) : send_to_clean(pop(), to_client, p, out, t);
  }
  if (filter_ && position() >= filter_end_) filter_ = nullptr;  // logs the purge
  if (!p.qos0_waits || to_client.window_full())
    send_waiting(unknown_position, to_client, p, out, t);
}

// Uses up the sequence numbers of removed messages. False: the window is full before that is done.
bool cursor::align(core::outgoing& to_client) const {
  const uint64_t at = position();
  DUNLIN_INVARIANT(at >= to_client.end_sequence());
  while (to_client.end_sequence() < at) {
    if (to_client.first_sequence() == to_client.end_sequence())
      to_client.restore_sequence(at);
    else if (to_client.window_full() || to_client.has_sendable())
      return false;
    else
      to_client.skip();
  }
  return true;
}

bool cursor::was_finished(uint64_t position) const {
  const auto range =
      std::ranges::upper_bound(loaded_finished_, position, {}, &position_range::second);
  return range != loaded_finished_.end() && range->first <= position;
}

uint64_t core::tally::*cursor::why_dropped(const entry& e, const core::outgoing& to_client,
                                           const policy& p) const {
  const bool was_sent = e.position < loaded_.sent;
  if (!e.what.msg) return &core::tally::session_ended;
  if (filter_ && e.position < filter_end_ && !filter_(*e.what.msg)) return &core::tally::refused;
  if (e.position < inherited_end_ && node_context::is_p2p(*e.what.msg))
    return &core::tally::refused;
  if (e.what.msg->expired(p.now_ms) && (!was_sent || sent_is_estimate_))  // [MQTT-4.3.3-7]
    return &core::tally::expired;
  // A group has applied its own limits.
  if (was_sent || e.what.exempt || e.what.share != 0) return nullptr;
  // What has come for a connected client and fits into its window was never queued.
  const uint64_t window = e.position < loaded_.next ? 0 : to_client.client().window;
  const uint64_t unfinished =
      messages_from(e.position, 1) + std::min<uint64_t>(window, to_client.in_flight());
  return unfinished > window && unfinished - window > p.backlog_max ? &core::tally::queue_full
                                                                    : nullptr;
}

// For the last message in flight.
void cursor::note_share(uint32_t share, const core::outgoing& to_client) {
  while (!shares_.empty() && !is_in_flight(shares_.front().sequence, to_client))
    shares_.pop_front();
  shares_.emplace_back(sent_share{to_client.end_sequence() - 1, share});
}

void cursor::offer(core::delivery&& d, core::outgoing& to_client, const policy& p, std::string& out,
                   core::tally& t) {
  const uint32_t share = std::exchange(d.share, 0);  // the database gives it back to its group
  d.of_group = share != 0;
  const uint64_t sequence = to_client.end_sequence(), lost = t.expired + t.refused + t.too_large;
  to_client.observe(d);
  to_client.offer(std::move(d), {}, p.now_ms, &out, true, t);
  if (share == 0) return;
  if (to_client.end_sequence() > sequence) note_share(share, to_client);
  if (p.unsendable && t.expired + t.refused + t.too_large > lost) p.unsendable->push_back(share);
}

void cursor::send_one(entry e, core::outgoing& to_client, const policy& p, std::string& out,
                      core::tally& t) {
  if (was_finished(e.position)) return to_client.skip();
  const bool was_sent = e.position < loaded_.sent;
  const bool is_released = e.what.qos == 2 && e.position < loaded_.released;
  const auto dropped = is_released ? nullptr : why_dropped(e, to_client, p);
  if (dropped) {
    ++t.queued;
    t.drop(e.what, dropped);
  }
  // A retransmission must not replace what the replay knows of a later message on its topic.
  if (p.replay && e.what.msg && !dropped && !was_sent && e.what.share == 0) {
    if (!e.what.exempt)
      p.replay->note_sent(*e.what.msg, {.position = e.position});
    else if (p.replay->is_outdated(*e.what.msg, p.replay->since(e.position)))
      return to_client.skip();
  }
  e.what.stored = true;
  if (is_released || (dropped && was_sent && e.what.qos == 2)) {
    to_client.restore({.qos = 2}, stage::released, true);  // the client frees the identifier
    to_client.pump(p.now_ms, out, ~size_t{0}, t);
  } else if (dropped || (was_sent && e.what.qos == 0)) {
    to_client.skip();
  } else if (was_sent) {
    ++t.queued;
    const uint32_t share = std::exchange(e.what.share, 0);
    e.what.of_group = share != 0;
    to_client.restore(std::move(e.what), stage::published, true);
    if (share) note_share(share, to_client);
    to_client.pump(p.now_ms, out, ~size_t{0}, t);
  } else {
    const bool needs_no_identifier = e.what.qos == 0;
    offer(std::move(e.what), to_client, p, out, t);
    if (needs_no_identifier) to_client.skip();
  }
}

void cursor::send_to_clean(entry e, core::outgoing& to_client, const policy& p, std::string& out,
                           core::tally& t) {
  if (!e.what.msg) {
    ++t.queued;
    ++t.session_ended;
    return;
  }
  const uint64_t sequence = to_client.end_sequence();
  offer(std::move(e.what), to_client, p, out, t);
  if (to_client.end_sequence() > sequence) taken_.emplace_back(taken{e.position, sequence});
}

// -- QoS 0 ----------------------------------------------------------------------------------------

void cursor::add_qos0(core::delivery d, uint64_t end, const retained_replay::moment& when) {
  waiting_bytes_ += static_cast<uint32_t>(d.msg->footprint());
  if (d.exempt) ++waiting_copies_;
  waiting_.emplace_back(waiting{end, std::move(d), when});
}

void cursor::resolve_unknown_positions() {
  for (size_t i = 0; i < waiting_.size(); ++i)
    if (waiting_[i].end == unknown_position) waiting_[i].end = next_;
}

size_t cursor::drop_waiting() {
  const size_t count = waiting_.size();
  waiting_.clear();
  waiting_bytes_ = waiting_copies_ = 0;
  return count;
}

void cursor::send_waiting(uint64_t through, core::outgoing& to_client, const policy& p,
                          std::string& out, core::tally& t) {
  while (!waiting_.empty() &&
         (waiting_.front().end <= through || waiting_bytes_ > waiting_bytes_max)) {
    waiting w = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_bytes_ -= static_cast<uint32_t>(w.what.msg->footprint());
    const bool room = !p.is_slow || out.size() <= p.out_bytes_max;
    if (w.what.exempt) {
      --waiting_copies_;
      if (p.replay && p.replay->is_outdated(*w.what.msg, w.when)) continue;
    } else if (p.replay && room && w.what.share == 0) {
      p.replay->note_sent(*w.what.msg, w.when);
    }
    to_client.observe(w.what);
    to_client.offer(std::move(w.what), {}, p.now_ms, &out, room, t);
  }
}

// -- to the database ------------------------------------------------------------------------------

uint64_t cursor::finished(const core::outgoing& to_client) const {
  if (stored_) return std::max(reported_.acked, to_client.first_sequence());
  for (size_t i = 0; i < taken_.size(); ++i)
    if (to_client.stage_of(taken_[i].sequence) == stage::published) return taken_[i].position;
  return position();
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

std::optional<cursor::report_due> cursor::report(const core::outgoing& to_client) {
  progress done{.acked_from = reported_.acked,
                .acked = finished(to_client),
                .released = has_pubrec_ ? released_mark(to_client) : reported_.released};
  DUNLIN_INVARIANT(done.acked_from <= done.acked && done.acked <= position() &&
                   position() <= next_);
  while (!taken_.empty() && taken_.front().position < done.acked) taken_.pop_front();
  const bool needs_identifiers =
      stored_ && done.acked > urgent_acked_ &&
      (done.acked - urgent_acked_ >= packet_ids / 4 || position() >= urgent_acked_ + packet_ids);
  if (done.acked == reported_.acked && done.released == reported_.released && !needs_identifiers)
    return std::nullopt;
  for (; !extents_.empty() && extents_.front().last <= done.acked; extents_.pop_front()) {
    done.freed_messages += extents_.front().count;
    done.freed_bytes += extents_.front().bytes;
  }
  const bool urgent = done.released > reported_.released || needs_identifiers;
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

positions cursor::at_release(const core::outgoing& to_client) {
  const uint64_t acked = finished(to_client);
  // A denied retransmission is released without a PUBREC, and must not be set aside twice.
  return {.next = next_,
          .acked = acked,
          .released = has_pubrec_ || stored_ ? released_mark(to_client) : reported_.released,
          .sent = std::max({loaded_.sent, acked, stored_ ? to_client.end_sequence() : position()})};
}

std::vector<position_range> cursor::finished_ranges(const core::outgoing& to_client) const {
  std::vector<position_range> all;
  const auto add = [&all](uint64_t from, uint64_t to) {
    if (from >= to) return;
    if (!all.empty() && all.back().second == from)
      all.back().second = to;
    else
      all.emplace_back(from, to);
  };
  uint64_t at = finished(to_client);
  if (stored_) {
    for (; at < to_client.end_sequence(); ++at)
      if (to_client.stage_of(at) == stage::done) add(at, at + 1);
    for (const auto& [from, to] : loaded_finished_) add(std::max(from, at), to);
    return all;
  }
  for (size_t i = 0; i < taken_.size(); ++i)
    if (to_client.stage_of(taken_[i].sequence) == stage::published)
      add(std::exchange(at, taken_[i].position + 1), taken_[i].position);
  add(at, position());
  return all;
}

size_t cursor::withdraw(core::outgoing& to_client) {
  core::tally t;
  std::string unsent;
  for (; !taken_.empty(); taken_.pop_front()) {
    if (to_client.stage_of(taken_.front().sequence) != stage::published) continue;
    const uint16_t id = to_client.id_of(taken_.front().sequence);
    if (!to_client.puback(id, t, mqtt::reason::unspecified_error))
      to_client.pubrec(id, mqtt::reason::unspecified_error, unsent, t);
  }
  return t.refused;
}

}  // namespace dunlin::inbox
