#include "broker/routing/queues/backlog.hpp"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>

#include "broker/routing/store/records.hpp"

namespace dunlin {
namespace {

using found_messages = std::vector<mqtt::message_ptr>;

void drop_from_backlog(core::delivery&& d, core::tally& t, backlog::reason why) {
  t.drop(d, why);
  t.finished.push_back({std::move(d.msg), d.share});
}

}  // namespace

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

core::amount backlog::expired() const { return waiting_.expired(home_->now_ms(), clock_ms()); }

void backlog::peek(size_t most, const peeked& done) const {
  constexpr uint64_t read_bytes_max = 16 << 20;
  std::vector<uint64_t> numbers;
  auto first = waiting_.peek(most, read_bytes_max, numbers);
  if (numbers.empty()) return done(first);
  node_.disk->read(std::move(numbers), [first, done](const found_messages& found) mutable {
    for (size_t i = 0; i < found.size(); ++i) first[i].msg = found[i];
    done(first);
  });
}

void backlog::note_gone(size_t place, size_t messages) {
  const auto shorten = [&](size_t& first) {
    if (place < first) first -= std::min(messages, first - place);
  };
  shorten(maybe_sent_);
  for (filter& f : filters_) shorten(f.left);
  std::erase_if(filters_, [](const filter& f) { return f.left == 0; });
}

void backlog::note_gone(const std::vector<size_t>& rising_places) {
  for (size_t i = rising_places.size(); i-- > 0;) note_gone(rising_places[i], 1);
}

// -- messages come ------------------------------------------------------------

void backlog::restore(core::long_queue::stored&& s) { waiting_.add(std::move(s)); }

// The store has got the messages before, so they have their numbers when it answers.
void backlog::let_go(size_t least) {
  auto all = waiting_.to_let_go(least);
  if (all.empty()) return;
  using numbers = std::vector<uint64_t>;
  const auto tell = later<numbers>([this](const numbers& found, core::tally& t) {
    t.refused += waiting_.let_go(found, clock_ms());
    return result{.can_let_go = !found.empty()};
  });
  node_.disk->write({}, [all = std::move(all), tell](bool stored) {
    numbers found;
    for (const auto& m : all)
      if (stored) found.push_back(m->number());
    tell(std::move(found));
  });
}

// -- messages go --------------------------------------------------------------

backlog::result backlog::read(size_t most, core::tally& t) {
  const auto take = [this](found_messages found, core::tally& ended) {
    names lost;
    result r = pass_on(waiting_.take_read(std::move(found), lost), ended);
    note_gone(0, lost.size());
    drop_unread(lost, ended, &core::tally::session_ended);
    r.unreadable = lost.size();
    r.can_read = true;
    return r;
  };
  if (auto numbers = waiting_.to_read(most); !numbers.empty())
    node_.disk->read(std::move(numbers), later<found_messages>(take));
  return pass_on(waiting_.take_recent(most), t);
}

backlog::result backlog::pass_on(std::vector<core::delivery> all, core::tally& t) {
  result r;
  r.messages.reserve(all.size());
  const uint64_t now_ms = home_->now_ms();
  for (size_t i = 0; i < all.size(); ++i) {
    core::delivery& d = all[i];
    const auto allows = [&](const filter& f) { return i >= f.left || f.wants(d.msg->topic()); };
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
  note_gone(0, all.size());
  return r;
}

void backlog::move_share(uint32_t share, backlog& to) {
  note_gone(waiting_.move_share(share, to.waiting_));
}

// -- messages that nobody gets ------------------------------------------------

void backlog::drop_unread(const names& all, core::tally& t, reason why) {
  t.*why += all.size();
  dropped_.insert(dropped_.end(), all.begin(), all.end());
}

void backlog::drop_oldest(core::tally& t, reason why) {
  if (const core::long_queue::name oldest = waiting_.drop_oldest(); oldest.number != 0) {
    ++(t.*why);
    dropped_.push_back(oldest);
  } else {
    core::delivery d = std::move(waiting_.take_recent(1).front());
    if (d.msg->expired(home_->now_ms())) why = &core::tally::expired;
    drop_from_backlog(std::move(d), t, why);
  }
  note_gone(0, 1);
}

void backlog::drop_expired(core::tally& t) {
  const size_t before = waiting_.size();
  drop_unread(waiting_.drop_expired(static_cast<int64_t>(home_->now_ms()) + clock_ms()), t,
              &core::tally::expired);
  note_gone(0, before - waiting_.size());
}

void backlog::sweep(core::sweep_step& step, core::tally& t) {
  auto gone = waiting_.sweep(step, clock_ms());
  for (const size_t place : gone.places) note_gone(place, 1);
  for (core::delivery& d : gone.recent) drop_from_backlog(std::move(d), t, &core::tally::expired);
  drop_unread(gone.names, t, &core::tally::expired);
}

void backlog::keep_only(topic_filter f) { filters_.push_back({waiting_.size(), std::move(f)}); }

struct backlog::purge_scan {
  topic_filter wants;
  std::vector<std::vector<uint64_t>> unread;
  absl::flat_hash_set<uint64_t> unwanted = {};
};

void backlog::purge(topic_filter f, core::tally& t) {
  constexpr size_t read_at_once = 500;
  note_gone(waiting_.erase_recent_if([&](const core::delivery& d) {
    if (f(d.msg->topic())) return false;
    drop_from_backlog(core::delivery(d), t, &core::tally::refused);
    return true;
  }));
  continue_purge(
      std::make_shared<purge_scan>(purge_scan{std::move(f), waiting_.pages(read_at_once)}), t);
}

void backlog::continue_purge(const std::shared_ptr<purge_scan>& scan, core::tally& t) {
  if (!scan->unread.empty()) {
    const auto check = [this, scan](const found_messages& found, core::tally& ended) {
      for (size_t i = 0; i < found.size(); ++i)
        if (found[i] && !scan->wants(found[i]->topic()))
          scan->unwanted.insert(scan->unread.back()[i]);
      scan->unread.pop_back();
      continue_purge(scan, ended);
      return result{};
    };
    return node_.disk->read(scan->unread.back(), later<found_messages>(check));
  }
  names gone;
  note_gone(waiting_.erase_stored_if([&](core::long_queue::name n) {
    if (!scan->unwanted.contains(n.number)) return false;
    gone.push_back(n);
    return true;
  }));
  drop_unread(gone, t, &core::tally::refused);
}

backlog::names backlog::write() {
  if (dropped_.empty()) return {};
  store::request r;
  for (const core::long_queue::name& n : dropped_)
    r.changes.push_back(store::remove_unread(queue_, n.number, n.share));
  node_.disk->write(std::move(r));
  return std::exchange(dropped_, {});
}

void backlog::discard(core::tally& t) {
  store::request r{.queue = queue_};
  waiting_.for_each(
      [&](core::long_queue::name n) {
        ++t.session_ended;
        r.changes.push_back(store::remove_unread(queue_, n.number, n.share));
      },
      [&](const core::delivery& d) {
        t.drop(d, &core::tally::session_ended);
        r.finished.push_back({d.msg, d.share});
      });
  node_.disk->write(std::move(r));
}

}  // namespace dunlin
