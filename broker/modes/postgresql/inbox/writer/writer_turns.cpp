// Fills an append: the publishers take turns (turn_order.hpp), and each adds one slice.
//
// A slice of a broadcast covers a range of receivers. The publisher's later messages follow for the
// same range, so that a burst costs each receiver one row, and arrives in its order.
#include <algorithm>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::inbox {
namespace {

std::optional<int64_t> affinity_of(const node_context& n, std::string_view group,
                                   const publish_item& item, const core::publisher& from) {
  const auto of = [](std::string_view text) {
    return static_cast<int64_t>(stable_hash(text) >> 1);
  };
  switch (n.shared_settings()->topics.strategy_of(mqtt::parse_shared(group)->group)) {
    case core::share_strategy::hash_client:
      return of(from.client_id.empty() ? item.routed_to() : from.client_id.view());
    case core::share_strategy::hash_topic:
      return of(item.routed_to());
    case core::share_strategy::sticky:
      return oldest_member;
    default:
      return std::nullopt;
  }
}

// Each node learns from its own append that a queue lags. So one append of every node has to fit
// into the second half of the queue.
append_builder::share share_of_call(uint64_t messages_max, uint64_t bytes_max,
                                    const cluster_view& view) {
  constexpr uint64_t messages_min = 16;
  const auto nodes =
      static_cast<uint64_t>(std::ranges::count(view.nodes, false, &postgresql::node_row::expelled));
  const uint64_t parts = 2 * (nodes + 1);
  return {std::max(messages_max / parts, messages_min), bytes_max / parts};
}

// False: the message is not for this group's inbox.
bool goes_to_group(const publish_batch& b, const publish_item& item, const std::string& group) {
  // The shards serve the groups that were not in the routes when the message was published.
  return item.for_inboxes && b.routes && b.routes->has_group(group);
}

}  // namespace

struct writer::turn {
  append_builder& call;
  const queue_limits& limits;
  append_builder::share session_share = {}, group_share = {};
  size_t rows_end = 0, bytes_end = 0;  // of `call`
  // This receiver lacks an earlier message, so later ones go only to the receivers before it.
  std::optional<key> bound = {};
  size_t receiver_count = 0, added = 0;  // of the present message, as the next one
  bool has_receipt = false;
  bool has_added = false, is_over = false;
  std::optional<key> held_by = {};
  bool needs_pages = false;
};

void writer::note_next_message(source& s) {
  const job& j = s.jobs.front();
  const placing* p = j.first_open < j.items.size() ? &j.items[j.first_open] : nullptr;
  s.fans_out = s.is_broadcasting;
  s.first_queue = 0;
  if (!p || !p->to) return;
  s.fans_out = s.fans_out || p->to->size() >= fan_out_min;
  receiver_walk walk(*p->to, p->through);
  for (auto session = walk.next(); !session.empty(); session = walk.next())
    if (session.front().group.empty() && session.front().wants.options.qos > 0) {
      s.first_queue = session.front().queue;
      return;
    }
}

std::vector<writer::job> writer::take_turns(append_builder& b) {
  const queue_limits l = limits_within_room();
  const auto group_share = share_of_call(l.messages_max, l.bytes_max, co_.view());
  const auto session_share =
      l.drops_oldest ? group_share
                     : share_of_call(l.messages_max + l.window_max, l.bytes_max, co_.view());
  std::vector<job> complete;
  const auto take = [&](source& s, bool has_rows) {
    turn t{b,
           l,
           session_share,
           group_share,
           has_rows ? b.rows() + rows_max / 2 : 0,
           b.bytes() + bytes_max / 2};
    const source_key sender = s.jobs.front().sender();
    take_turn(s, t, complete);
    return end_turn(s, sender, t);
  };
  turns_.fill(
      [&] {
        return call_room{b.rows() < rows_max, b.bytes() < bytes_max};
      },
      [&](const source& s) { return b.count_of(s.first_queue) > 0; }, take);
  return complete;
}

