#include "broker/modes/disk/store/ledger.hpp"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <optional>
#include <utility>

#include "broker/modes/disk/store/checkpoint.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/store/kept_records.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin::store {
namespace {

// Of all that is in the store. A program that knows only older forms must not open it.
constexpr uint32_t format = 2, format_with_pages = 3;
constexpr const char *format_key = "format", *numbers_key = "numbers";
constexpr uint64_t numbers_at_once = 1ull << 32;

template <class Number>
change put_meta(const char* key, Number value) {
  change c{family::meta, key};
  put_number(c.value, value);
  return c;
}

// Finds sessions in a list that is sorted by queue. Most queues follow each other without a gap, so
// this takes less time than a hash table, which would miss the cache for each message.
class places {
 public:
  explicit places(const std::vector<stored_session>& all)
      : none_(static_cast<uint32_t>(all.size())) {
    for (uint32_t i = 0; i < none_; ++i) {
      if (runs_.empty() || all[i].queue != all[i - 1].queue + 1)
        runs_.push_back({all[i].queue, i, 0});
      ++runs_.back().size;
    }
  }
  // The size of the list: no session has this queue.
  uint32_t operator()(uint64_t queue) const {
    auto r = std::ranges::upper_bound(runs_, queue, {}, &run::queue);
    if (r == runs_.begin()) return none_;
    --r;
    return queue - r->queue < r->size ? r->place + static_cast<uint32_t>(queue - r->queue) : none_;
  }

 private:
  struct run {
    uint64_t queue;
    uint32_t place, size;
  };
  std::vector<run> runs_;
  uint32_t none_;
};

// Decides which messages are read at the start, as start_options::reads_shared says.
class shared_to_read {
 public:
  shared_to_read(const std::vector<stored_session>& all, bool reads_all)
      : all_(all), reads_all_(reads_all) {}

  // Whether the page has to be opened for that.
  bool needs(uint32_t place, uint32_t share) {
    return share != 0 &&
           (reads_all_ || (left(place, share) > 0 && opened_.emplace(place, share).second));
  }
  bool operator()(uint32_t place, const core::long_queue::stored& s) {
    if (!s.is_shared || place == all_.size()) return false;
    if (reads_all_) return true;
    size_t& n = left(place, s.share());
    if (core::is_page(s.number)) n = 0;
    if (n == 0) return false;
    --n;
    return true;
  }

 private:
  size_t& left(uint32_t place, uint32_t share) {
    constexpr size_t of_left_group_max = 500;
    const auto [entry, is_new] = left_.try_emplace(std::pair(place, share), of_left_group_max);
    if (is_new)
      for (const auto& [text, subscription] : all_[place].subscriptions)
        if (const auto s = mqtt::parse_shared(text);
            s && core::share_of(s->group, s->filter) == share)
          entry->second = 0;
    return entry->second;
  }

  const std::vector<stored_session>& all_;
  const bool reads_all_;
  absl::flat_hash_map<std::pair<uint32_t, uint32_t>, size_t> left_;  // by place and share
  absl::flat_hash_set<std::pair<uint32_t, uint32_t>> opened_;
};

// What a session may have sent before the start. Only pages with such messages have to stay open.
class sent_messages {
 public:
  sent_messages(const stored_session& s, const exchange_table& exchanges, const start_options& o)
      : queue_(s.queue),
        numbers_(exchanges.sent_numbers(s.queue)),
        unnamed_(s.stopped_in_order ? 0 : o.inflight_max) {
    if (s.exchanges) {
      for (const checkpoint::item& i : s.exchanges->items) numbers_.push_back(i.number);
      if (s.exchanges->maybe_sent > 0) unnamed_ = s.exchanges->maybe_sent;
    }
    std::erase_if(numbers_, core::is_in_log);
    std::ranges::sort(numbers_);
    if (unnamed_ > 0) unnamed_ += numbers_.size();  // they follow the named ones
  }

  uint64_t queue() const { return queue_; }
  // For each page of the queue, in order.
  bool are_in(const pages::listed& p, const pages& all) {
    if (!p.is_open) return false;
    if (unnamed_ > 0) {
      unnamed_ -= std::min(unnamed_, core::messages_of(p.what.number));
      return true;
    }
    const auto is_named = [this](const core::long_queue::stored& s) {
      return std::ranges::binary_search(numbers_, s.number);
    };
    return !numbers_.empty() &&
           std::ranges::any_of(all.entries(core::page_of(p.what.number)), is_named);
  }

