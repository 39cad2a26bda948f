#include "broker/modes/disk/store/pages.hpp"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <memory>
#include <tuple>

#include "base/bytes.hpp"
#include "broker/modes/disk/store/pieces.hpp"

namespace dunlin::store {

// A function that reads changes nothing before its last read, and nothing if one has failed.
std::string pages::record(const std::string& key) const {
  const auto changed = records_.find(key);
  return changed == records_.end() ? disk_.record(key) : changed->second;
}

std::optional<page_head> pages::head_of(uint64_t page) const {
  return page_head::decode(record(page_head_key(page)));
}

// -- when the node starts -----------------------------------------------------

bool pages::load(std::string_view key, std::string_view value) {
  const auto h = page_head::decode(value);
  if (!h || key.size() != page_heads_prefix.size() + 8) return false;
  ++count_;
  waiting_ += h->waiting;
  if (h->waiting == 0) {
    to_delete_.push_back(key_number(key));
    return true;
  }
  stored s{.number = core::page_name(key_number(key), h->waiting),
           .expires_s = h->expires_s,
           .bytes = h->bytes,
           .qos = h->qos,
           .retain = !h->expires_at_once || (!h->is_open && !h->finished.empty())};
  s.set_share(h->share);
  loaded_.push_back({h->queue, h->order, std::move(s), h->is_open});
  return true;
}

// The messages of several shards reach a queue in another order than the store. So a page may have
// a lower number than the page before it, which must still come first.
std::vector<pages::listed> pages::start(const segments::lives& l) {
  std::vector<listed> all = std::exchange(loaded_, {});
  absl::flat_hash_set<uint64_t> finished;
  for (std::string list; !(list = record(finished_pages_key(finished_lists_))).empty();
       ++finished_lists_)
    for (byte_reader in{list}; !in.rest().empty() && in.whole();)
      finished.insert(in.number<uint64_t>());
  if (count_ == 0) return all;
  const std::string total = record(std::string(page_total_key));
  piece_bytes_ = byte_reader{total}.number<uint64_t>();
  std::erase_if(all, [&](const listed& p) {
    const uint64_t page = core::page_of(p.what.number);
    const bool goes = !l(p.queue) || finished.contains(page);
    if (goes) to_delete_.push_back(page);
    return goes;
  });
  absl::flat_hash_map<std::tuple<uint64_t, uint32_t, bool>, uint64_t> lowest;
  for (auto p = all.rbegin(); p != all.rend(); ++p) {
    const bool is_aside = (p->what.number & core::aside_page_bit) != 0;
    uint64_t& order =
        lowest.try_emplace({p->queue, p->what.share(), is_aside}, p->order).first->second;
    p->order = order = std::min(order, p->order);
  }
  const auto place = [](const listed& p) { return std::pair(p.queue, p.order); };
  if (!std::ranges::is_sorted(all, {}, place)) std::ranges::stable_sort(all, {}, place);
  return all;
}

// -- open pages ---------------------------------------------------------------

const pages::open_entry* pages::open_page::find(uint64_t number) const {
  const auto e = std::ranges::lower_bound(entries, number, {}, &open_entry::number);
  return e != entries.end() && e->number == number ? &*e : nullptr;
}

std::vector<pages::stored> pages::list(uint64_t page, const page_head& h,
                                       std::vector<uint32_t>& places) const {
  std::vector<stored> all;
  all.reserve(h.waiting);
  uint32_t first = 0;
  for (size_t i = 0; i < h.parts.size(); first += h.parts[i++]) {
    page_entries part = page_entries::decode(record(page_part_key(page, i)));
    for (uint32_t at = 0; at < part.entries.size(); ++at) {
      if (h.is_finished(first + at)) continue;
      all.emplace_back(std::move(part.entries[at])).set_share(h.share);
      places.push_back(first + at);
    }
  }
  return all;
}

std::vector<pages::stored> pages::entries(uint64_t page) const {
  std::vector<uint32_t> places;
  const auto h = head_of(page);
  return h ? list(page, *h, places) : std::vector<stored>();
}

std::vector<pages::stored> pages::open(uint64_t page) {
  auto h = head_of(page);
  if (!h) return {};
  std::vector<uint32_t> places;
  std::vector<stored> all = list(page, *h, places);
  if (disk_.has_failed()) return {};
  const open_key key{h->queue, page};
  forget_open(key);
  open_page& p = open_[key];
  p.head = std::move(*h);
  p.head.is_open = true;
  p.head.expires_at_once =
      std::ranges::all_of(all, [&](const stored& s) { return s.expires_s == p.head.expires_s; });
  waiting_ -= std::exchange(p.head.waiting, static_cast<uint32_t>(all.size()));
  waiting_ += all.size();
  in_memory_ += all.size();
  p.entries.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i)
    p.entries.push_back({all[i].number, all[i].bytes, places[i]});
  std::ranges::sort(p.entries, {}, &open_entry::number);
  note_change(key, p);
  return all;
}

