#include "broker/routing/queues/backlog.hpp"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>

#include "base/completion_guard.hpp"
#include "base/kept_bytes.hpp"
#include "broker/core/sweep_step.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin {
namespace {

using found_messages = std::vector<mqtt::message_ptr>;

using page_lists = store::page_request::lists;

std::vector<uint64_t> numbers_of(const std::vector<core::long_queue::stored>& all) {
  std::vector<uint64_t> numbers;
  numbers.reserve(all.size());
  for (const core::long_queue::stored& s : all) numbers.push_back(s.number);
  return numbers;
}

void drop_from_backlog(core::delivery&& d, core::tally& t, backlog::reason why) {
  t.drop(d, why);
  t.finished.push_back({std::move(d.msg), d.share});
}

}  // namespace

// The budget also bounds the time of a restart. It lets each session have a short queue in the log.
index_size index_size_of(const routing_context& n) {
  constexpr uint64_t entry_bytes = 72;  // in the store and in its queue
  constexpr uint64_t budget_min = 500'000, budget_per_session = 8;
  if (!n.queues) return index_size::small;  // a cluster moves whole queues through its memory
  const store::session_store::numbers& count = n.disk->count();
  const uint64_t entries = count.indexed.load(std::memory_order_relaxed);
  const uint64_t limit = n.guard.kept.max_bytes() / 4 / entry_bytes;
  const uint64_t budget = std::min(
      limit / 2, budget_min + budget_per_session * count.sessions.load(std::memory_order_relaxed));
  if (entries > limit) return index_size::at_limit;
  if (entries > budget) return index_size::over_budget;
  return entries > budget / 2 ? index_size::over_half_of_budget : index_size::small;
}

store::node_store::queues* session_backlogs(routing_context& n, const net::reactor& home) {
  return n.disk ? &n.disk->long_queues(home.index()) : nullptr;
}

// The store's thread may drop the callback last, so that must not own the backlog.
template <class Argument, class F>
std::function<void(Argument)> backlog::later(F f) {
  return [f, home = home_, weak = weak_from_this()](Argument argument) {
    home->post([f, weak, a = std::move(argument)]() mutable {
      if (const auto alive = weak.lock())
        alive->owner_([&](core::tally& t) { return f(std::move(a), t); });
    });
  };
}

// A purge filters the pages one by one, and then the other messages. Until it has ended, a filter
// keeps the messages from the receiver, and tells how many of the first ones it is about.
struct backlog::purge_scan {
  std::shared_ptr<message_filter> wants;
  uint64_t page = 0;  // the last one that was filtered
  std::vector<std::vector<uint64_t>> unread = {};
  absl::flat_hash_set<uint64_t> unwanted = {};
};

core::amount backlog::expired() const { return waiting_.expired(home_->now_ms(), clock_ms()); }

void backlog::peek(size_t most, const peeked& done) const {
  constexpr uint64_t read_bytes_max = 16 << 20;
  std::vector<uint64_t> numbers;
  auto first = waiting_.peek(most, read_bytes_max, numbers);
  if (numbers.empty()) return done(first);
  const auto read_all = [&disk = *node_.disk, done](std::vector<core::delivery> all,
                                                    std::vector<uint64_t> unread) {
    disk.read(std::move(unread), [all = std::move(all), done](const found_messages& found) mutable {
      for (size_t i = 0; i < found.size(); ++i) all[i].msg = found[i];
      done(all);
    });
  };
  if (!core::is_page(numbers.back())) return read_all(std::move(first), std::move(numbers));
  const uint64_t page = numbers.back();
  numbers.pop_back();
  const auto add_page = [=, home = home_](const page_lists& lists) mutable {
    const auto& entries = lists.front();
    const size_t dropped = entries.size() - std::min(entries.size(), core::messages_of(page));
    for (size_t i = dropped; i < entries.size() && first.size() < most; ++i) {
      first.push_back({.qos = static_cast<uint8_t>(entries[i].qos)});
      numbers.push_back(entries[i].number);
    }
    home->post([read_all, first, numbers] { read_all(first, numbers); });
  };
  send({.opens = {core::page_of(page)}, .only_looks = true, .done = add_page});
}

void backlog::note_gone(const core::long_queue::range& gone) {
  const auto shorten = [&](size_t& first) {
    if (gone.first < first) first -= std::min(gone.messages, first - gone.first);
  };
  shorten(maybe_sent_);
  for (filter& f : filters_) shorten(f.left);
  std::erase_if(filters_, [](const filter& f) { return f.left == 0; });
}

