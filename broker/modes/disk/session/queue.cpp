#include "broker/modes/disk/session/queue.hpp"

#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/routing/queues/directory.hpp"
#include "broker/routing/store/records.hpp"
#include "broker/session/base.hpp"
#include "broker/session/deliveries.hpp"
#include "broker/session/expiry_sweep.hpp"
#include "broker/session/queue_watch.hpp"

namespace dunlin {
namespace {

constexpr size_t page_messages = 500;
// While the client is connected, it mostly takes the newest messages soon.
constexpr size_t in_memory_connected = 5000, in_memory_offline = 50;
// Saturated workers always have a long queue, which would cost them a read for each message.
constexpr uint64_t in_memory_worker_bytes = 16 << 20;
constexpr uint64_t large_bytes = 256 << 10;  // see receiver_status::large_queue

store::node_store::queues& queues_of(session_base& s) {
  return s.node().disk->long_queues(s.home().index());
}

struct room {
  size_t messages = 0;
  uint64_t bytes = 0;
};
// What expired messages in front take. They go when the client is back.
room taken_by_expired(const core::outgoing& o, uint64_t now_ms) {
  room r;
  o.for_each_from(o.end_sequence() - o.first_sequence(), [&](const core::delivery& d, auto, bool) {
    if (!d.msg->expired(now_ms)) return false;
    ++r.messages;
    r.bytes += d.msg->footprint();
    return true;
  });
  return r;
}

// Loans do not count: a busy group replaces each one, and the backlog would never be read.
bool has_queued(session_base& s, size_t messages) {
  const core::outgoing& o = s.state().to_client;
  if (o.queued_messages() < messages) return false;
  if (!s.state().shares() || !s.node().queues || s.node().queues->is_empty()) return true;
  o.for_each_from(o.end_sequence() - o.first_sequence(), [&](const core::delivery& d, auto, bool) {
    return core::is_loan(d.share) || --messages > 0;
  });
  return messages == 0;
}

}  // namespace

disk_queue::disk_queue(session_base& s, deliveries& d) : session_(s), deliveries_(d) {
  if (!s.status().is_stored()) return;
  auto& all = queues_of(s);
  if (const auto it = all.find(s.status().queue); it != all.end()) rest_ = it->second.get();
}

template <class Answer, class F>
std::function<void(Answer)> disk_queue::later(F f) {
  return [f, &s = session_, &d = deliveries_, who = caf::actor_cast<session_actor>(&session_),
          there = rest_->waiting.handle()](Answer a) {
    s.home().post([f, &s, &d, who, there, a = std::move(a)]() mutable {
      if (!there.lock()) return;
      disk_queue q(s, d);
      if (q.rest_) f(q, std::move(a));
    });
  };
}

void disk_queue::begin() {
  auto& made = queues_of(session_)[session_.status().queue];
  made = std::make_unique<store::session_backlog>();
  rest_ = made.get();
}

void disk_queue::end() {
  const auto when_empty = std::move(rest_->when_empty);
  queues_of(session_).erase(session_.status().queue);
  rest_ = nullptr;
  // One that moves is all in memory now, and counts as large until it has gone.
  if (when_empty.empty()) session_.status().large_queue.store(false, std::memory_order_relaxed);
  for (const auto& f : when_empty) f();
}

void disk_queue::end_if_empty() {
  if (rest_ && rest_->waiting.empty()) end();
}

void disk_queue::restore(std::span<core::long_queue::stored> all, size_t sent) {
  if (all.empty()) return;
  begin();
  rest_->sent = std::min(sent, all.size());
  const int64_t clock_ms = session_.node().disk->clock_ms();
  uint64_t expiry_ms = mqtt::message::never;
  for (const auto& s : all) expiry_ms = std::min(expiry_ms, s.expires_ms(clock_ms));
  expiry_sweep::watch(session_, expiry_ms);
  for (core::long_queue::stored& s : all) rest_->waiting.add(std::move(s));
  note_size();
}

void disk_queue::note_size() {
  if (bytes() > large_bytes) session_.status().large_queue.store(true, std::memory_order_relaxed);
}

// -- new messages -------------------------------------------------------------

// None when the node is short of memory.
size_t disk_queue::in_memory_max() const {
  return session_.node().guard.kept.is_short() ? 0 : page_messages;
}

// core::outgoing would drop what exceeds its limits, though a long queue has room for it.
bool disk_queue::leaves_in_front(size_t size, const core::outgoing::limits& l) {
  const core::outgoing& first = session_.state().to_client;
  const uint64_t bytes = first.queued_bytes() + size;
  if (first.queued_messages() >= in_memory_max() || bytes > l.memory_max) return false;
  const bool fits = bytes + left_bytes_ <= std::min(l.bytes_max, l.memory_max);
  left_bytes_ += size;
  return fits || !session_.node().disk_space().has_long_queues();
}

bool disk_queue::take(core::delivery& d, const core::outgoing::limits& l, uint64_t now_ms,
                      core::tally& t) {
  const core::outgoing& first = session_.state().to_client;
  // A cluster has no queues to which the session could hand its shared messages over.
  if (!d.stored || (d.share && (core::is_loan(d.share) || !session_.node().queues))) return false;
  const size_t size = d.msg->footprint();
  if (!rest_ && leaves_in_front(size, l)) return false;
  ++t.queued;
  const auto is_full = [&](const room& gone) {
    // The session's own backlog takes no room from its groups.
    core::amount length =
        rest_ && d.share ? rest_->waiting.of_share(d.share) : core::amount{messages(), bytes()};
    length +=
        {first.queued_messages() + 1 - gone.messages, first.queued_bytes() + size - gone.bytes};
    return (length - deliveries_.base()).exceeds({l.messages_max, l.bytes_max}) &&
           !session_.node().disk_space().takes(length);
  };
  if (rest_ && is_full({})) drop_expired(t);
  const bool full = is_full({}) && is_full(taken_by_expired(first, now_ms));
  // Otherwise the message leaves the memory before its publisher hears of it.
  const bool no_memory = rest_ && rest_->waiting.bytes_in_memory() + size > l.memory_max &&
                         session_.node().disk->count().refuses;
  uint64_t core::tally::*end = nullptr;
  if (d.msg->expired(now_ms))
    end = &core::tally::expired;
  else if (!d.exempt && (full || no_memory))
    end = full ? &core::tally::queue_full : &core::tally::memory_full;
  if (end) {
    t.drop(d, end);
    t.finished.push_back({std::move(d.msg), d.share});
    return true;
  }
  if (!rest_) begin();
  t.expiry_ms = std::min(t.expiry_ms, d.msg->expires_ms());
  rest_->waiting.add(std::move(d));
  return true;
}

void disk_queue::drop_expired(core::tally& t) {
  const store::node_store& disk = *session_.node().disk;
  remove(
      rest_->waiting.drop_expired(static_cast<int64_t>(session_.home().now_ms()) + disk.clock_ms()),
      t.expired);
}

void disk_queue::drop_oldest(core::tally& t) {
  const size_t before = messages();
  drop_expired(t);
  if (messages() < before) return end_if_empty();
  if (const auto oldest = rest_->waiting.drop_oldest(); oldest.number != 0) {
    remove({oldest}, t.queue_full);
  } else {
    core::delivery d = std::move(rest_->waiting.take_recent(1).front());
    pass(1);
    t.drop(d, d.msg->expired(session_.home().now_ms()) ? &core::tally::expired
                                                       : &core::tally::queue_full);
    t.finished.push_back({std::move(d.msg), d.share});
  }
  end_if_empty();
}

void disk_queue::sweep(core::sweep_step& step, core::tally& t) {
  if (!rest_) return;
  auto gone = rest_->waiting.sweep(step, session_.node().disk->clock_ms());
  for (const size_t place : gone.places) {
    if (place < rest_->sent) --rest_->sent;
    for (auto& f : rest_->filters)
      if (place < f.left) --f.left;
  }
  for (core::delivery& d : gone.recent) {
    t.drop(d, &core::tally::expired);
    t.finished.push_back({std::move(d.msg), d.share});
  }
  t.expired += gone.names.size();
  remove_from_store(gone.names);
  end_if_empty();
}

core::amount disk_queue::expired() const {
  if (!rest_) return {};
  return rest_->waiting.expired(session_.home().now_ms(), session_.node().disk->clock_ms());
}

void disk_queue::remove(const names& first, uint64_t& counted) {
  if (first.empty()) return;
  pass(first.size());
  counted += first.size();
  remove_from_store(first);
}

void disk_queue::remove_from_store(const names& all) {
  store::request r;
  for (const auto& [number, share] : all) {
    r.changes.push_back(store::remove_unread(session_.status().queue, number, share));
    if (share) session_.node().share_drops.add(share, 1);
  }
  if (!all.empty()) session_.node().disk->write(std::move(r));
}

void disk_queue::let_go() {
  if (!rest_) return;
  note_size();
  const bool connected = session_.connection() != nullptr;
  const guard::kept_memory& kept = session_.node().guard.kept;
  const bool at_once =
      kept.is_short() || rest_->waiting.bytes_in_memory() > kept.queue_max(connected);
  const bool is_of_busy_worker = connected && rest_->waiting.has_shared() &&
                                 rest_->waiting.bytes_in_memory() < in_memory_worker_bytes;
  if (is_of_busy_worker && !at_once) return;
  auto all = rest_->waiting.to_let_go(at_once     ? 1
                                      : connected ? in_memory_connected
                                                  : in_memory_offline);
  if (all.empty()) return;
  // The store has got the messages before, so they have their numbers when it answers.
  const auto tell = later<std::vector<uint64_t>>(
      [](disk_queue& q, const std::vector<uint64_t>& numbers) { q.numbered(numbers); });
  session_.node().disk->write({}, [all = std::move(all), tell](bool stored) {
    std::vector<uint64_t> numbers;
    for (const auto& m : all)
      if (stored) numbers.push_back(m->number());
    tell(std::move(numbers));
  });
}

void disk_queue::numbered(const std::vector<uint64_t>& numbers) {
  core::tally t{.refused = rest_->waiting.let_go(numbers, session_.node().disk->clock_ms())};
  deliveries_.count(t);
  end_if_empty();
  if (!numbers.empty()) let_go();  // more may have come meanwhile
}

// -- messages for the client --------------------------------------------------

void disk_queue::refill() {
  if (!rest_) return;
  queue_watch* watch = deliveries_.watch();
  const size_t page = !watch || session_.node().guard.kept.is_short()
                          ? page_messages
                          : std::max<size_t>(page_messages, watch->pace().ahead());
  if (rest_->when_empty.empty() && has_queued(session_, page / 2)) return;
  if (auto numbers = rest_->waiting.to_read(page); !numbers.empty())
    session_.node().disk->read(
        std::move(numbers),
        later<std::vector<mqtt::message_ptr>>(
            [](disk_queue& q, std::vector<mqtt::message_ptr> found) { q.came(std::move(found)); }));
  give(rest_->waiting.take_recent(rest_->when_empty.empty() ? page : ~size_t{0}));
  end_if_empty();
}

void disk_queue::pass(size_t n) {
  rest_->sent -= std::min(rest_->sent, n);
  for (auto& f : rest_->filters) f.left -= std::min(f.left, n);
  std::erase_if(rest_->filters, [](const auto& f) { return f.left == 0; });
}

void disk_queue::give(std::vector<core::delivery> all) {
  core::outgoing& to = session_.state().to_client;
  core::tally t;
  for (core::delivery& d : all) {
    // Whether the client may have got it before the node started. A shared message stays unsent,
    // so that it can still return to its group.
    const bool again = rest_->sent > 0 && !d.share && to.queued_messages() == 0;
    const bool wanted = std::ranges::all_of(
        rest_->filters, [&](const auto& f) { return f.left == 0 || f.wants(d.msg->topic()); });
    const bool expired = d.msg->expired(session_.home().now_ms());
    pass(1);
    if (wanted && !expired) {
      to.restore(std::move(d), core::outgoing::stage::published, again);
      continue;
    }
    t.drop(d, expired ? &core::tally::expired : &core::tally::refused);
    t.finished.push_back({std::move(d.msg), d.share});
  }
  if (!t.finished.empty()) deliveries_.count(t);
}

void disk_queue::keep_only(std::function<bool(std::string_view topic)> f) {
  if (rest_) rest_->filters.push_back({rest_->waiting.size(), std::move(f)});
}

struct disk_queue::purge_scan {
  std::function<bool(std::string_view topic)> wants;
  std::vector<std::vector<uint64_t>> unread;
  absl::flat_hash_set<uint64_t> unwanted = {};
};

void disk_queue::purge(std::function<bool(std::string_view topic)> f) {
  if (!rest_) return;
  core::tally t;
  note_erased(rest_->waiting.erase_recent_if([&](const core::delivery& d) {
    if (f(d.msg->topic())) return false;
    t.drop(d, &core::tally::refused);
    t.finished.push_back({d.msg, d.share});
    return true;
  }));
  deliveries_.count(t);
  continue_purge(
      std::make_shared<purge_scan>(purge_scan{std::move(f), rest_->waiting.pages(page_messages)}));
}

void disk_queue::continue_purge(const std::shared_ptr<purge_scan>& scan) {
  using page = std::vector<mqtt::message_ptr>;
  if (!scan->unread.empty()) {
    const auto check = [scan](disk_queue& q, const page& found) {
      for (size_t i = 0; i < found.size(); ++i)
        if (found[i] && !scan->wants(found[i]->topic()))
          scan->unwanted.insert(scan->unread.back()[i]);
      scan->unread.pop_back();
      q.continue_purge(scan);
    };
    return session_.node().disk->read(scan->unread.back(), later<page>(check));
  }
  names gone;
  note_erased(rest_->waiting.erase_stored_if([&](core::long_queue::name n) {
    if (!scan->unwanted.contains(n.number)) return false;
    gone.push_back(n);
    return true;
  }));
  core::tally t{.refused = gone.size()};
  remove_from_store(gone);
  deliveries_.count(t);
  end_if_empty();
}

void disk_queue::take_shared(uint32_t share, core::long_queue& to) {
  if (!rest_) return;
  note_erased(rest_->waiting.move_share(share, to));
  end_if_empty();
}

void disk_queue::note_erased(const std::vector<size_t>& positions) {
  const auto shorten = [&](size_t& first) {
    first -= static_cast<size_t>(std::ranges::lower_bound(positions, first) - positions.begin());
  };
  shorten(rest_->sent);
  for (auto& f : rest_->filters) shorten(f.left);
}

void disk_queue::came(std::vector<mqtt::message_ptr> found) {
  names lost;
  give(rest_->waiting.take_read(std::move(found), lost));
  if (!lost.empty()) {
    log::error("messages_unreadable",
               {{"client_id", session_.client_id()}, {"messages", lost.size()}});
    core::tally t;
    remove(lost, t.session_ended);
    deliveries_.count(t);
  }
  refill();
  deliveries_.pump();
  deliveries_.update_flow();
  session_.end_call();
}

bool disk_queue::when_all_is_in_memory(std::function<void()> f) {
  if (!rest_) return false;
  rest_->when_empty.push_back([] {});  // makes refill() take everything
  refill();
  if (rest_) rest_->when_empty.back() = std::move(f);
  return rest_ != nullptr;
}

void disk_queue::clear(core::tally& t, bool stays_on_disk) {
  if (!rest_) return;
  if (stays_on_disk) {
    t.session_ended += rest_->waiting.size();
    return end();
  }
  store::request r{.queue = session_.status().queue};
  rest_->waiting.for_each(
      [&](core::long_queue::name n) {
        ++t.session_ended;
        r.changes.push_back(store::remove_unread(r.queue, n.number, n.share));
      },
      [&](const core::delivery& d) {
        t.drop(d, &core::tally::session_ended);
        r.finished.push_back({d.msg, d.share});
      });
  session_.node().disk->write(std::move(r));
  end();
}

}  // namespace dunlin