 private:
  uint64_t queue_;
  std::vector<uint64_t> numbers_;  // that a checkpoint or an exchange names
  uint64_t unnamed_;               // of the first messages that are left
};

// Calls f(queue, place, entry) for the entries of the log and of `paged`, in each queue's order.
template <class F>
void merge_entries(const segments& log, const std::vector<pages::listed>& paged,
                   const places& place_of, size_t sessions, const F& f) {
  std::vector<size_t> next(paged.empty() ? 0 : sessions + 1, paged.size());
  for (size_t i = paged.size(); i-- > 0;) next[place_of(paged[i].queue)] = i;
  const auto list_paged = [&](uint64_t queue, uint32_t place, uint64_t below) {
    for (size_t& i = next[place];
         i < paged.size() && paged[i].queue == queue && paged[i].order < below; ++i)
      f(queue, place, core::long_queue::stored(paged[i].what));
  };
  log.for_each([&](uint64_t queue, uint32_t share, core::long_queue::stored&& s) {
    const uint32_t place = place_of(queue);
    if (!paged.empty()) list_paged(queue, place, s.number + 1);
    s.set_share(share);
    f(queue, place, std::move(s));
  });
  for (uint32_t place = 0; place < next.size(); ++place)
    if (next[place] < paged.size() && place_of(paged[next[place]].queue) == place)
      list_paged(paged[next[place]].queue, place, UINT64_MAX);
}

}  // namespace

int64_t ledger::time_at_start(std::string_view alive, int64_t wall_ms) {
  byte_reader in{alive};
  const auto wall_then_ms = in.number<int64_t>();
  const auto own_then_ms = in.number<int64_t>();
  return in.whole() ? own_then_ms + std::max<int64_t>(wall_ms - wall_then_ms, 0) : wall_ms;
}

void ledger::note_time(int64_t wall_ms, int64_t broker_ms) {
  alive_.clear();
  put_number(alive_, wall_ms);
  put_number(alive_, clock_ms_ + broker_ms);
  note_arrival(wall_ms);  // for the messages of a minute that ends in a crash
  arrivals_.write(alive_);
}

bool ledger::load(const change& c) {
  if (c.in == family::sessions)
    return c.key.size() > 8 && read_session_part(c.key, c.value, session_of(queue_of(c.key)));
  if (c.in == family::segments)
    return c.key.size() == 8 && segments_.load(key_number(c.key), c.value);
  if (c.in == messages_family) return pages_.load(c.key, c.value);
  if (c.in == kept_family) return read_kept(c.key, c.value, clock_ms_, kept_);
  if (is_checkpoint(c)) checkpoint_.push_back(c);
  if (c.key.starts_with(connection_prefix)) kept_.connections.push_back(c);
  exchanges_.load(c);
  byte_reader in{c.value};
  if (c.key == format_key) {
    format_ = in.number<uint32_t>();
    return format_ == format || format_ == format_with_pages;
  }
  if (c.key == numbers_key) bound_ = in.number<uint64_t>();
  if (c.key == alive_key) {
    kept_.alive_ms = in.number<int64_t>();
    byte_reader rest = in;
    rest.number<int64_t>();  // the store's clock
    arrivals_.read(rest);
  }
  return in.whole();
}

std::vector<stored_session> ledger::start(const start_options& o) {
  segments_.number_from(bound_);
  next_queue_ = bound_;
  // The head of a session that had just begun may be missing.
  std::erase_if(loaded_, [](const stored_session& s) { return s.head.client_id.empty(); });
  live_.reserve(loaded_.size());
  for (const stored_session& s : loaded_) live_.insert(s.queue);
  apply_checkpoint();
  list_messages(o);
  take({.changes = exchanges_.start(loaded_, bound_, o)});
  needs_new_bound_ = o.was_repaired || o.was_restored;
  needs_sync_ = needs_new_bound_ || !changes_.empty();
  read_messages_in_flight();
  set_will_deadlines();
  return std::exchange(loaded_, {});
}