void backlog::note_erased(const std::vector<core::long_queue::range>& rising) {
  for (size_t i = rising.size(); i-- > 0;) note_gone(rising[i]);
}

void backlog::send(store::page_request r, const names& unread) const {
  store::request whole{.queue = queue_,
                       .pages = std::make_shared<store::page_request>(std::move(r))};
  for (const core::long_queue::name& n : unread)
    whole.changes.push_back(store::remove_unread(queue_, n.number, n.share));
  node_.disk->write(std::move(whole));
}

// -- messages come ------------------------------------------------------------

void backlog::add_copies(std::vector<core::delivery> all, core::tally& t) {
  store::request r{.queue = queue_, .finished = std::exchange(t.finished, {})};
  for (core::delivery& d : all) {
    d.msg = d.msg->under(d.msg->topic());  // no message object may be in two requests
    d.stored = true;
    r.add.push_back({queue_, d, true});
    waiting_.add(std::move(d));
  }
  node_.disk->write(std::move(r));
}

// New pages may only follow the former ones.
void backlog::restore(std::span<core::long_queue::stored> all) {
  constexpr size_t paged_at_once = 16 * size_t{core::page_messages_max};
  size_t pages_end = all.size();
  while (pages_end > 0 && core::is_in_log(all[pages_end - 1].number)) --pages_end;
  for (size_t i = 1; i <= all.size(); ++i) {
    if (may_be_sparse(all[i - 1])) to_sweep_.insert(core::page_of(all[i - 1].number));
    waiting_.add(std::move(all[i - 1]));
    if (i > pages_end && (i % paged_at_once == 0 || i == all.size())) page_out(false);
  }
}

// The store has got the messages before, so they have their numbers when it answers.
void backlog::let_go(size_t least, bool is_read, const message_list& in_front) {
  const bool lists_front = in_front && waiting_.has_unknown_in_front();
  auto all = waiting_.to_let_go(least);
  if (all.empty()) return;
  const found_messages front = lists_front ? in_front() : found_messages();
  struct numbers {
    std::vector<uint64_t> all;
    uint64_t next = 0;
  };
  const auto tell = later<numbers>([this, is_read](const numbers& found, core::tally& t) {
    t.refused += waiting_.let_go(found.all, clock_ms(), found.next);
    page_out(is_read);
    return result{.can_let_go = !found.all.empty()};
  });
  node_.disk->write(
      {}, [all = std::move(all), front, lists_front, tell, &disk = *node_.disk](bool stored) {
        numbers found;
        for (const auto& m : all)
          if (stored) found.all.push_back(m->number());
        if (stored) found.next = lists_front ? 1 : disk.next_number();
        for (const auto& m : front)
          if (stored && core::is_in_log(m->number()))
            found.next = std::max(found.next, m->number() + 1);
        tell(std::move(found));
      });
}

// -- pages --------------------------------------------------------------------

void backlog::page_out(bool is_read) {
  constexpr size_t part_min = 32, read_soon = 2048;
  const index_size size = index_size_of(node_);
  if (size < index_size::over_budget && !(waiting_.has_had_pages() && node_.queues)) return;
  if (node_.disk->count().refuses) return;  // pages are copies, which need room
  const size_t least = size == index_size::at_limit      ? 1
                       : size == index_size::over_budget ? part_min
                                                         : core::page_messages_max;
  // Paging may change the order, so it must not cross a position that has a meaning.
  size_t kept = std::max(maybe_sent_, is_read && size < index_size::at_limit ? read_soon : 0);
  for (const filter& f : filters_) kept = std::max(kept, f.left);
  auto parts =
      waiting_.page_out(kept, least, [this] { return node_.disk->new_queue() | page_bits_; });
  for (const core::long_queue::page_part& part : parts) watch_page(part.page, part.entries);
  if (!parts.empty()) send({.appends = std::move(parts)});
}