void pages::note_change(const open_key& key, open_page& p) {
  if (!std::exchange(p.has_changed, true)) changed_pages_.push_back(key);
}

void pages::forget_open(const open_key& key) {
  if (const auto p = open_.extract(key)) in_memory_ -= p.mapped().entries.size();
}

void pages::finish(uint64_t queue, uint64_t number, uint32_t share) {
  if (core::is_page(number)) {
    finished_pages_.push_back(core::page_of(number));
    return to_delete_.push_back(core::page_of(number));
  }
  for (auto i = open_.lower_bound({queue, 0}); i != open_.end() && i->first.first == queue; ++i) {
    page_head& h = i->second.head;
    const open_entry* e = h.share == share ? i->second.find(number) : nullptr;
    if (!e || h.is_finished(e->place)) continue;
    h.finish(e->place);
    h.bytes -= std::min(h.bytes, e->bytes);
    --waiting_;
    return note_change(i->first, i->second);
  }
}

void pages::end_queue(uint64_t queue) {
  for (auto i = open_.lower_bound({queue, 0}); i != open_.end() && i->first.first == queue; ++i)
    to_delete_.push_back(i->first.second);
}

void pages::write_open_pages() {
  for (const open_key& key : std::exchange(changed_pages_, {})) {
    const auto p = open_.find(key);
    if (p == open_.end()) continue;
    const page_head& h = p->second.head;
    p->second.has_changed = false;
    records_[page_head_key(key.second)] = h.encode();
    if (h.waiting == 0)
      to_delete_.push_front(key.second);
    else if (!h.is_open && !h.finished.empty())
      to_rewrite_.insert(key.second);
    if (h.waiting == 0 || !h.is_open) forget_open(key);
  }
}

// In steps, because all that is published meanwhile waits.
void pages::open_some(answers& to_call) {
  constexpr size_t pages_max = 64;
  size_t opened = 0;
  const auto is_unwritten = [this](uint64_t page) { return unwritten_.contains(page); };
  std::erase_if(to_open_, [&](const opening& o) {
    if (opened >= pages_max || disk_.has_failed() || std::ranges::any_of(o.pages, is_unwritten))
      return false;
    opened += o.pages.size();
    const auto lists = std::make_shared<page_request::lists>();
    for (const uint64_t page : o.pages) lists->push_back(o.only_looks ? entries(page) : open(page));
    if (disk_.has_failed()) return false;
    to_call.emplace_back([done = o.done, lists] { done(std::move(*lists)); });
    return true;
  });
}

uint64_t pages::order_of(uint64_t number) const {
  if (core::is_page(number)) {
    const auto h = head_of(core::page_of(number));
    return h ? h->order : 0;
  }
  for (const auto& [key, p] : open_)
    if (p.find(number)) return p.head.order;
  return 0;
}

// -- entries come -------------------------------------------------------------

void pages::take(uint64_t queue, page_request&& r) {
  for (core::long_queue::page_part& part : r.appends) {
    ++unwritten_[part.page];
    to_append_.emplace_back(queue, std::move(part));
  }
  if (const auto p = r.closes ? open_.find({queue, r.closes}) : open_.end(); p != open_.end()) {
    p->second.head.is_open = false;
    note_change(p->first, p->second);
  }
  if (r.done) to_open_.push_back({std::move(r.opens), r.only_looks, std::move(r.done)});
}

