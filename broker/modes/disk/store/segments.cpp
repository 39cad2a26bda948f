#include "broker/modes/disk/store/segments.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "broker/modes/disk/store/pieces.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin::store {
namespace {

constexpr uint8_t segment_version = 2;
constexpr uint64_t segment_bytes = 256;  // what one costs apart from its messages

std::string segment_key(uint64_t number) {
  std::string key;
  put_key_number(key, number);
  return key;
}

}  // namespace

// -- what waits ---------------------------------------------------------------

void segments::add_message(segment& g, uint64_t number, uint32_t bytes, uint32_t expires_s,
                           mqtt::message_ptr content) {
  waiting_bytes_ += bytes;
  g.messages.push_back({static_cast<uint32_t>(number - g.number),
                        static_cast<uint32_t>(g.receivers.size()), 0, bytes, expires_s});
  g.contents.push_back(std::move(content));
  ++g.waiting;
}

void segments::add_receiver(segment& g, const receiver& r, core::shared_text ids) {
  if (!ids.empty()) g.ids.emplace_back(static_cast<uint32_t>(g.receivers.size()), std::move(ids));
  g.receivers.push_back(r);
  ++g.messages.back().waiting;
  waiting_bytes_ += receiver_bytes;
  ++waiting_;
}

void segments::add(std::vector<entry>&& all) {
  taken_ += all.size();
  const uint64_t first = next_number_;
  for (const entry& e : all)
    if (e.what.msg->number() < first || !core::is_in_log(e.what.msg->number()))
      e.what.msg->set_number(next_number_++);
  const auto before = [](const entry& a, const entry& b) {
    return std::tuple(a.what.msg->number(), a.queue, a.what.share) <
           std::tuple(b.what.msg->number(), b.queue, b.what.share);
  };
  if (!std::is_sorted(all.begin(), all.end(), before)) std::sort(all.begin(), all.end(), before);
  uint64_t last = 0;
  for (entry& e : all) {
    core::delivery& d = e.what;
    const uint64_t number = d.msg->number();
    const auto flags = static_cast<uint8_t>(waits | d.qos | (d.retain ? with_retain : 0) |
                                            (d.share ? with_share : 0) |
                                            (d.subscription_ids.empty() ? 0 : with_ids));
    const auto bytes = static_cast<uint32_t>(d.msg->footprint());
    const uint32_t expires_s = core::expiry_s(*d.msg, clock_ms_);
    if (number != last) add_message(next_, number, bytes, expires_s, std::move(d.msg));
    last = number;
    add_receiver(next_, {e.queue, d.share, flags}, std::move(d.subscription_ids));
  }
}

segments::segment* segments::segment_of(uint64_t number) {
  if (number > next_.number) return &next_;
  const auto after = std::partition_point(on_disk_.begin(), on_disk_.end(),
                                          [&](const segment& g) { return g.number < number; });
  return after == on_disk_.begin() ? nullptr : &*std::prev(after);
}

segments::message* segments::find(segment& g, uint64_t number) {
  const auto m = std::partition_point(g.messages.begin(), g.messages.end(), [&](const message& i) {
    return g.number + i.offset < number;
  });
  return m == g.messages.end() || g.number + m->offset != number ? nullptr : &*m;
}

uint32_t segments::receivers(uint64_t number) {
  segment* g = segment_of(number);
  const message* m = g ? find(*g, number) : nullptr;
  return m ? m->waiting : 0;
}

uint64_t segments::first_unwritten() const {
  const auto m = std::ranges::find_if(next_.messages, &message::waiting);
  return m == next_.messages.end() ? next_number_ : next_.number + m->offset;
}