// A visit costs a read and a write. So it waits until a quarter of the entries' bytes has expired,
// but lets no message wait for long.
void backlog::watch_page(uint64_t page, std::span<const core::long_queue::stored> entries) {
  constexpr uint64_t delay_max_ms = 600'000;
  std::vector<std::pair<uint64_t, uint64_t>> expiries;  // with the bytes
  uint64_t bytes = 0;
  for (const core::long_queue::stored& s : entries) {
    bytes += s.bytes;
    if (s.expires_s != 0) expiries.emplace_back(s.expires_ms(clock_ms()), uint64_t{s.bytes});
  }
  if (expiries.empty()) return;
  std::ranges::sort(expiries);
  auto last = expiries.begin();
  for (uint64_t sum = last->second; sum < bytes / 4 && last + 1 != expiries.end();)
    sum += (++last)->second;
  const uint64_t due_ms = std::min(last->first, expiries.front().first + delay_max_ms);
  uint64_t& known_ms = sweep_ms_.try_emplace(page, due_ms).first->second;
  known_ms = std::min(known_ms, due_ms);
}

void backlog::forget_page(uint64_t page) {
  sweep_ms_.erase(page);
  to_sweep_.erase(page);
}

void backlog::sweep_page() {
  if (to_sweep_.empty() || node_.disk->count().refuses) return;
  const uint64_t page = waiting_.page_to_filter(*to_sweep_.begin() - 1, SIZE_MAX);
  to_sweep_.erase(to_sweep_.begin(), page ? to_sweep_.lower_bound(page) : to_sweep_.end());
  if (page == 0) return;
  const auto take = [this, page](page_lists lists, core::tally& t) {
    constexpr uint64_t soon_ms = 10'000;
    std::vector<core::long_queue::stored>& entries = lists.front();
    const uint64_t now_ms = home_->now_ms();
    const auto expires_by = [this](uint64_t ms) {
      return
          [this, ms](const core::long_queue::stored& s) { return s.expires_ms(clock_ms()) <= ms; };
    };
    const bool goes_whole = std::ranges::all_of(entries, expires_by(now_ms + soon_ms));
    const auto changes = waiting_.take_filtered(
        entries, [&](size_t i) { return goes_whole || !expires_by(now_ms)(entries[i]); });
    forget_page(page);
    std::erase_if(entries, expires_by(now_ms));
    if (changes.was_found && !goes_whole) watch_page(page, entries);
    return take_changes(changes, t, page, &core::tally::expired);
  };
  send({.opens = {page}, .done = later<page_lists>(take)});
}

// One request at a time. Reading comes first, then a purge, then the drops from the first page, of
// which the store does not know yet, and then the expired messages.
void backlog::ask_for_pages() {
  if (waiting_.awaits_pages()) return;
  if (auto pages = waiting_.to_open(std::exchange(to_open_, 0)); !pages.empty()) {
    for (const uint64_t page : pages) forget_page(page);
    const auto take = [this](page_lists lists, core::tally& t) {
      return take_changes(waiting_.take_opened(std::move(lists)), t, 0);
    };
    return send({.opens = std::move(pages), .done = later<page_lists>(take)});
  }
  while (!page_purges_.empty()) {
    const std::shared_ptr<purge_scan> scan = page_purges_.front();
    scan->page = waiting_.page_to_filter(scan->page, left_to(*scan));
    if (scan->page != 0) return purge_page(scan->page);
    page_purges_.erase(page_purges_.begin());
    constexpr size_t read_at_once = 500;
    scan->unread = waiting_.reads(read_at_once, left_to(*scan));
    continue_purge(scan);
  }
  if (!waiting_.has_dropped_from_page()) return sweep_page();
  const uint64_t first = waiting_.page_to_filter(0, 1);
  const auto shorten = [this, first](const page_lists& lists, core::tally& t) {
    return take_changes(waiting_.take_filtered(lists[0], [](size_t) { return true; }), t, first);
  };
  send({.opens = {first}, .done = later<page_lists>(shorten)});
}

backlog::result backlog::take_changes(const core::long_queue::page_changes& c, core::tally& t,
                                      uint64_t closes, reason why) {
  for (const core::long_queue::range& gone : c.places) note_gone(gone);
  t.session_ended += c.lost;
  t.*why += c.erased.size();
  names unread = c.dropped_before;
  for (const core::long_queue::name& n : c.erased) {
    // A group's queue counts its expired messages from the tally.
    if (n.share && why != &core::tally::expired) node_.share_drops.add(n.share, 1);
    unread.push_back(n);
  }
  // A page that has left this backlog may be open for another one.
  if (c.was_found && (closes || !unread.empty())) send({.closes = closes}, unread);
  ask_for_pages();
  return {.unreadable = c.lost, .can_read = true};
}