// Finds or makes a copy of each message. `used` gets their pieces. False: a read has failed.
bool pages::copy_messages(const std::vector<stored>& all, segments& log, std::vector<copy>& copies,
                          used_pieces& used, std::vector<change>& out) {
  std::vector<std::tuple<uint32_t, uint64_t, size_t>> missing;  // receivers, number, place
  for (size_t i = 0; i < all.size(); ++i) {
    if (const auto known = copies_.find(all[i].number); known != copies_.end()) {
      const uint64_t piece = known->second.piece;
      if (!used.contains(piece)) used[piece] = piece_users::decode(record(piece_users_key(piece)));
      if (used[piece].parts > 0) copies[i] = known->second;
    }
    if (copies[i].number == 0) missing.emplace_back(log.receivers(all[i].number), all[i].number, i);
  }
  std::erase_if(used, [](const auto& piece) { return piece.second.parts == 0; });
  // Messages for the same queues should share a piece, or one queue would keep those of others.
  std::ranges::sort(missing);
  std::vector<uint64_t> numbers;
  numbers.reserve(missing.size());
  for (const auto& m : missing) numbers.push_back(std::get<1>(m));
  const auto found = numbers.empty() ? std::vector<mqtt::message_ptr>() : disk_.messages(numbers);
  if (disk_.has_failed()) return false;

  piece_writer pieces(clock_ms_, out);
  uint64_t piece = 0;
  bool was_shared = false;
  for (size_t i = 0; i < missing.size(); ++i) {
    const auto [receivers, number, place] = missing[i];
    copy& made = copies[place] = {core::paged_number(log.take_number())};
    if (!found[i]) continue;  // the queue learns of the loss when it reads the message
    const bool is_shared = receivers > 1;
    if (std::exchange(was_shared, is_shared) != is_shared) pieces.end();
    if (pieces.add(made.number, *found[i])) piece = made.number;
    made.piece = piece;
    used[piece].bytes += all[place].bytes;
    piece_bytes_ += all[place].bytes;
    if (is_shared) copies_[number] = made;
  }
  pieces.end();
  return true;
}

bool pages::append(uint64_t queue, const core::long_queue::page_part& part, segments& log,
                   std::vector<change>& out) {
  const std::optional<page_head> before = head_of(part.page);
  std::vector<copy> copies(part.entries.size());
  used_pieces used;
  if (!copy_messages(part.entries, log, copies, used, out)) return false;

  forget_open({queue, part.page});  // its queue has not taken the entries
  page_head h = before ? *before : page_head{.queue = queue, .share = part.share};
  if (!before) ++count_;
  page_entries written{.entries = part.entries};
  for (size_t i = 0; i < copies.size(); ++i) {
    stored& s = written.entries[i];
    log.finish(queue, s.number, part.share);
    h.order = std::min(h.order, s.number);
    h.expires_at_once = h.waiting == 0 || (h.expires_at_once && s.expires_s == h.expires_s);
    h.expires_s = h.waiting++ == 0 ? s.expires_s : core::later_expiry_s(h.expires_s, s.expires_s);
    h.bytes += s.bytes;
    h.qos = std::max(h.qos, static_cast<uint8_t>(s.qos));
    s.number = copies[i].number;
  }
  add_part(part.page, h, std::move(written), used);
  waiting_ += copies.size();
  return true;
}

void pages::add_part(uint64_t page, page_head& h, page_entries part, used_pieces& used) {
  for (auto& [piece, users] : used) {
    ++users.parts;
    records_[piece_users_key(piece)] = users.encode();
    part.pieces.push_back(piece);
  }
  records_[page_part_key(page, h.parts.size())] = part.encode();
  h.parts.push_back(static_cast<uint16_t>(part.entries.size()));
  h.is_open = false;
  records_[page_head_key(page)] = h.encode();
}

// Returns how many parts the openings await. Those of a queue keep their order, on which a restart
// relies.
size_t pages::put_awaited_first() {
  absl::flat_hash_set<uint64_t> awaited, queues;
  for (const opening& o : to_open_)
    for (const uint64_t page : o.pages)
      if (unwritten_.contains(page)) awaited.insert(page);
  if (awaited.empty()) return 0;
  decltype(to_append_) first, others;
  for (; !to_append_.empty(); to_append_.pop_back()) {
    const auto& [queue, part] = to_append_.back();
    if (awaited.contains(part.page)) queues.insert(queue);
    (queues.contains(queue) ? first : others).push_front(std::move(to_append_.back()));
  }
  to_append_ = std::move(others);
  to_append_.insert(to_append_.begin(), std::make_move_iterator(first.begin()),
                    std::make_move_iterator(first.end()));
  return first.size();
}