bool segments::finish(segment& g, const finished_entry& e) {
  message* m = find(g, e.number);
  if (!m || m->waiting == 0) return false;
  const auto index = static_cast<size_t>(m - g.messages.data());
  const auto end = g.receivers.begin() + g.receivers_end(index);
  const auto place = std::pair(e.queue, e.share);
  const auto r = std::partition_point(g.receivers.begin() + m->first, end, [&](const receiver& i) {
    return std::pair(i.queue, i.share) < place;
  });
  if (r == end || std::pair(r->queue, r->share) != place || !(r->flags & waits)) return false;
  r->flags &= ~waits;
  waiting_bytes_ -= receiver_bytes;
  --waiting_;
  if (--m->waiting > 0) return true;
  waiting_bytes_ -= m->bytes;
  if (!g.contents.empty()) g.contents[index] = {};
  if (--g.waiting == 0 && &g != &next_) remove_pieces(g);
  return true;
}

void segments::finish(uint64_t queue, uint64_t number, uint32_t share) {
  const finished_entry e{number, queue, share};
  segment* g = segment_of(number);
  if (g && finish(*g, e) && g != &next_) named_.push_back(e);
}

bool segments::finish_orphans(const lives& l) {
  const uint64_t before = waiting_;
  for (segment& g : on_disk_)
    while (g.waiting > 0) {
      while (!(g.receivers[g.first_waiting].flags & waits)) ++g.first_waiting;
      const receiver r = g.receivers[g.first_waiting];
      if (l(r.queue)) return waiting_ < before;
      const auto m =
          std::prev(std::ranges::upper_bound(g.messages, g.first_waiting, {}, &message::first));
      // The disk needs no record of it, because the next start finds no such session.
      if (!finish(g, {g.number + m->offset, r.queue, r.share})) return waiting_ < before;
    }
  return waiting_ < before;
}

// -- on the disk --------------------------------------------------------------

void segments::write_segment(segment& g, std::vector<change>& out) {
  piece_writer pieces(clock_ms_, out);
  std::string value;
  value.reserve(16 * g.messages.size() + 9 * g.receivers.size() + 20 * named_.size() + 256);
  put_number(value, segment_version);
  put_number(value, static_cast<uint32_t>(g.messages.size()));
  auto ids = g.ids.begin();
  for (size_t i = 0; i < g.messages.size(); ++i) {
    const message& m = g.messages[i];
    if (pieces.add(g.number + m.offset, *g.contents[i])) g.pieces.push_back(m.offset);
    put_number(value, m.offset);
    put_number(value, m.bytes);
    put_number(value, m.expires_s);
    put_number(value, g.receivers_end(i) - m.first);
    for (uint32_t at = m.first; at < g.receivers_end(i); ++at) {
      const receiver& r = g.receivers[at];
      put_number(value, r.queue);
      put_number(value, static_cast<uint8_t>(r.flags & ~waits));
      if (r.flags & with_share) put_number(value, r.share);
      if (r.flags & with_ids) put_string(value, ids++->second.view());
    }
  }
  pieces.end();
  put_number(value, static_cast<uint32_t>(g.pieces.size()));
  for (const uint32_t first : g.pieces) put_number(value, first);
  for (const finished_entry& e : named_) {
    put_number(value, e.number);
    put_number(value, e.queue);
    put_number(value, e.share);
  }
  named_.clear();
  g.contents = std::vector<mqtt::message_ptr>();
  g.index_bytes = value.size() + segment_bytes;
  g.pieces_bytes = pieces.bytes();
  disk_bytes_ += g.index_bytes + g.pieces_bytes;
  out.push_back({family::segments, segment_key(g.number), std::move(value)});
}