void ledger::list_messages(const start_options& o) {
  using stored = core::long_queue::stored;
  const places place_of(loaded_);
  shared_to_read wants(loaded_, o.reads_shared);
  std::vector<store::pages::listed> paged;
  std::optional<sent_messages> sent;
  for (store::pages::listed& p :
       pages_.start([this](uint64_t queue) { return live_.contains(queue); })) {
    const uint32_t place = place_of(p.queue);
    if (!sent || sent->queue() != p.queue) sent.emplace(loaded_[place], exchanges_, o);
    if (const bool has_sent = sent->are_in(p, pages_);
        !wants.needs(place, p.what.share()) && !has_sent) {
      paged.push_back(std::move(p));
      continue;
    }
    for (stored& s : pages_.open(core::page_of(p.what.number)))
      paged.push_back({p.queue, p.order, std::move(s)});
  }
  const auto for_each = [&](const auto& f) {
    merge_entries(segments_, paged, place_of, loaded_.size(), f);
  };
  // Of each session: first how many messages it has, then where the next one goes.
  std::vector<size_t> next(loaded_.size() + 1);
  std::vector<bool> is_read;
  for_each([&](uint64_t, uint32_t place, const stored& s) {
    is_read.push_back(wants(place, s));
    if (!is_read.back()) ++next[place];
  });
  kept_.waiting.resize(std::accumulate(next.begin(), next.end() - 1, size_t{0}));
  for (size_t i = 0, first = 0; i < loaded_.size(); first += loaded_[i++].waiting.size())
    loaded_[i].waiting = std::span(kept_.waiting).subspan(first, std::exchange(next[i], first));
  std::vector<std::pair<uint64_t, stored>> shared, of_nobody;
  size_t index = 0;
  for_each([&](uint64_t queue, uint32_t place, stored&& s) {
    if (place == loaded_.size())
      of_nobody.emplace_back(queue, std::move(s));
    else if (is_read[index])
      shared.emplace_back(queue, std::move(s));
    else
      kept_.waiting[next[place]++] = std::move(s);
    ++index;
  });
  for (const auto& [queue, s] : of_nobody) finish(queue, s.number, s.share());
  std::vector<uint64_t> numbers;
  numbers.reserve(shared.size());
  for (const auto& [queue, s] : shared) numbers.push_back(s.number);
  auto found = read_(numbers);
  for (size_t i = 0; i < shared.size(); ++i) {
    const auto& [queue, s] = shared[i];
    if (found[i])
      session_of(queue).messages.push_back(s.to_delivery(std::move(found[i])));
    else
      finish(queue, s.number, s.share());
  }
}

void ledger::apply_checkpoint() {
  if (checkpoint_.empty()) return;
  const places place_of(loaded_);
  for (const change& record : std::exchange(checkpoint_, {})) {
    changes_.insert_or_assign({record.in, record.key}, change{record.in, record.key, {}, true});
    read_checkpoint(record.value, bound_, clock_ms_, [&](uint64_t queue, checkpoint&& c) {
      const uint32_t place = place_of(queue);
      if (place == loaded_.size() || std::exchange(loaded_[place].stopped_in_order, true)) return;
      if (c.is_idle()) return;
      loaded_[place].exchanges = std::make_shared<checkpoint>(std::move(c));
    });
  }
}

void ledger::read_messages_in_flight() {
  std::vector<checkpoint::item*> stored;
  for (const stored_session& s : loaded_)
    if (s.exchanges)
      for (checkpoint::item& i : s.exchanges->items)
        if (i.number != 0) stored.push_back(&i);
  if (stored.empty()) return;
  // Sessions share a message in memory, as they did before the stop.
  std::vector<uint64_t> numbers;
  numbers.reserve(stored.size());
  for (const checkpoint::item* i : stored) numbers.push_back(i->number);
  std::ranges::sort(numbers);
  numbers.erase(std::unique(numbers.begin(), numbers.end()), numbers.end());
  const auto found = read_(numbers);
  for (checkpoint::item* i : stored)
    i->message.d.msg =
        found[static_cast<size_t>(std::ranges::lower_bound(numbers, i->number) - numbers.begin())];
}

// The record of a will is written at CONNECT. The head knows when that connection was lost.
void ledger::set_will_deadlines() {
  absl::flat_hash_map<std::string_view, int64_t> lost_ms;
  for (const stored_session& s : loaded_)
    if (s.head.will_waits) lost_ms[s.head.client_id] = s.head.offline_since_ms;
  for (kept_will& w : kept_.wills) {
    const auto lost = lost_ms.find(w.client_id);
    if (lost == lost_ms.end() || is_orphan(w)) continue;
    w.due_ms = lost->second + w.what.delay_s * int64_t{1000};
    w.was_lost = true;
  }
}

// They are sorted by their queues, as their keys are.
stored_session& ledger::session_of(uint64_t queue) {
  const bool at_end = !loaded_.empty() && loaded_.back().queue <= queue;
  const auto s = std::ranges::lower_bound(at_end ? loaded_.end() - 1 : loaded_.begin(),
                                          loaded_.end(), queue, {}, &stored_session::queue);
  if (s != loaded_.end() && s->queue == queue) return *s;
  stored_session made;
  made.queue = queue;
  return *loaded_.insert(s, std::move(made));
}