// -- messages go --------------------------------------------------------------

backlog::result backlog::read(size_t most, core::tally& t) {
  const auto take = [this](found_messages found, core::tally& ended) {
    names lost;
    result r = pass_on(waiting_.take_read(std::move(found), lost), ended);
    note_gone({0, lost.size()});
    drop_unread(lost, ended, &core::tally::session_ended);
    r.unreadable = lost.size();
    r.can_read = true;
    return r;
  };
  if (auto numbers = waiting_.to_read(most); !numbers.empty()) {
    // A whole fleet may ask before the first answer. So the messages, and their copies in the
    // output, count as memory from now on.
    constexpr uint64_t read_bytes = 1 << 20;
    const uint64_t average = waiting_.bytes() / waiting_.size();
    const size_t bytes = 2 * std::min(numbers.size() * average, read_bytes + average);
    kept_bytes::add(bytes);
    node_.guard.kept.note_input(bytes);
    const completion_guard reserved([bytes] { kept_bytes::remove(bytes); });
    const auto take_reserved = [take, reserved](found_messages found, core::tally& ended) {
      return take(std::move(found), ended);
    };
    node_.disk->read(std::move(numbers), later<found_messages>(take_reserved));
  }
  if (waiting_.has_had_pages()) {
    // Several reads ahead, because a page's entries come with the store's next write.
    constexpr size_t reads_ahead = 8, read_max = 2048;
    const bool has_room = index_size_of(node_) < index_size::over_budget;
    to_open_ = std::min(most, read_max) * (has_room ? reads_ahead : 1);
    ask_for_pages();
  }
  return pass_on(waiting_.take_recent(most), t);
}

void backlog::wake_owner() {
  const auto alive = shared_from_this();
  owner_([](core::tally&) { return result{.can_read = true}; });
}

backlog::result backlog::pass_on(std::vector<core::delivery> all, core::tally& t) {
  result r;
  r.messages.reserve(all.size());
  const uint64_t now_ms = home_->now_ms();
  for (size_t i = 0; i < all.size(); ++i) {
    core::delivery& d = all[i];
    const auto allows = [&](const filter& f) { return i >= f.left || (*f.wants)(*d.msg); };
    const bool is_wanted = std::ranges::all_of(filters_, allows);
    if (d.msg->expired(now_ms)) {
      drop_from_backlog(std::move(d), t, &core::tally::expired);
    } else if (!is_wanted) {
      drop_from_backlog(std::move(d), t, &core::tally::refused);
    } else {
      if (i < maybe_sent_) ++r.maybe_sent;
      r.messages.push_back(std::move(d));
    }
  }
  note_gone({0, all.size()});
  return r;
}

void backlog::move_share(uint32_t share, backlog& to) {
  note_erased(waiting_.move_share(share, to.waiting_));
  const auto hand_over = [&](core::long_queue::name n) {
    if (!core::is_page(n.number)) return;
    const uint64_t page = core::page_of(n.number);
    if (auto due = sweep_ms_.extract(page)) to.sweep_ms_.insert(std::move(due));
    if (to_sweep_.erase(page) > 0) to.to_sweep_.insert(page);
  };
  to.waiting_.for_each(hand_over, [](const core::delivery&) {});
}

// -- messages that nobody gets ------------------------------------------------

void backlog::drop_unread(const names& all, core::tally& t, reason why) {
  for (const core::long_queue::name& n : all) t.*why += core::messages_of(n.number);
  dropped_.insert(dropped_.end(), all.begin(), all.end());
}

void backlog::drop_oldest(core::tally& t, reason why, size_t most) {
  const size_t before = waiting_.size();
  if (const core::long_queue::name oldest = waiting_.drop_oldest(most); oldest.number != 0) {
    t.*why += before - waiting_.size();
    dropped_.push_back(oldest);
  } else {
    core::delivery d = std::move(waiting_.take_recent(1).front());
    if (d.msg->expired(home_->now_ms())) why = &core::tally::expired;
    drop_from_backlog(std::move(d), t, why);
  }
  note_gone({0, before - waiting_.size()});
}

void backlog::drop_expired(core::tally& t) {
  const size_t before = waiting_.size();
  drop_unread(waiting_.drop_expired(static_cast<int64_t>(home_->now_ms()) + clock_ms()), t,
              &core::tally::expired);
  note_gone({0, before - waiting_.size()});
}