bool segments::load(uint64_t number, std::string_view value) {
  byte_reader in{value};
  if (in.number<uint8_t>() != segment_version) return false;
  segment g{.number = number, .index_bytes = value.size() + segment_bytes};
  auto messages = in.number<uint32_t>();
  g.messages.reserve(std::min<size_t>(messages, value.size()));
  g.receivers.reserve(g.messages.capacity());
  for (; messages > 0 && in.whole(); --messages) {
    const auto offset = in.number<uint32_t>();
    const auto bytes = in.number<uint32_t>();
    const auto expires_s = in.number<uint32_t>();
    add_message(g, number + offset, bytes, expires_s, {});
    g.pieces_bytes += bytes;
    for (auto n = in.number<uint32_t>(); n > 0 && in.whole(); --n) {
      receiver r{in.number<uint64_t>(), 0, in.number<uint8_t>()};
      if (r.flags & with_share) r.share = in.number<uint32_t>();
      core::shared_text ids;
      if (r.flags & with_ids) ids = core::shared_text(in.string());
      r.flags |= waits;
      add_receiver(g, r, std::move(ids));
    }
  }
  for (auto n = in.number<uint32_t>(); n > 0 && in.whole(); --n)
    g.pieces.push_back(in.number<uint32_t>());
  while (!in.rest().empty() && in.whole()) {
    const finished_entry e{in.number<uint64_t>(), in.number<uint64_t>(), in.number<uint32_t>()};
    if (segment* of = segment_of(e.number)) finish(*of, e);
  }
  g.contents = std::vector<mqtt::message_ptr>();
  disk_bytes_ += g.index_bytes + g.pieces_bytes;
  on_disk_.push_back(std::move(g));
  return in.whole();
}

void segments::verify_expiries(int64_t broker_ms) {
  const int64_t now_s = (clock_ms_ + broker_ms) / 1000 + 1;
  for (segment& g : on_disk_) {
    std::vector<message*> expired;
    std::vector<uint64_t> numbers;
    for (message& m : g.messages) {
      if (m.waiting == 0 || m.expires_s == 0 || m.expires_s > now_s) continue;
      expired.push_back(&m);
      numbers.push_back(g.number + m.offset);
    }
    if (expired.empty()) continue;
    const auto found = read_(numbers);
    for (size_t i = 0; i < found.size(); ++i)
      if (found[i] && core::expiry_s(*found[i], clock_ms_) == UINT32_MAX)
        expired[i]->expires_s = UINT32_MAX;
  }
}

// Nobody reads its messages any more. The segment stays, because it may name what has finished in
// segments in front of it.
void segments::remove_pieces(segment& g) {
  for (const uint32_t first : g.pieces) unused_.push_back(g.number + first);
  disk_bytes_ -= g.pieces_bytes;
  g = {.number = g.number, .index_bytes = g.index_bytes};
}

void segments::remove(segment& g, std::vector<change>& out) {
  for (const uint32_t first : g.pieces) out.push_back(remove_piece(g.number + first));
  disk_bytes_ -= g.index_bytes + g.pieces_bytes;
  out.push_back({.in = family::segments, .key = segment_key(g.number), .removes = true});
}

// Appends what waits in `from`, as long as its queue lives.
void segments::append_waiting(segment& to, segment& from, const lives& l) {
  auto ids = from.ids.begin();
  for (size_t i = 0; i < from.messages.size(); ++i) {
    const message& m = from.messages[i];
    if (m.waiting == 0) continue;
    const uint64_t number = from.number + m.offset;
    waiting_bytes_ -= m.bytes + m.waiting * receiver_bytes;
    waiting_ -= m.waiting;
    bool added = false;
    for (uint32_t at = m.first; at < from.receivers_end(i); ++at) {
      const receiver& r = from.receivers[at];
      if (!(r.flags & waits) || !l(r.queue)) continue;
      if (!std::exchange(added, true))
        add_message(to, number, m.bytes, m.expires_s,
                    from.contents.empty() ? mqtt::message_ptr() : std::move(from.contents[i]));
      while (ids != from.ids.end() && ids->first < at) ++ids;
      add_receiver(to, r, r.flags & with_ids ? std::move(ids->second) : core::shared_text());
    }
  }
}