turn_result writer::end_turn(source& s, const source_key& sender, const turn& t) {
  s.is_broadcasting = t.bound || t.needs_pages || t.receiver_count >= matcher::first_page;
  turn_result r{t.has_added, s.is_broadcasting, turn_result::next::none};
  if (s.jobs.empty()) {
    for (const job& j : s.deferred) count_unmatched(j);
    unmatched_.splice(unmatched_.begin(), s.deferred);
    sources_.erase(sender);
    return r;
  }
  s.defers = s.defers || s.is_broadcasting || t.held_by;
  note_next_message(s);
  if (t.held_by && !t.has_added)
    wait_for_room(s, *t.held_by);
  else
    r.needs = t.needs_pages ? turn_result::next::pages : turn_result::next::turn;
  return r;
}

void writer::take_turn(source& s, turn& t, std::vector<job>& complete) {
  while (!s.jobs.empty() && add_items(s.jobs.front(), t)) {
    add_session_write(s.jobs.front().extra, t.call);
    complete.push_back(std::move(s.jobs.front()));
    s.jobs.pop_front();
  }
  if (s.jobs.empty()) return;
  // No message passes a session's own write.
  for (auto j = std::next(s.jobs.begin()); j != s.jobs.end() && !t.is_over && !j->done; ++j)
    add_items(*j, t);
}

// False: a part of the job is left for another turn.
bool writer::add_items(job& j, turn& t) {
  for (size_t i = j.first_open; i < j.items.size() && !t.is_over; ++i) {
    if (!j.items[i].is_done) add_item(j, i, t);
    if (j.items[i].is_done && i == j.first_open) ++j.first_open;
  }
  return j.first_open == j.items.size();
}

// False: the message is refused.
bool writer::admit(job& j, const publish_item& item, size_t receiver_count) {
  if (receiver_count == 0 && item.for_inboxes) drops_.count_unmatched(item, j.batch.from);
  if (receiver_count == 0 || !item.is_awaited()) return true;
  const bool refused = co_.store().is_full();
  if (refused ? !is_of_rule(j.batch.from.report) : !j.batch.from.report)
    j.response.refusals.push_back(
        {item.slot, refused ? mqtt::reason::quota_exceeded : mqtt::reason::success});
  else if (refused)
    j.batch.from.report->note(item.slot, false);
  if (refused) {
    co_.home().count().published.add();
    co_.home().count().refused.add();
  }
  return !refused;
}

void writer::add_item(job& j, size_t index, turn& t) {
  static const receivers nobody;
  const publish_item& item = j.batch.items[index];
  placing& p = j.items[index];
  const receivers& to = p.to ? *p.to : nobody;
  if (!to.is_complete()) {
    t.needs_pages = t.is_over = true;
    return;
  }
  t.receiver_count = to.size();
  t.added = 0;
  p.is_done = true;
  if (!leaving_.empty() && is_left_to_client(j, item)) return;
  if (!std::exchange(p.is_admitted, true) && !admit(j, item, t.receiver_count)) return;

  if (p.to) pressure_.forget_former_receivers(p.to);
  const publisher* from = nullptr;  // if the message has a receipt
  if (item.qos2_id != 0 || item.is_will)
    if (const auto i = publishers_.find(j.batch.from.client_id.view()); i != publishers_.end()) {
      from = &i->second;
      if (const auto had = from->inherited.find(item.qos2_id); had != from->inherited.end())
        p.through = std::max(p.through, had->second);
    }
  t.has_receipt = from != nullptr;

  const key before = p.through;
  receiver_walk walk(to, before);
  for (auto session = walk.next(); !session.empty(); session = walk.next()) {
    const subscriber& s = session.front();
    if (!j.batch.only_group.empty() && s.group != j.batch.only_group.view()) continue;
    const bool is_publisher =
        std::ranges::any_of(session,
                            [](const subscriber& i) { return i.wants.options.no_local; }) &&
        s.id == postgresql::key_of(j.batch.from.client_id.view());
    const core::delivery d = merge_subscriptions(item.msg, session, is_publisher);
    if (s.group.empty() ? d.qos == 0 : !goes_to_group(j.batch, item, s.group)) continue;
    const bool lags = pressure_.holds(s.id);
    if (lags) pressure_.note_receiver(s.id, p.to);
    const passage verdict = may_add(j, item, s, t);
    if (lags && verdict == passage::passes && j.from && !j.batch.from.is_admitted &&
        !is_of_rule(j.batch.from.report) && item.is_awaited())
      j.unpaid[s.id] += {1, packed_size(*item.msg)};
    p.is_done = verdict != passage::waits;
    if (!p.is_done) break;
    if (verdict == passage::passes) add_delivery(j, item, s, d, t);
    p.through = s.id;
  }
  if (from && (p.is_done || t.added > 0))
    t.call.set_receipt(from->queue, item.qos2_id, p.is_done ? last_key : p.through, before);
}