// What is on its way to a finished page needs no copy, and ends in the log.
void pages::cancel_appends(segments& log) {
  bool has_any = false;
  for (const uint64_t page : finished_pages_) has_any |= unwritten_.erase(page) > 0;
  if (!has_any) return;
  std::erase_if(to_append_, [&](const auto& append) {
    const auto& [queue, part] = append;
    if (unwritten_.contains(part.page)) return false;
    for (const stored& s : part.entries) log.finish(queue, s.number, part.share);
    return true;
  });
}

// It moves more than has come since the last write. So publishers cannot outrun it: they wait for
// longer writes.
void pages::append_some(segments& log, std::vector<change>& out) {
  constexpr uint64_t entries_min = 8192, copied_bytes_max = 32 << 20;
  const uint64_t entries_max = entries_min + 2 * (log.taken() - log_taken_);
  const uint64_t bytes_end = piece_bytes_ + copied_bytes_max;
  size_t awaited = room_bytes_ < copied_bytes_max ? put_awaited_first() : 0;
  for (uint64_t n = 0; !to_append_.empty() && n < entries_max && piece_bytes_ < bytes_end;) {
    const auto& [queue, part] = to_append_.front();
    if (room_bytes_ == 0 && awaited == 0) break;
    const uint64_t bytes_before = bytes();
    if (!append(queue, part, log, out)) return;
    room_bytes_ -= std::min(room_bytes_, bytes() - bytes_before);
    if (awaited > 0) --awaited;
    n += part.entries.size();
    if (--unwritten_[part.page] == 0) unwritten_.erase(part.page);
    to_append_.pop_front();
  }
  if (copies_.size() <= 2 * copies_kept_ + entries_min) return;
  absl::erase_if(copies_, [&](const auto& c) { return log.receivers(c.first) == 0; });
  copies_kept_ = copies_.size();
}

// -- pages go -----------------------------------------------------------------

// The page's pieces, with their other users. A piece whose record a repair has lost stays, since
// other pages may use it.
pages::used_pieces pages::pieces_without(uint64_t page, const page_head& h) const {
  used_pieces used;
  for (size_t i = 0; i < h.parts.size(); ++i)
    for (const uint64_t piece : page_entries::decode(record(page_part_key(page, i))).pieces) {
      if (!used.contains(piece)) {
        const piece_users users = piece_users::decode(record(piece_users_key(piece)));
        if (users.parts == 0) continue;
        used[piece] = users;
      }
      if (used[piece].parts > 0) --used[piece].parts;
    }
  return used;
}

void pages::remove_parts(uint64_t page, const page_head& h, const used_pieces& left,
                         std::vector<change>& out) {
  for (const auto& [piece, users] : left) {
    records_[piece_users_key(piece)] = users.encode();
    if (users.parts > 0) continue;
    out.push_back(remove_piece(piece));
    piece_bytes_ -= std::min<uint64_t>(piece_bytes_, users.bytes);
  }
  for (size_t i = 0; i < h.parts.size(); ++i) records_[page_part_key(page, i)].clear();
}