void backlog::sweep(core::sweep_step& step, core::tally& t) {
  auto gone = waiting_.sweep(step, clock_ms());
  for (const core::long_queue::range& place : gone.places) note_gone(place);
  for (core::delivery& d : gone.recent) drop_from_backlog(std::move(d), t, &core::tally::expired);
  drop_unread(gone.names, t, &core::tally::expired);
  absl::erase_if(sweep_ms_, [&](const auto& due) {
    if (due.second <= step.now_ms)
      to_sweep_.insert(due.first);
    else
      step.next_ms = std::min(step.next_ms, due.second);
    return due.second <= step.now_ms;
  });
  for (const core::long_queue::name& n : gone.names)
    if (core::is_page(n.number)) forget_page(core::page_of(n.number));
  if (to_sweep_.empty()) return;
  step.kept += core::page_messages_max;
  step.postpone();  // the answers bring the next times
  ask_for_pages();
}

void backlog::keep_only(message_filter f) {
  filters_.push_back({waiting_.size(), std::make_shared<message_filter>(std::move(f))});
}

void backlog::purge(message_filter f, core::tally& t) {
  note_erased(waiting_.erase_recent_if([&](const core::delivery& d) {
    if (f(*d.msg)) return false;
    drop_from_backlog(core::delivery(d), t, &core::tally::refused);
    return true;
  }));
  keep_only(std::move(f));
  ++purges_;
  page_purges_.push_back(std::make_shared<purge_scan>(purge_scan{filters_.back().wants}));
  ask_for_pages();
}

size_t backlog::left_to(const purge_scan& scan) const {
  const auto f = std::ranges::find(filters_, scan.wants, &filter::wants);
  return f == filters_.end() ? 0 : f->left;
}

void backlog::purge_page(uint64_t page) {
  const auto read_messages = [this, page](page_lists lists, core::tally&) {
    const auto check = [this, page, entries = lists.front()](const found_messages& found,
                                                             core::tally& t) {
      const message_filter& wants = *page_purges_.front()->wants;
      const auto stays = [&](size_t i) { return !found[i] || wants(*found[i]); };
      return take_changes(waiting_.take_filtered(entries, stays), t, page);
    };
    node_.disk->read(numbers_of(lists.front()), later<found_messages>(check));
    return result{};
  };
  send({.opens = {page}, .done = later<page_lists>(read_messages)});
}

void backlog::continue_purge(const std::shared_ptr<purge_scan>& scan) {
  const auto is_own = [scan](const filter& f) { return f.wants == scan->wants; };
  if (scan->unread.empty()) {
    std::erase_if(filters_, is_own);
    --purges_;
    return;
  }
  const auto check = [this, scan](const found_messages& found, core::tally& t) {
    for (size_t i = 0; i < found.size(); ++i)
      if (found[i] && !(*scan->wants)(*found[i])) scan->unwanted.insert(scan->unread.back()[i]);
    scan->unread.pop_back();
    if (scan->unread.empty()) {
      names gone;
      note_erased(waiting_.erase_stored_if([&](core::long_queue::name n) {
        if (scan->unwanted.contains(n.number)) gone.push_back(n);
        return scan->unwanted.contains(n.number);
      }));
      drop_unread(gone, t, &core::tally::refused);
    }
    continue_purge(scan);
    return result{};
  };
  node_.disk->read(scan->unread.back(), later<found_messages>(check));
}

backlog::names backlog::write() {
  if (dropped_.empty()) return {};
  store::request r;
  for (const core::long_queue::name& n : dropped_) {
    if (core::messages_of(n.number) == 0) continue;
    if (core::is_page(n.number)) forget_page(core::page_of(n.number));
    r.changes.push_back(store::remove_unread(queue_, n.number, n.share));
  }
  if (!r.changes.empty()) node_.disk->write(std::move(r));
  if (waiting_.has_dropped_from_page()) ask_for_pages();
  return std::exchange(dropped_, {});
}

void backlog::discard(core::tally& t) {
  store::request r{.queue = queue_, .pages = std::make_shared<store::page_request>()};
  waiting_.for_each(
      [&](core::long_queue::name n) {
        t.session_ended += core::messages_of(n.number);
        r.pages->discards.push_back(n);
      },
      [&](const core::delivery& d) {
        t.drop(d, &core::tally::session_ended);
        r.finished.push_back({d.msg, d.share});
      });
  node_.disk->write(std::move(r));
}

}  // namespace dunlin