void ledger::note_repair() {
  exchanges_.distrust();
  needs_sync_ = needs_new_bound_ = true;
}

void ledger::finish(uint64_t queue, uint64_t number, uint32_t share) {
  if (core::is_in_log(number)) [[likely]]
    segments_.finish(queue, number, share);
  else
    pages_.finish(queue, number, share);
}

// In steps, because all that is published meanwhile waits.
void ledger::discard_some() {
  constexpr size_t at_once = 16'384;
  for (size_t left = at_once; !discards_.empty(); discards_.pop_front())
    for (auto& [queue, names] = discards_.front(); !names.empty(); names.pop_back()) {
      if (left-- == 0) return;
      finish(queue, names.back().number, names.back().share);
    }
}

void ledger::publish(session_store::numbers& to) const {
  to.taken = segments_.taken();
  to.written = segments_.written();
  to.waiting = segments_.waiting() + pages_.waiting();
  to.paged = pages_.waiting();
  to.indexed = segments_.waiting() + pages_.waiting_in_memory();
  to.unindexed = pages_.waiting() - std::min(pages_.waiting(), pages_.waiting_in_memory());
  to.sessions = live_.size();
  to.waiting_bytes = segments_.waiting_bytes() + pages_.bytes();
  to.disk_bytes = segments_.disk_bytes() + pages_.bytes();
}

void ledger::take(request&& r) {
  if (!r.add.empty()) segments_.add(std::move(r.add));
  for (const core::finished& f : r.finished) finish(r.queue, f.msg->number(), f.share);
  for (const exchange_step& s : r.steps)
    if (live_.contains(s.queue)) exchanges_.take(s);
  needs_sync_ |= r.sync == sync_need::always;
  for (change& c : r.changes) {
    if (c.in == family::segments) {  // remove_unread()
      finish(queue_of(c.key), key_number(c.key), byte_reader{c.value}.number<uint32_t>());
      continue;
    }
    if (c.in == family::sessions && is_head(c.key)) {
      if (c.removes) {
        live_.erase(queue_of(c.key));
        constexpr size_t ended_max = 7000;
        if (ended_.size() >= ended_max) ended_earlier_ = std::exchange(ended_, {});
        ended_.insert(queue_of(c.key));
        if (!pages_.empty()) ended_now_.push_back(queue_of(c.key));
        exchanges_.erase(queue_of(c.key));
      } else {
        live_.insert(queue_of(c.key));
      }
    }
    needs_sync_ |= r.sync != sync_need::not_for_changes;
    std::pair key(c.in, c.key);
    changes_.insert_or_assign(std::move(key), std::move(c));
  }
  if (!r.pages) return;
  if (!r.pages->discards.empty()) discards_.emplace_back(r.queue, std::move(r.pages->discards));
  pages_.take(r.queue, std::move(*r.pages));
}

ledger::batch ledger::next() {
  batch b;
  b.durable = std::exchange(needs_sync_, false);
  exchanges_.write(b.changes);
  for (auto& [key, c] : std::exchange(changes_, {})) b.changes.push_back(std::move(c));
  const auto lives = [this](uint64_t queue) { return live_.contains(queue); };
  for (const uint64_t queue : std::exchange(ended_now_, {}))
    if (!lives(queue)) pages_.end_queue(queue);
  discard_some();
  pages_.write(segments_, b.changes, b.to_call);
  if (segments_.write(lives, b.changes)) b.durable = true;
  const auto may_live = [this](uint64_t queue) {
    return live_.contains(queue) || !(ended_.contains(queue) || ended_earlier_.contains(queue));
  };
  if (segments_.finish_orphans(may_live)) segments_.write(lives, b.changes);
  if (!alive_.empty()) b.changes.push_back({family::meta, alive_key, std::exchange(alive_, {})});
  const uint64_t used = std::max(segments_.next_number(), next_queue_.load());
  if (std::exchange(needs_new_bound_, false) || (!b.changes.empty() && used > bound_)) {
    bound_ = std::max(used, bound_) + numbers_at_once;
    exchanges_.write_marker(bound_, b.changes);
    b.changes.push_back(put_meta(numbers_key, bound_));
  }
  const uint32_t needed = pages_.empty() ? format : format_with_pages;
  if (!b.changes.empty() && std::exchange(format_, needed) != needed)
    b.changes.push_back(put_meta(format_key, needed));
  for (change& c : b.changes)
    if (is_checkpoint(c) && !c.removes) put_number(c.value, bound_);
  return b;
}

}  // namespace dunlin::store