// Replaces the parts by one without the finished entries. Messages are copied out of a piece only
// if that saves space even when all its users do the same, so a room still shares its payloads.
void pages::rewrite(uint64_t page, segments& log, std::vector<change>& out) {
  auto h = head_of(page);
  if (!h || h->is_open) return;
  std::vector<uint32_t> places;
  page_entries part{.entries = list(page, {.share = h->share, .parts = h->parts}, places)};
  core::amount gone;
  size_t waiting = 0;
  for (size_t i = 0; i < places.size(); ++i) {
    if (h->is_finished(places[i]))
      gone += {1, part.entries[i].bytes};
    else
      std::swap(part.entries[waiting++], part.entries[i]);
  }
  part.entries.resize(waiting);
  if (waiting != h->waiting || !gone.exceeds(core::amount{waiting, h->bytes} / 8)) return;

  used_pieces left = pieces_without(page, *h), used;
  std::map<uint64_t, std::vector<stored*>> by_piece;
  for (stored& s : part.entries)
    if (const auto next = left.upper_bound(s.number); next != left.begin())
      by_piece[std::prev(next)->first].push_back(&s);
  std::vector<stored*> moved;
  std::vector<stored> originals;
  used_pieces kept;
  for (const auto& [piece, entries] : by_piece) {
    uint64_t needed = 0;
    for (const stored* s : entries) needed += s->bytes;
    if (needed * (left[piece].parts + 1) > uint64_t{left[piece].bytes} / 4 * 3)
      kept.insert(left.extract(piece));
    else
      moved.insert(moved.end(), entries.begin(), entries.end());
  }
  originals.reserve(moved.size());
  for (const stored* s : moved) originals.push_back(*s);
  std::vector<copy> copies(moved.size());
  const uint64_t bytes_before = piece_bytes_;
  if (!copy_messages(originals, log, copies, used, out)) return;

  room_bytes_ -= std::min(room_bytes_, piece_bytes_ - bytes_before);
  for (size_t i = 0; i < moved.size(); ++i) moved[i]->number = copies[i].number;
  remove_parts(page, *h, left, out);
  h->parts.clear();
  h->finished.clear();
  used.merge(kept);
  add_part(page, *h, std::move(part), used);
}

// Before this write adds pieces, which could not be read yet.
void pages::rewrite_some(segments& log, std::vector<change>& out) {
  constexpr size_t pages_max = 4;
  for (size_t n = 0; n < pages_max && !to_rewrite_.empty() && room_bytes_ > 0; ++n) {
    rewrite(*to_rewrite_.begin(), log, out);
    if (disk_.has_failed()) return;
    to_rewrite_.erase(to_rewrite_.begin());
  }
}

void pages::remove(uint64_t page, std::vector<change>& out) {
  const auto h = head_of(page);
  if (!h) return;
  const used_pieces left = pieces_without(page, *h);
  if (disk_.has_failed()) return;

  remove_parts(page, *h, left, out);
  records_[page_head_key(page)].clear();
  forget_open({h->queue, page});
  waiting_ -= std::min<uint64_t>(waiting_, h->waiting);
  if (count_ == 1) waiting_ = piece_bytes_ = 0;
  if (count_ > 0) --count_;
}

// In steps, because all that is published meanwhile waits.
// A page whose queue still appends to it stays until that finishes it.
void pages::remove_some(std::vector<change>& out) {
  constexpr size_t records_max = 512;
  const size_t records_end = records_.size() + records_max;
  for (size_t n = std::min(to_delete_.size(), records_max); n > 0; --n) {
    if (!unwritten_.contains(to_delete_.front())) remove(to_delete_.front(), out);
    if (disk_.has_failed()) return;
    to_delete_.pop_front();
    if (records_.size() >= records_end) return;
  }
}

// The requests that have finished them are answered before the last step.
void pages::write_finished_pages() {
  if (to_delete_.empty()) {
    while (finished_lists_ > 0) records_[finished_pages_key(--finished_lists_)].clear();
  } else if (!finished_pages_.empty()) {
    std::string& list = records_[finished_pages_key(finished_lists_++)];
    for (const uint64_t page : finished_pages_) put_number(list, page);
  }
  finished_pages_.clear();
}

void pages::write(segments& log, std::vector<change>& out, answers& to_call) {
  is_stalled_ = false;
  if (has_work() || !changed_pages_.empty() || finished_lists_ > 0) {
    const uint64_t bytes_before = piece_bytes_;
    write_open_pages();
    rewrite_some(log, out);
    cancel_appends(log);
    append_some(log, out);
    open_some(to_call);
    write_open_pages();
    remove_some(out);
    write_finished_pages();
    is_stalled_ = disk_.has_failed();
    if (piece_bytes_ != bytes_before) {
      std::string& total = records_[std::string(page_total_key)];
      if (piece_bytes_ > 0) put_number(total, piece_bytes_);
    }
    for (auto& [key, value] : std::exchange(records_, {})) {
      const bool removes = value.empty();
      out.push_back({messages_family, key, std::move(value), removes});
    }
  }
  log_taken_ = log.taken();
}

}  // namespace dunlin::store