// If the message stops before this receiver, the turn notes what that means for later ones.
writer::passage writer::may_add(const job& j, const publish_item& item, const subscriber& s,
                                turn& t) {
  if (t.bound && s.id >= *t.bound) return passage::waits;
  const bool is_group = !s.group.empty();
  // The later messages of a burst may have a few receivers of their own.
  const size_t rows_end = t.rows_end + (t.bound ? rows_max / 4 : 0);
  const bool lacks_row = t.call.rows() >= rows_end && (is_group || t.call.count_of(s.queue) == 0);
  // Equal slices keep the broadcasts of several publishers on the same rows.
  const bool ends_slice = !t.bound && t.added >= rows_max / 2;
  append_builder::share most = is_group ? t.group_share : t.session_share;
  if (is_group && !t.limits.groups.empty()) {
    const core::amount capacity = t.limits.of_group(s.group);
    most = share_of_call(capacity.messages, capacity.bytes, co_.view());
  }
  if (!lacks_row && !ends_slice && t.call.bytes() < t.bytes_end &&
      !t.call.is_complete(s.queue, most)) {
    // Inbound rules pause instead (rule_reports.hpp).
    if (is_of_rule(j.batch.from.report) || !pressure_.holds(s.id)) return passage::passes;
    if (const passage p = ask_for_room(j, item, s); p != passage::waits) return p;
    t.held_by = s.id;
  }
  t.is_over = t.added == 0 || t.receiver_count < matcher::first_page;
  if (!t.is_over) t.bound = s.id;
  return passage::waits;
}

void writer::add_delivery(const job& j, const publish_item& item, const subscriber& s,
                          const core::delivery& d, turn& t) {
  append_builder& b = t.call;
  ++t.added;
  t.has_added = true;
  if (j.batch.from.report)
    placed_.push_back({j.batch.from.report, item.slot, s.id, s.queue, b.count_of(s.queue),
                       item.msg->footprint()});
  if (!s.group.empty())
    return b.add_to_group(s.id, s.queue, d, affinity_of(co_.node(), s.group, item, j.batch.from));
  if (co_.node().observer && mqtt::has_message_id(item.msg->properties()))
    drops_.observe({item.msg, s.id, s.queue, b.count_of(s.queue)});
  b.add(s.id, s.queue, d, t.receiver_count, t.has_receipt);
}

void writer::add_session_write(const session_write& w, append_builder& b) {
  for (const uint16_t packet_id : w.forget) b.set_receipt(w.of.queue, packet_id, std::nullopt);
  if (const auto p = publishers_.find(w.client_id.view()); p != publishers_.end())
    for (const uint16_t packet_id : w.forget) p->second.inherited.erase(packet_id);
  for (const core::delivery& d : w.own) b.add(w.of.id, w.of.queue, d);
  if (w.is_last) progress_.remove(w.of.queue);
}

}  // namespace dunlin::inbox
