#include "broker/session/subscriber/disk_queue.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/routing/queues/directory.hpp"
#include "broker/session/base.hpp"
#include "broker/session/subscriber/deliveries.hpp"
#include "broker/session/subscriber/expiry_sweep.hpp"
#include "broker/session/subscriber/queue_watch.hpp"

namespace dunlin {
namespace {

constexpr size_t front_messages = 500;
// While the client is connected, it mostly takes the newest messages soon.
constexpr size_t in_memory_connected = 5000, in_memory_offline = 50;
// Saturated workers always have a long queue, which would cost them a read for each message.
constexpr uint64_t in_memory_worker_bytes = 16 << 20;
constexpr uint64_t large_bytes = 256 << 10;  // see receiver_status::large_queue

// Null: the session cannot have a backlog.
store::node_store::queues* queues_of(session_base& s) {
  return s.status().is_stored() ? session_backlogs(s.node(), s.home()) : nullptr;
}

// About how many messages the client has acknowledged in the last quarter of a second.
class recent_acks {
 public:
  size_t update(uint64_t acked, uint64_t now_ms) {
    constexpr double span_ms = 250;
    count_ *= span_ms / (span_ms + static_cast<double>(now_ms - std::exchange(at_ms_, now_ms)));
    count_ += static_cast<double>(acked - std::min(acked, std::exchange(acked_, acked)));
    return static_cast<size_t>(count_);
  }

