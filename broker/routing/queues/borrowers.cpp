#include "broker/routing/queues/borrowers.hpp"

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>

#include "base/stable_hash.hpp"

namespace dunlin {

core::shared_text publisher_key(std::string_view client_id) {
  const uint64_t hash = stable_hash(client_id);
  char bytes[1 + sizeof hash] = {};
  std::memcpy(bytes + 1, &hash, sizeof hash);
  return core::shared_text(std::string_view(bytes, sizeof bytes));
}

// -- members ------------------------------------------------------------------

void borrowers::join(const group::member& m) {
  if (m.is_withheld) return;
  borrower& b = all_[m.to->status];
  b.who = m.to->who;
  b.status = m.to->status;
  b.generation = m.to->generation;
  b.options = m.options;
  if (std::exchange(b.id, m.id) != m.id) {
    b.encoded_id = {};
    if (m.id) outbox::add_id(b.encoded_id, m.id);
  }
  b.progress_ms = home_.now_ms();
  b.is_stalled = b.is_asked = b.is_known = false;
  b.was_slow = b.status->is_slow();
  if (!std::exchange(b.is_member, true)) {
    seats_.add({this, &b, m.client_hash});
    if (++member_count_ == 1)
      seats_.pick(core::share_strategy::sticky, 0);  // it sticks to this one
  }
  if (b.status->online.load() || b.lent.messages > 0) ask(b);
}

void borrowers::leave(const receiver_status* s) {
  const auto found = all_.find(s);
  if (found == all_.end() || !std::exchange(found->second.is_member, false)) return;
  const auto& seats = seats_.members();
  seats_.remove(
      static_cast<size_t>(std::ranges::find(seats, &found->second, &seat::who) - seats.begin()));
  --member_count_;
  forget_if_done(found->second);
}

void borrowers::forget_if_done(const borrower& b) {
  const receiver_status* status = b.status;
  if (!b.is_member && b.lent.messages == 0) all_.erase(status);
}

bool borrowers::is_connected() const {
  return std::ranges::any_of(
      all_, [](const auto& b) { return b.second.is_member && b.second.status->online.load(); });
}

bool borrowers::is_busy() const {
  return backlog_.lent() > 0 || std::ranges::any_of(all_, [](const auto& b) {
           return b.second.moved.messages > 0 && b.second.status->online.load();
         });
}

void borrowers::take(const member_report& r) {
  const auto found = all_.find(r.member);
  if (found == all_.end()) return;
  borrower& b = found->second;
  const uint64_t before = b.held();
  for (const core::finished& f : r.finished) {
    const core::amount one{1, f.msg->footprint()};
    if (!core::is_loan(f.share))
      b.moved = b.moved - one;
    else if (backlog_.finish_loan(*f.msg))
      b.lent = b.lent - one;
  }
  for (const mqtt::message_ptr& m : r.returned)
    if (backlog_.return_loan(*m)) b.lent = b.lent - core::amount{1, m->footprint()};
  if (r.holds) note(b, *r.holds);
  if (b.held() < before) {
    acknowledged_ = std::min(sent_, acknowledged_ + before - b.held());
    b.progress_ms = home_.now_ms();
    b.is_stalled = false;
  }
  forget_if_done(b);
}

// Without a key, new messages go directly to the members. They must not keep out the backlog.
void borrowers::note(borrower& b, const member_report::holding& h) {
  read_settings();
  (b.moved = has_key_ || moves_all_to(b) ? h.all : h.at_qos2) += b.moved_since_asked;
  b.window = h.window;
  b.is_paged = h.is_paged;
  b.is_asked = false;
  b.is_known = true;
  if (has_room(b)) b.progress_ms = home_.now_ms();
  if (b.options.qos == 0 && b.moved_since_asked.messages > 0) ask(b);
}

// An offline session returns its unsent loans. As in absent_members, the others follow when some
// member has been connected for the delay.
void borrowers::ask(borrower& b, bool when_stored) {
  if (std::exchange(b.is_asked, true)) return;
  b.moved_since_asked = {};
  const uint64_t delay_ms = node_.in_force().topics.shared_return_after_ms;
  const bool is_overdue =
      delay_ms > 0 && connected_since_ms_ && home_.now_ms() >= *connected_since_ms_ + delay_ms;
  const return_unsent request{group_.filter, group_.name, is_overdue, true};
  if (!when_stored) return caf::anon_send(b.who, request);
  node_.disk->write({}, [&home = home_, who = b.who, request](bool) mutable {
    home.post([who = std::move(who), request] { caf::anon_send(who, request); });
  });
}

void borrowers::look() {
  // With an ordered strategy, a member without room stops the whole queue for so long.
  constexpr uint64_t stall_ms = 30'000;
  const uint64_t now_ms = home_.now_ms();
  connected_since_ms_ =
      is_connected() ? std::optional(connected_since_ms_.value_or(now_ms)) : std::nullopt;
  if (now_ms < asked_ms_ + node_.in_force().topics.shared_return_step_ms()) return;
  asked_ms_ = now_ms;
  for (auto& [status, b] : all_) {
    if (has_room(b)) b.progress_ms = now_ms;
    b.is_stalled = now_ms >= b.progress_ms + stall_ms;
    if (status->online.load() ? b.moved.messages > 0 || b.is_paged : b.lent.messages > 0) ask(b);
  }
}

// -- messages -----------------------------------------------------------------

void borrowers::read_settings() {
  constexpr uint64_t page_bytes = 1 << 20;
  const topic_settings& topics = node_.in_force().topics;
  const shared_queue_settings* keys = topics.queue_of(group_.name.view());
  strategy_ = topics.strategy_of(group_.name.view());
  has_key_ = keys != nullptr;
  messages_max_ = keys ? keys->member_messages_max : 0;
  bytes_max_ = page_bytes + (node_.guard.kept.is_short() ? 0 : core::outgoing::flight_bytes_max);
}

bool borrowers::moves_all_to(const borrower& b) const {
  return !has_key_ && b.options.qos > 0 && b.status->is_stored() &&
         (b.options.qos == 2 || core::keeps_order(strategy_));
}

bool borrowers::has_room(const borrower& b) const {
  constexpr uint64_t beyond_window = 128;
  constexpr uint64_t beside_backlog_bytes = 1 << 20;  // its own backlog fills its window
  if (!b.is_known || !b.status->online.load(std::memory_order_relaxed)) return false;
  const core::flow_state flow = b.status->last_flow();
  if (b.options.qos == 0 && flow != core::flow_state::free) return false;
  if (moves_all_to(b))
    return !b.is_asked && !b.moved.reaches({node_.limits().queue_messages_max(),
                                            node_.limits().queue_bytes_max()});
  // A loan stays in memory, and would overtake what the member got before the group had a key.
  if (has_key_ && b.is_paged && b.moved.messages > 0) return false;
  return b.held() < (messages_max_ ? messages_max_ : b.window + beyond_window) &&
         b.lent.bytes + b.moved.bytes < (b.is_paged ? beside_backlog_bytes : bytes_max_);
}

core::readiness borrowers::seat::readiness() const {
  using enum core::readiness;
  if (!who->status->online.load(std::memory_order_relaxed)) return offline;
  if (who->was_slow && who->status->is_slow()) return slow;
  if (of->has_room(*who)) return who->held() < who->window ? ready : waiting;
  if (!core::keeps_order(of->strategy_)) return congested;
  return who->is_stalled ? slow : waiting;
}

uint64_t borrowers::key_of(const core::delivery& d) {
  if (strategy_ == core::share_strategy::random)  // an xorshift generator
    return random_ ^= random_ << 13, random_ ^= random_ >> 7, random_ ^= random_ << 17;
  if (strategy_ != core::share_strategy::hash_client &&
      strategy_ != core::share_strategy::hash_topic)
    return 0;
  const std::string_view key = d.subscription_ids.view();
  uint64_t hash = 0;
  if (strategy_ == core::share_strategy::hash_topic || key.size() != 1 + sizeof hash || key[0] != 0)
    return stable_hash(d.msg->topic());
  std::memcpy(&hash, key.data() + 1, sizeof hash);
  return hash;
}

bool borrowers::serve() {
  read_settings();
  if (!is_connected()) {
    connected_since_ms_.reset();
    return false;
  }
  // The members that respond first would get all of a backlog that fits into their windows.
  const auto is_awaited = [this](const auto& entry) {
    constexpr uint64_t response_ms_max = 200;
    const borrower& b = entry.second;
    return !b.is_known && b.is_member && b.status->online.load() &&
           home_.now_ms() < b.progress_ms + response_ms_max;
  };
  if (std::ranges::any_of(all_, is_awaited)) return backlog_.waiting().messages > 0;
  std::vector<borrower*> served;
  const auto next = [this] {
    while (!backlog_.front() && backlog_.refill()) continue;
    return backlog_.front();
  };
  const core::delivery* d = next();
  for (; d; d = next()) {
    borrower& b = *seats_.pick(strategy_, key_of(*d))->who;
    if (!has_room(b)) break;
    if (b.pending.empty()) served.push_back(&b);
    give(b, *d);
  }
  backlog_.refill();
  // Otherwise a member could finish a moved message before the store has it.
  backlog_.write();
  for (borrower* b : served) send(*b);
  return d != nullptr;
}

void borrowers::give(borrower& b, const core::delivery& next) {
  const core::amount one{1, next.msg->footprint()};
  core::delivery& d = b.pending.emplace_back();
  d.subscription_ids = b.encoded_id;
  d.qos = std::min(b.options.qos, next.msg->qos());
  d.retain = b.options.retain_as_published && next.retain;
  d.exempt = true;
  d.stored = d.qos > 0;  // so that the session reports its end
  const bool is_lent = d.qos == 1 && !moves_all_to(b);
  d.share = is_lent ? core::loan_of(share_) : share_;
  ++sent_;
  if (is_lent) {
    d.msg = backlog_.lend();
    b.lent += one;
    return;
  }
  const uint64_t queue = d.qos > 0 ? b.status->queue.load() : 0;
  // The store knows a message by its object.
  d.msg = queue ? next.msg->under(next.msg->topic()) : next.msg;
  // In one write, so that a crash leaves the message in exactly one place.
  store::request& r = backlog_.take();
  if (queue) r.add.push_back({queue, d, true});
  if (d.qos == 2) r.sync = store::sync_need::always;
  b.moved += one;
  b.moved_since_asked += one;
}

void borrowers::send(borrower& b) {
  b.status->arriving.fetch_add(static_cast<uint32_t>(b.pending.size()));
  caf::anon_send(b.who, deliver{.items = std::exchange(b.pending, {}), .generation = b.generation});
  // The response replaces the acknowledgements, or says that the page may leave the memory.
  if (b.options.qos == 0 || moves_all_to(b)) ask(b, b.options.qos > 0);
}

}  // namespace dunlin
