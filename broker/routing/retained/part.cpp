#include "broker/routing/retained/part.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/core/forwarded.hpp"
#include "broker/mqtt/control_characters.hpp"
#include "broker/routing/store/kept_records.hpp"

namespace dunlin {

namespace {

constexpr size_t records_bytes = 64 << 10;
constexpr size_t page_topics = 1024;  // looked at, whether or not the other node lacks them
// How long removals are known: in memory alone, and on the disk.
constexpr uint64_t removals_kept_ms = 3'600'000, removals_stored_ms = removals_kept_ms * 24 * 30;
constexpr size_t removals_max = 100'000;  // of a node; over: the oldest are forgotten
// A message that is younger has only crossed another one on its way: nothing is repeated for it,
// unless it is backdated, as a will is.
constexpr int64_t late_ms = 500;
constexpr uint64_t copying_max_ms = 60'000;

// Whether this message or a later one has come. Two shards may give the same stamp: then the
// payload decides, so that all nodes keep the same message.
bool has_come(const core::retained& all, const mqtt::message& m) {
  const uint64_t kept = all.stamp_of(m.topic());
  if (kept != m.stamp()) return kept > m.stamp();
  const mqtt::message_ptr other = all.find(m.topic());
  return m.payload() <= (other ? other->payload() : std::string_view());
}

bool changes_value(const core::retained& all, const mqtt::message& m) {
  const mqtt::message_ptr kept = all.find(m.topic());
  return m.payload() != (kept ? kept->payload() : std::string_view());
}

}  // namespace

retained_part::retained_part(net::reactor& home, routing_context& n, outbox& o,
                             outdated_topics::repeat r)
    : home_(home),
      node_(n),
      disk_(home, n, o),
      messages_(core::retained::limits{}),
      next_copies_(home, [this] { send_copies(); }),
      outdated_(home, std::move(r)),
      fence_(home, n, o, [this, &o](const auto& all) { forward_withheld(all, o); }) {}

// Shards that add a message at the same moment can exceed a limit by that message.
core::retained::limits retained_part::limits() const {
  const auto left = [](uint64_t limit, const std::atomic<uint64_t>& total, uint64_t own) {
    return limit - std::min(limit, total.load(std::memory_order_relaxed) - own);
  };
  return {left(node_.limits().retained_messages_max(), node_.retained.messages, counted_messages_),
          left(node_.limits().retained_bytes_max(), node_.retained.bytes, counted_bytes_)};
}

void retained_part::log_refusal(const mqtt::message& m, const core::publisher& from) {
  constexpr uint64_t interval_ms = 10'000;
  if (home_.now_ms() < log_after_ms_ || core::retained::is_own(m)) return;
  log_after_ms_ = home_.now_ms() + interval_ms;
  const char* key = "limits.retained_bytes_max";
  if (messages_.messages() >= limits().messages_max && !messages_.find(m.topic()))
    key = "limits.retained_messages_max";
  else if (node_.guard.kept.is_short())
    key = node_.limits().kept_memory_bytes() ? "limits.kept_memory_bytes"
                                             : "limits.kept_memory_percent";
  log::warn("retained_refused",
            {{"client_id", from.client_id.view()}, {"topic", m.topic()}, {"limit", key}});
}

bool retained_part::keep(const publish_item& item, const core::publisher& from,
                         std::vector<core::refusal>& refusals) {
  const mqtt::message& m = *item.msg;
  // What another node has taken must not be missing here: the first node decides for all.
  const bool here =
      from.what != core::publisher::kind::peer && from.what != core::publisher::kind::copy;
  if (here && !m.payload().empty() && mqtt::find_control_character(m.topic())) return false;
  if (peers_) peers_->note_retained();
  const bool is_over =
      peers_ && m.stamp() && (has_come(messages_, m) || expired_.stamp_of(m.topic()) >= m.stamp());
  if (from.what != core::publisher::kind::copy) {
    if (!is_over || messages_.is_last(m))
      outdated_.remove(m.topic());
    else if (stamps::is_backdated(m) || m.stamp() < stamps::at(wall_clock_ms() - late_ms))
      outdated_.add(m.topic());
  } else if (!given_up_.empty() || home_.now_ms() < copied_by_ms_) {
    if (!is_over && changes_value(messages_, m)) outdated_.add(m.topic());
  }
  if (is_over) return true;
  if (peers_ && !here) peers_->stamps().note_foreign(m);
  core::retained::limits limits = here ? this->limits() : core::retained::limits{~0ull, ~0ull};
  if (here && node_.guard.kept.is_short()) limits.bytes_max = 0;  // it may still replace and remove
  messages_.set_limits(limits);
  const size_t before = messages_.messages();
  const bool kept = messages_.set(item.msg);
  if (!kept) {
    home_.count().retained_refused.add();
    log_refusal(m, from);
    if (item.slot != core::incoming::no_slot)
      refusals.push_back({item.slot, is_of_rule(from.report) ? refused_by_receiver
                                                             : mqtt::reason::quota_exceeded});
  }
  const bool changed = !m.payload().empty() || peers_ || messages_.messages() != before;
  if (kept && changed && disk_.is_there()) write_down(item, here);
  if (kept && node_.inboxes && !core::retained::is_own(m)) {
    if (here) disk_.add(kept_message{item.msg, 0, {.client_id = from.client_id}}, item.slot);
    if (peers_) uncommitted_.add(item.msg, here);
  }
  count();
  return kept;
}

void retained_part::count() {
  auto& c = home_.count();
  if (const uint64_t more = messages_.messages() - counted_messages_) {
    c.retained_messages.add(more);
    node_.retained.messages.fetch_add(more, std::memory_order_relaxed);
  }
  if (const uint64_t more = messages_.bytes() - counted_bytes_) {
    c.retained_bytes.add(more);
    node_.retained.bytes.fetch_add(more, std::memory_order_relaxed);
  }
  counted_messages_ = messages_.messages();
  counted_bytes_ = messages_.bytes();
  const auto expired = messages_.take_expired();
  if (!expired.empty() && disk_.is_there()) forget(expired);
  if (const uint64_t due_ms = messages_.next_expiry_ms(); due_ms < sweep_at_ms_) {
    sweep_at_ms_ = due_ms;
    home_.timers().set(sweep_timer_, due_ms);
  }
}

void retained_part::sweep() {
  constexpr size_t step_messages = 512;
  const auto is_due = [this] { return messages_.next_expiry_ms() <= home_.now_ms(); };
  for (size_t n = 0; n < step_messages && is_due(); ++n) {
    const mqtt::message_ptr m = messages_.drop_next_to_expire();
    if (node_.inboxes && peers_) expired_.add(*m);
  }
  sweep_at_ms_ = mqtt::message::never;
  count();
  if (is_due()) next_sweep_.ask();
}

// -- on the disk --------------------------------------------------------------

void retained_part::write_down(const publish_item& item, bool awaited) {
  const mqtt::message& m = *item.msg;
  if (core::retained::is_own(m)) return;
  // Other nodes may still have what was removed here.
  auto c = m.payload().empty() && !peers_ ? store::forget_retained(m.topic())
                                          : store::put_retained(m, disk_.clock_ms());
  awaited ? disk_.add(std::move(c), item.slot) : disk_.add(std::move(c));
}

void retained_part::forget(const std::vector<std::string>& topics) {
  std::vector<store::change> c;
  c.reserve(topics.size());
  for (const std::string& topic : topics) c.push_back(store::forget_retained(topic));
  disk_.write(std::move(c));
}

void retained_part::restore(std::vector<mqtt::message_ptr> all) {
  messages_.set_limits({~0ull, ~0ull});
  std::vector<std::string> over;
  std::vector<store::change> stamped;
  for (const mqtt::message_ptr& m : all) {
    if (m->expired(home_.now_ms()) || (m->payload().empty() && !peers_)) {
      over.emplace_back(m->topic());
      continue;
    }
    if (peers_ && m->stamp() == 0) {  // the node was alone until now
      peers_->stamps().put_on(*m);
      stamped.push_back(store::put_retained(*m, disk_.clock_ms()));
    }
    messages_.set(m);
  }
  disk_.write(std::move(stamped));
  forget(over);
  count();
}

// -- the same messages on every node ------------------------------------------

void retained_part::share(peer_routes& p) {
  peers_ = &p;
  messages_.compare_with_others();
}

void retained_part::on(const peer_joined& p) {
  if (given_up_.erase(p.peer)) copied_by_ms_ = home_.now_ms() + copying_max_ms;
  if (away_.erase(p.peer)) send_at_once(p.who, removals());
  if (!fence_.is_closed()) send_at_once(p.who, uncommitted_.being_written());
}

void retained_part::on(const peer_silent& p) {
  if (p.silent) adopt_uncommitted();
}

void retained_part::on(const peer_left& p) {
  std::erase_if(copying_, [&p](const copying& c) { return c.peer == p.peer; });
  if (p.away)
    away_.insert(p.peer);
  else
    away_.erase(p.peer);
  if (!p.away && !peers_->is_leaving(p.peer)) given_up_.insert(p.peer);
  adopt_uncommitted();
}

void retained_part::on_compare(proto::Interests& i) {
  if (!node_.inboxes) {
    const auto own = peers_->own_slots();
    i.mutable_retained_slots()->set_first(own.first());
    i.mutable_retained_slots()->set_last(own.last());
    const auto& sums = messages_.sums();
    i.mutable_retained_sum()->Add(sums.begin() + own.first(), sums.begin() + own.last() + 1);
  }
  uncommitted_.forget_expired(messages_, home_.now_ms());
  forget_removals();
}

// A shard may use what the others leave of the node's limit, and at least an equal share.
void retained_part::forget_removals() {
  const uint64_t of_others = node_.retained.removals.load() - counted_removals_;
  const size_t most = std::max(removals_max - std::min<size_t>(removals_max, of_others),
                               1 + removals_max / node_.reactors.size());
  const uint64_t kept_ms = disk_.is_there() ? removals_stored_ms : removals_kept_ms;
  const auto forgotten = messages_.forget_removals(peers_->stamps().before(kept_ms), most);
  node_.retained.removals += messages_.removals() - counted_removals_;
  counted_removals_ = messages_.removals();
  if (disk_.is_there()) forget(forgotten);
}

// Sends the other node the retained messages of the slots whose sums differ. The other node does
// the same.
bool retained_part::send_differences(const learn& l) {
  const auto& theirs = l.what->retained_slots();
  const auto mine = peers_->own_slots();
  if (!peers_->who(l.peer) || !l.what->has_retained_slots() || theirs.last() >= slot_count ||
      l.what->retained_sum_size() != static_cast<int>(theirs.last() - theirs.first() + 1))
    return true;
  copying c{l.peer, std::vector<bool>(slot_count)};
  bool differ = false;
  const uint32_t first = std::max(theirs.first(), mine.first());
  const uint32_t last = std::min(theirs.last(), mine.last());
  for (uint32_t slot = first; slot <= last; ++slot)
    if (l.what->retained_sum(static_cast<int>(slot - theirs.first())) != messages_.sums()[slot])
      c.slots[slot] = differ = true;
  if (!differ) return true;
  for (copying& other : copying_) {
    if (other.peer != l.peer || !other.next.empty() || other.unanswered) continue;
    // Another shard of that node has told its sums before: one pass sends the slots of both.
    for (size_t slot = 0; slot < slot_count; ++slot)
      if (c.slots[slot]) other.slots[slot] = true;
    return false;
  }
  copying_.push_back(std::move(c));
  next_copies_.ask();
  return false;
}

// Sends the next page to a node that has taken the one before.
void retained_part::send_copies() {
  const auto c = std::find_if(copying_.begin(), copying_.end(),
                              [](const copying& i) { return i.unanswered == 0; });
  if (c == copying_.end() || fence_.is_closed()) return;
  const peer_actor to = peers_->who(c->peer);
  forward page{home_.index(), {}, {}, {}};
  page.copies = true;
  uint32_t messages = 0;
  const auto add = [&](const mqtt::message_ptr& m) {
    if (c->slots[slot_of(stable_hash(mqtt::first_two_levels(m->topic())))]) {
      core::append_forwarded(*m, {core::incoming::no_slot}, home_.now_ms(), page.records);
      ++messages;
    }
    return page.records.size() < records_bytes;
  };
  const auto at = messages_.for_each(c->next, page_topics, home_.now_ms(), add);
  if (at.done)
    for (const mqtt::message_ptr& m : removals()) add(m);
  if (messages > 0) {
    page.batches = {c->unanswered = ++last_page_};
    page.counts = {messages};
    caf::anon_send(to, std::move(page));
  }
  c->next = at.next;
  if (at.done) {
    const auto all_sent = std::make_shared<proto::Interests>();
    all_sent->set_complete(true);
    caf::anon_send(to, dunlin::announce{home_.index(), 0, all_sent});
    copying_.erase(c);
  }
  if (!copying_.empty()) next_copies_.ask();
  count();
}

std::vector<mqtt::message_ptr> retained_part::removals() const {
  std::vector<mqtt::message_ptr> all;
  messages_.for_each_removal([&all](const std::string& topic, uint64_t stamp) {
    all.push_back(mqtt::message::make({.topic = topic, .payload = {}, .retain = true}));
    all.back()->set_stamp(stamp);
  });
  return all;
}

// Does not wait for the node to take each page.
void retained_part::send_at_once(const peer_actor& to,
                                 const std::vector<mqtt::message_ptr>& copies) {
  for (auto m = copies.begin(); m != copies.end();) {
    forward page{home_.index(), {}, {++last_page_}, {0}};
    page.copies = true;
    for (; m != copies.end() && page.records.size() < records_bytes; ++m, ++page.counts[0])
      core::append_forwarded(**m, {core::incoming::no_slot}, home_.now_ms(), page.records);
    caf::anon_send(to, std::move(page));
  }
}

void retained_part::forward_withheld(const std::vector<publish_item>& all, outbox& o) {
  for (const publish_item& item : all) {
    peers_->send({}, item, false);
    o.end_batch(nullptr, 0, {});  // one batch for all could exceed the size of a frame
  }
  o.flush();
  next_copies_.ask();
}

void retained_part::taken(const forwarded& f) {
  for (copying& c : copying_)
    if (c.peer == f.peer &&
        std::find(f.batches.begin(), f.batches.end(), c.unanswered) != f.batches.end()) {
      c.unanswered = 0;
      next_copies_.ask();
    }
}

// -- before the commit in the database ----------------------------------------

void retained_part::committed(const publish_batch& b) {
  for (const publish_item& item : b.items) uncommitted_.committed(*item.msg);
}

// The database keeps the message with the higher stamp, so a needless write does no harm.
void retained_part::adopt_uncommitted() {
  const auto all = uncommitted_.adopt();
  for (auto m = all.begin(); m != all.end();) {
    std::vector<kept_message> page;
    for (size_t bytes = 0; m != all.end() && bytes < records_bytes; ++m) {
      bytes += (*m)->footprint();
      page.push_back({*m});
    }
    node_.inboxes->keep(std::move(page), {});
  }
}

}  // namespace dunlin