 private:
  uint64_t acked_ = UINT64_MAX, at_ms_ = 0;
  double count_ = 0;
};

struct session_backlog : backlog {
  using backlog::backlog;
  recent_acks acks;
  net::member_timer<&backlog::wake_owner> lacks_memory{*this};
  std::vector<std::function<void()>> when_empty;
  std::vector<std::shared_ptr<backlog>> returned;  // they precede it, the last one first
};

struct aside_backlog : backlog {
  using backlog::backlog;
  std::vector<core::delivery> unwritten;  // until store_set_aside()
};

// The key of what a session has set aside, among the backlogs of its reactor.
uint64_t aside_key(session_base& s) { return ~s.status().queue.load(); }

backlog* find_backlog(session_base& s) {
  const auto* all = queues_of(s);
  if (!all) return nullptr;
  const auto found = all->find(s.status().queue);
  return found == all->end() ? nullptr : found->second.get();
}

std::vector<std::function<void()>>& when_empty(backlog* b) {
  return static_cast<session_backlog*>(b)->when_empty;
}

std::vector<std::shared_ptr<backlog>>& returned(backlog* b) {
  return static_cast<session_backlog*>(b)->returned;
}

core::amount whole_length(backlog* b) {
  core::amount sum = b->length();
  for (const auto& part : returned(b)) sum += part->length();
  return sum;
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

std::vector<mqtt::message_ptr> stored_messages_of(const core::outgoing& o) {
  std::vector<mqtt::message_ptr> all;
  o.for_each_from(0, [&](const core::delivery& d, auto, bool) {
    if (d.stored && d.msg) all.push_back(d.msg);
    return true;
  });
  return all;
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

// How many more messages the session may read from the disk. All sessions may use the first half of
// the message memory. Then each may hold its part of the rest, or what its client takes soon.
size_t room_in_memory(session_base& s, const core::amount& waiting, size_t taken_soon) {
  const guard::kept_memory& kept = s.node().guard.kept;
  const core::outgoing& o = s.state().to_client;
  const uint64_t size = std::max<uint64_t>(waiting.bytes / waiting.messages, 1);
  const uint64_t half = kept.max_bytes() / 2, spare = (half - std::min(half, kept.bytes())) / 4;
  const uint64_t part = kept.queue_max(false) / (queues_of(s)->size() * s.node().registries.size());
  const size_t may_hold = std::max<size_t>(part / size, taken_soon) + 1;
  // A worker may hold loans all the time, and may not acknowledge before it has a whole batch.
  const size_t held = s.state().shares() ? 0 : o.in_flight() + o.queued_messages();
  return std::max<size_t>(spare / size, may_hold - std::min(may_hold, held));
}

}  // namespace

core::amount length_on_disk(session_base& s) {
  backlog* b = find_backlog(s);
  return b ? whole_length(b) : core::amount{};
}

bool is_purging_on_disk(session_base& s) {
  backlog* b = find_backlog(s);
  return b && (b->is_purging() || std::ranges::any_of(returned(b), &backlog::is_purging));
}

const core::long_queue& waiting_on_disk(session_base& s) {
  static const core::long_queue none;
  const backlog* b = find_backlog(s);
  return b ? b->waiting() : none;
}

core::amount expired_on_disk(session_base& s) {
  const backlog* b = find_backlog(s);
  return b ? b->expired() : core::amount{};
}

disk_queue::disk_queue(session_base& s, deliveries& d)
    : session_(s), deliveries_(d), rest_(find_backlog(s)) {}

void disk_queue::peek(size_t most, const backlog::peeked& done) const {
  rest_ ? front().peek(most, done) : done({});
}

backlog& disk_queue::front() const {
  return returned(rest_).empty() ? *rest_ : *returned(rest_).back();
}

template <class F>
void disk_queue::for_each_part(const F& f) {
  for (const auto& part : returned(rest_)) f(*part);
  f(*rest_);
}

void disk_queue::begin() {
  const uint64_t queue = session_.status().queue;
  auto& made = (*queues_of(session_))[queue];
  made = std::make_shared<session_backlog>(session_.node(), queue);
  rest_ = made.get();
  attach(*rest_);
}

// The backlog ends before its session does.
void disk_queue::attach(backlog& b) {
  b.attach(session_.home(), [&s = session_, &d = deliveries_, &b](const backlog::answer& a) {
    const auto alive = caf::actor_cast<session_actor>(&s);
    disk_queue(s, d).take_answer(b, a);
  });
}

void disk_queue::end() {
  const auto waiting = std::move(when_empty(rest_));
  queues_of(session_)->erase(session_.status().queue);
  rest_ = nullptr;
  // One that moves is all in memory now, and counts as large until it has gone.
  if (waiting.empty()) session_.status().large_queue.store(false, std::memory_order_relaxed);
  for (const auto& f : waiting) f();
}

void disk_queue::write() {
  for (const auto& part : returned(rest_)) part->write();
  for (const core::long_queue::name& n : rest_->write())
    if (n.share)
      session_.node().share_drops.add(n.share, std::max<uint64_t>(core::messages_of(n.number), 1));
}

void disk_queue::end_if_empty() {
  if (!rest_) return;
  write();
  std::erase_if(returned(rest_), [](const auto& part) { return part->waiting().empty(); });
  if (rest_->waiting().empty() && returned(rest_).empty()) end();
  if (session_.connects().purges_p2p() && !is_purging_on_disk(session_)) [[unlikely]] {
    session_.connects().set_purges_p2p(false);
    session_.storage().head_changed(session_);
  }
}

// Older messages have returned while these were being read.
void disk_queue::put_back(const backlog& from, std::vector<core::delivery> messages) {
  auto& parts = returned(rest_);
  auto at = std::ranges::find_if(parts, [&from](const auto& part) { return part.get() == &from; });
  at = parts.insert(at == parts.end() ? parts.begin() : at + 1,
                    std::make_shared<backlog>(session_.node(), session_.status().queue));
  attach(**at);
  for (core::delivery& d : messages) (*at)->add(std::move(d));
}

void disk_queue::take_answer(backlog& from, const backlog::answer& a) {
  if (!rest_) return;
  core::tally t;
  backlog::result r = a(t);
  const bool has_read = r.can_read, can_let_go = r.can_let_go;
  if (!r.messages.empty() && &from != &front()) put_back(from, std::exchange(r.messages, {}));
  const size_t parts = returned(rest_).size();
  give(std::move(r), t);
  end_if_empty();
  const bool can_read = has_read || (rest_ && returned(rest_).size() < parts);
  if (can_let_go) let_go();  // more may have come meanwhile
  if (!can_read) return;
  if (rest_ && (session_.connection() || !when_empty(rest_).empty())) refill();
  deliveries_.pump();
  deliveries_.update_flow();
  session_.end_call();
}

void disk_queue::restore(std::span<core::long_queue::stored> all, size_t sent,
                         uint64_t highest_in_front) {
  if (all.empty()) return;
  begin();
  rest_->set_maybe_sent(std::min(sent, all.size()));
  uint64_t expiry_ms = mqtt::message::never;
  for (const auto& s : all) expiry_ms = std::min(expiry_ms, rest_->expires_ms(s));
  expiry_sweep::watch(session_, expiry_ms);
  rest_->set_highest_in_front(highest_in_front);
  rest_->restore(all);
  note_size();
}

void disk_queue::note_size() {
  if (whole_length(rest_).bytes > large_bytes)
    session_.status().large_queue.store(true, std::memory_order_relaxed);
}

// -- new messages -------------------------------------------------------------

// None when the node is short of memory. They cannot move into a page, so an offline session also
// gets none when many messages wait.
size_t disk_queue::in_memory_max() const {
  const bool may_page =
      !session_.connection() && index_size_of(session_.node()) > index_size::small;
  return may_page || session_.node().guard.kept.is_short() ? 0 : front_messages;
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
  if (!d.stored || !(rest_ || queues_of(session_))) return false;
  // A cluster has no queues to which the session could hand its shared messages over.
  if (d.share && (core::is_loan(d.share) || !session_.node().queues)) return false;
  const size_t size = d.msg->footprint();
  if (!rest_ && leaves_in_front(size, l)) return false;
  ++t.queued;
  const auto is_full = [&](const room& gone) {
    // The session's own backlog takes no room from its groups.
    core::amount length;
    if (rest_) length = d.share ? rest_->waiting().of_share(d.share) : whole_length(rest_);
    length +=
        {first.queued_messages() + 1 - gone.messages, first.queued_bytes() + size - gone.bytes};
    return (length - deliveries_.base()).exceeds({l.messages_max, l.bytes_max}) &&
           !session_.node().disk_space().takes(length);
  };
  if (rest_ && is_full({})) {
    rest_->drop_expired(t);
    write();
  }
  const bool full = is_full({}) && is_full(taken_by_expired(first, now_ms));
  // Otherwise the message leaves the memory before its publisher hears of it.
  const bool no_memory = rest_ && rest_->waiting().bytes_in_memory() + size > l.memory_max &&
                         session_.storage().refuses_messages();
  uint64_t core::tally::* end = nullptr;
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
  rest_->add(std::move(d));
  return true;
}

void disk_queue::take(std::vector<core::delivery>& all, const core::outgoing::limits& l,
                      core::tally& t) {
  const uint64_t now_ms = session_.home().now_ms();
  std::erase_if(all, [&](core::delivery& d) { return take(d, l, now_ms, t); });
  let_go();
}

void disk_queue::drop_oldest(core::tally& t) {
  if (!rest_) return;
  const size_t before = front().length().messages;
  front().drop_expired(t);
  if (front().length().messages == before) front().drop_oldest(t, &core::tally::queue_full);
  end_if_empty();
}

void disk_queue::sweep(core::sweep_step& step, core::tally& t) {
  if (rest_) rest_->sweep(step, t);
  end_if_empty();
}

void disk_queue::let_go() {
  if (!rest_) return;
  note_size();
  const bool connected = session_.connection() != nullptr;
  const guard::kept_memory& kept = session_.node().guard.kept;
  const bool at_once = index_size_of(session_.node()) == index_size::at_limit || kept.is_short() ||
                       rest_->waiting().bytes_in_memory() > kept.queue_max(connected);
  const bool is_of_busy_worker = connected && rest_->waiting().has_shared() &&
                                 rest_->waiting().bytes_in_memory() < in_memory_worker_bytes;
  if (is_of_busy_worker && !at_once) return;
  const auto in_front = [this] { return stored_messages_of(session_.state().to_client); };
  const size_t least = at_once ? 1 : connected ? in_memory_connected : in_memory_offline;
  rest_->let_go(least, connected, left_bytes_ == 0 ? backlog::message_list(in_front) : nullptr);
}

// -- messages for the client --------------------------------------------------

// Reads begin small, and grow with what the client holds and acknowledges.
size_t disk_queue::messages_to_read() {
  constexpr size_t first_read = 32;
  constexpr uint64_t retry_ms = 1000;
  auto& own = static_cast<session_backlog&>(*rest_);
  const core::outgoing& o = session_.state().to_client;
  const size_t window = std::max<size_t>(o.client().window, 1);
  const uint64_t now_ms = session_.home().now_ms();
  queue_watch* watch = deliveries_.watch();
  const size_t read_max = !watch || session_.node().guard.kept.is_short()
                              ? front_messages
                              : std::max<size_t>(front_messages, watch->pace().ahead());
  const size_t soon = std::min<size_t>(own.acks.update(o.first_sequence(), now_ms),
                                       core::client_pace::ahead_messages_max);
  const size_t most =
      std::min(read_max, std::min(window, std::max(first_read, o.in_flight())) + soon);
  // What may have been sent before a crash is in flight at once, even beyond the window.
  const size_t enough = (most + 1) / 2;
  if (o.in_flight() >= window + enough || has_queued(session_, enough)) return 0;
  if (front().waiting().oldest().number == 0) return most;  // they are in memory
  const size_t room = room_in_memory(session_, front().length(), soon);
  if (room == 0 && !own.lacks_memory.armed())
    session_.home().timers().set(own.lacks_memory, now_ms + retry_ms);
  return std::min(most, room);
}

void disk_queue::refill() {
  if (!rest_) return;
  const size_t most = when_empty(rest_).empty() ? messages_to_read() : ~size_t{0};
  if (most == 0) return;
  const size_t parts = returned(rest_).size();
  core::tally t;
  backlog::result found;
  // If all messages of a read are dropped, nothing would cause the next one.
  for (uint64_t before = UINT64_MAX;
       found.messages.empty() && front().length().messages < before;) {
    before = front().length().messages;
    found = front().read(most, t);
  }
  give(std::move(found), t);
  end_if_empty();
  if (rest_ && returned(rest_).size() < parts) refill();
}

void disk_queue::give(backlog::result r, core::tally& t) {
  core::outgoing& to = session_.state().to_client;
  for (size_t i = 0; i < r.messages.size(); ++i) {
    // A shared message stays unsent, so that it can still return to its group.
    const bool again = i < r.maybe_sent && !r.messages[i].share && to.queued_messages() == 0;
    to.restore(std::move(r.messages[i]), core::outgoing::stage::published, again);
  }
  if (r.unreadable > 0)
    log::error("messages_unreadable",
               {{"client_id", session_.client_id()}, {"messages", r.unreadable}});
  if (t.expired + t.refused + t.queue_full + t.session_ended > 0 || r.can_let_go)
    deliveries_.count(t);
}

void disk_queue::keep_only(const backlog::message_filter& f) {
  if (rest_) for_each_part([&f](backlog& part) { part.keep_only(f); });
}

void disk_queue::purge(const backlog::message_filter& f) {
  if (!rest_) return;
  core::tally t;
  for_each_part([&](backlog& part) { part.purge(f, t); });
  deliveries_.count(t);
  end_if_empty();
}

void disk_queue::take_shared(uint32_t share, backlog& to) {
  if (rest_) rest_->move_share(share, to);
  end_if_empty();
}

void set_aside_on_disk(session_base& s, core::delivery d) {
  std::shared_ptr<backlog>& aside = (*queues_of(s))[aside_key(s)];
  if (!aside) {
    aside = std::make_shared<aside_backlog>(s.node(), s.status().queue, core::aside_page_bit);
    aside->attach(s.home(), [&b = *aside](const backlog::answer& a) {
      core::tally t;
      if (a(t).can_let_go) b.let_go(in_memory_offline, false);
    });
  }
  static_cast<aside_backlog&>(*aside).unwritten.push_back(std::move(d));
}

void store_set_aside(session_base& s, core::tally& t) {
  const auto found = queues_of(s)->find(aside_key(s));
  if (found == queues_of(s)->end()) return;
  auto& aside = static_cast<aside_backlog&>(*found->second);
  if (aside.unwritten.empty()) return;
  aside.add_copies(std::exchange(aside.unwritten, {}), t);
  aside.let_go(in_memory_offline, false);
}

void disk_queue::return_set_aside() {
  auto aside = queues_of(session_)->extract(aside_key(session_));
  if (!aside) return;
  if (!rest_) begin();
  backlog& part = *returned(rest_).emplace_back(std::move(aside.mapped()));
  attach(part);
  part.let_go(1, false);
  session_.home().count().published.add(part.length().messages);
  session_.home().count().queued.add(part.length().messages);
  note_size();
}

bool disk_queue::when_all_is_in_memory(std::function<void()> f) {
  if (!rest_) return false;
  when_empty(rest_).emplace_back([] {});  // makes refill() take everything
  refill();
  if (rest_) when_empty(rest_).back() = std::move(f);
  return rest_ != nullptr;
}

void disk_queue::clear(core::tally& t, bool stays_on_disk) {
  if (!rest_) return;
  if (stays_on_disk) {
    t.session_ended += whole_length(rest_).messages;
  } else {
    for_each_part([&t](backlog& part) { part.discard(t); });
    session_.connects().set_purges_p2p(false);
  }
  end();
}

}  // namespace dunlin