// False: not all of them can be read.
bool segments::read_contents(segment& g) {
  std::vector<uint64_t> numbers;
  for (const message& m : g.messages)
    if (m.waiting > 0) numbers.push_back(g.number + m.offset);
  auto found = read_(numbers);
  const bool all = std::ranges::all_of(found, [](const auto& m) { return bool{m}; });
  auto next = found.begin();
  g.contents.clear();
  for (const message& m : g.messages)
    g.contents.push_back(m.waiting > 0 ? std::move(*next++) : mqtt::message_ptr());
  return all;
}

bool segments::has_much_waste() const {
  const uint64_t waste = disk_bytes_ - std::min(disk_bytes_, waiting_bytes_);
  const uint64_t room = disk_bytes_max_ - std::min(disk_bytes_max_, disk_bytes_);
  return waste > std::min(waiting_bytes_ + waste_max_, std::max(room, disk_bytes_ / 4));
}

// All that a segment names as finished lies in segments in front of it. These have been written
// anew before, so the new segment names nothing.
void segments::rewrite(const lives& l, std::vector<change>& out) {
  if (rewrite_from_ >= rewrite_to_) {
    if (on_disk_.empty() || !has_much_waste()) return;
    rewrite_from_ = on_disk_.front().number;
    rewrite_to_ = on_disk_.back().number + 1;
  }
  const auto begin = std::partition_point(
      on_disk_.begin(), on_disk_.end(), [&](const segment& g) { return g.number < rewrite_from_; });
  if (begin == on_disk_.end()) {
    rewrite_from_ = rewrite_to_;
    return;
  }
  segment merged{.number = begin->number};
  auto end = begin;
  for (uint64_t bytes = 0; end != on_disk_.end() && end->number < rewrite_to_ &&
                           bytes < rewritten_at_once && end->last() - merged.number <= ~0u;
       ++end) {
    if (!read_contents(*end)) {
      end->contents = std::vector<mqtt::message_ptr>();
      break;
    }
    bytes += end->index_bytes + end->pieces_bytes;
    append_waiting(merged, *end, l);
    remove(*end, out);
  }
  // A segment that the disk does not give back stays as it is. What has finished in it needs new
  // names, because the segments behind it lose theirs.
  for (size_t i = 0; end == begin && i < begin->messages.size(); ++i)
    for (uint32_t at = begin->messages[i].first; at < begin->receivers_end(i); ++at)
      if (const receiver& r = begin->receivers[at]; !(r.flags & waits))
        named_.push_back({begin->number + begin->messages[i].offset, r.queue, r.share});
  rewrite_from_ = end == on_disk_.end() ? rewrite_to_ : end->number + (end == begin);
  const auto at = on_disk_.erase(begin, end);
  if (merged.waiting == 0) return;
  const auto named = std::exchange(named_, {});
  write_segment(merged, out);
  named_ = named;
  on_disk_.insert(at, std::move(merged));
}

bool segments::write(const lives& l, std::vector<change>& out) {
  while (!on_disk_.empty() && on_disk_.front().waiting == 0) {
    remove(on_disk_.front(), out);
    on_disk_.pop_front();
  }
  for (const uint64_t first : std::exchange(unused_, {})) out.push_back(remove_piece(first));
  rewrite(l, out);
  // What a removed segment had needs no name.
  const uint64_t first = on_disk_.empty() ? next_.number : on_disk_.front().number;
  std::erase_if(named_, [&](const finished_entry& e) { return e.number < first; });
  segment g{.number = next_.number};
  g.messages.reserve(next_.waiting);
  g.receivers.reserve(next_.waiting);
  g.contents.reserve(next_.waiting);
  append_waiting(g, next_, [](uint64_t) { return true; });
  const bool has_messages = g.waiting > 0;
  written_ += g.receivers.size();
  if (has_messages || !named_.empty()) {
    write_segment(g, out);
    on_disk_.push_back(std::move(g));
  }
  // The lists keep their memory for the next segment.
  next_.number = next_number_++;
  next_.waiting = 0;
  next_.messages.clear();
  next_.receivers.clear();
  next_.ids.clear();
  next_.contents.clear();
  return has_messages;
}

}  // namespace dunlin::store
