// inboxes.sql and retained_and_delayed.sql
#include <algorithm>
#include <cstdlib>

#include "base/invariant.hpp"
#include "tests/fakes/database/tables.hpp"

namespace dunlin::fakes {

using inbox::shared_store;

const tables::chunks& tables::chunks_of(int64_t queue) const {
  static const chunks none;
  const auto found = chunks_.find(queue);
  return found == chunks_.end() ? none : found->second;
}

tables::session* tables::find(const key& id, int64_t queue) {
  const auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.queue == queue ? &found->second : nullptr;
}

void tables::push(session& s, stored_chunk c) {
  s.at.next += c.count;
  s.messages += c.count;
  s.bytes += c.messages.size();
  chunks_[s.queue][s.at.next] = std::move(c);
}

tables::stored_chunk tables::remove(session& s, uint64_t last) {
  stored_chunk c = std::move(chunks_.at(s.queue).at(last));
  chunks_.at(s.queue).erase(last);
  s.messages -= c.count;
  s.bytes -= c.messages.size();
  return c;
}

inbox::match_result tables::match(const inbox::match_request& r) const {
  inbox::match_result result;
  for (const auto& [filter, after] : r.filters) {
    auto& found = result.emplace_back();
    for (auto at = subscriptions_.upper_bound({filter, after});
         at != subscriptions_.end() && at->first.first == filter && found.size() < r.page; ++at) {
      const subscription& s = at->second;
      found.push_back(
          {at->first.second, s.queue, s.wants, s.is == subscription::kind::group ? s.filter : ""});
    }
  }
  for (const key& id : r.clients) {
    auto& found = result.emplace_back();
    if (const auto s = sessions_.find(id); s != sessions_.end() && s->second.stored)
      found.push_back({id, s->second.queue, {{.qos = 2}}});
  }
  return result;
}

// As in the SQL, the owner's report of what it has freed is believed: check_accounts() verifies it.
bool tables::append_if_it_fits(session& s, const inbox::queue_change& c,
                               const inbox::queue_limits& l) {
  if (c.done.acked > s.at.acked) s.acked_at = now_ms_;
  s.at.acked = std::max(s.at.acked, c.done.acked);
  s.at.released = std::max(s.at.released, c.done.released);
  if (std::abs(c.done.pace) == s.claim) s.pace = c.done.pace;
  s.messages -= c.done.freed_messages;
  s.bytes -= c.done.freed_bytes;
  if (chunks& own = chunks_[s.queue]; c.done.freed_messages > 0)
    own.erase(own.upper_bound(c.done.acked_from), own.upper_bound(c.done.acked));
  lower_base(s, l);
  const uint64_t bytes_max = std::min(l.bytes_max, s.node ? room_.connected : room_.offline);
  const bool fits = c.count == c.exempt || (s.growth().bytes + c.pack.size() <= bytes_max &&
                                            s.growth().messages + c.count - c.exempt <=
                                                l.messages_max + (s.node ? l.window_max : 0));
  if (fits && c.count > 0) push(s, {c.count, c.expires_ms, c.pack});
  return fits;
}

// Returns how many of the messages it has appended.
uint32_t tables::append_to_full(session& s, const inbox::queue_change& c,
                                const inbox::queue_limits& l, inbox::append_result& result) {
  const uint64_t messages_max =
      s.base.messages + l.messages_max + c.exempt + (s.node ? l.window_max : 0);
  uint64_t room = s.base.bytes + (is_read(s) ? room_.connected : room_.offline);
  if (l.drops_oldest && s.node == 0) room = std::max(room, s.bytes);
  const uint64_t bytes_max = std::min(s.base.bytes + l.bytes_max, room);
  const uint64_t expired_before = result.expired, dropped_before = result.dropped;
  for (const auto& [last, k] : s.node ? chunks() : chunks_of(s.queue)) {
    if (last - k.count < s.at.sent) continue;
    const bool is_in_the_way =
        s.messages + c.count - k.count >= messages_max || s.bytes + c.pack.size() > bytes_max;
    if (k.expires_ms <= now_ms_)
      result.expired += k.count;
    else if (l.drops_oldest && c.pack.size() <= bytes_max && is_in_the_way)
      result.dropped += k.count;
    else
      break;
    remove(s, last);
    const chunks& left = chunks_of(s.queue);
    if (s.at.sent <= s.at.acked && (left.empty() || left.begin()->first > last))
      s.at.acked = s.at.sent = last;
  }
  const uint64_t most = messages_max * (l.drops_oldest ? 2 : 1);
  uint32_t taken = c.count;
  if (s.growth().bytes >= l.bytes_max || (s.bytes > 0 && s.bytes >= room) ||
      (room_.is_tight && !is_read(s) && s.bytes + c.pack.size() > room))
    taken = 0;
  else if (!l.drops_oldest || s.node != 0)
    taken = std::min<uint64_t>(taken, most - std::min(most, s.messages));
  if (taken > 0) push(s, {taken, c.expires_ms, c.pack});
  result.dropped += c.count - taken;
  s.expired.count += result.expired - expired_before;
  s.overflowed.count += result.dropped - dropped_before;
  return taken;
}

const inbox::group_capacity* tables::capacity_of(const session& s,
                                                 const inbox::queue_limits& l) const {
  if (!s.is_group || l.groups.empty()) return nullptr;
  for (const auto& [of, row] : subscriptions_)
    for (const inbox::group_capacity& g : l.groups)
      if (of.second == s.id && row.filter.starts_with(g.prefix)) return &g;
  return nullptr;
}

inbox::queue_limits tables::limits_of(const session& s, inbox::queue_limits l) const {
  if (const inbox::group_capacity* own = capacity_of(s, l)) {
    l.messages_max = own->most.messages;
    l.bytes_max = own->most.bytes;
    l.space_max = 0;
  }
  return l;
}

inbox::append_result::turn tables::find_next_member(const inbox::queue_change& c) const {
  std::vector<key> members;
  for (const auto& [of, b] : subscriptions_)
    if (of.first == c.id) members.push_back(of.second);
  std::ranges::rotate(members, std::ranges::upper_bound(members, c.last_member));
  members.resize(std::min<size_t>(members.size(), 64));
  for (const key& id : members)
    if (const auto s = sessions_.find(id); s != sessions_.end() && !s->second.expires)
      for (const postgresql::node_row& n : nodes_)
        if (n.id == s->second.node && !n.expelled) return {c.id, 0, id, n.id};
  return {c.id, 0, c.last_member, 0};
}

void tables::append_to_groups(const inbox::append_request& r, inbox::append_result& result) {
  std::map<session*, std::vector<const inbox::queue_change*>> by_group;
  for (const inbox::queue_change& c : r.groups)
    if (session* group = find(c.id, c.queue)) by_group[group].push_back(&c);
  for (const auto& [group, all] : by_group) {
    result.turns.push_back(find_next_member(*all.front()));
    result.turns.back().count = static_cast<uint32_t>(all.size());
    inbox::queue_limits l = limits_of(*group, r.limits);
    lower_base(*group, l);
    uint64_t bytes = group->growth().bytes;
    for (const inbox::queue_change* c : all) bytes += c->pack.size();
    const bool fits = group->growth().messages + all.size() <= l.messages_max &&
                      bytes <= std::min(l.bytes_max, room_.offline);
    if (l.drops_oldest && capacity_of(*group, l)) {
      l.messages_max = std::max(l.messages_max, group->messages);
      l.bytes_max = std::max(l.bytes_max, group->bytes);
    }
    if (!fits) raise_base(*group, false, l);
    const bool takes_all = fits || std::ranges::count(l.blocking_groups, group->id) > 0;
    const uint64_t before = group->at.next;
    for (const inbox::queue_change* c : all) {
      if (takes_all)
        push(*group, {1, c->expires_ms, c->pack});
      else
        append_to_full(*group, {.pack = c->pack, .count = 1, .expires_ms = c->expires_ms}, l,
                       result);
    }
    if (fits) raise_base(*group, true, l);
    if (!takes_all) result.short_of_room.emplace_back(group->queue, group->at.next - before);
  }
}

inbox::append_result tables::append(int32_t n, const inbox::append_request& r) {
  inbox::append_result result;
  std::map<int32_t, letter> letters;
  // The SQL would lock all rows for a group, and store a receipt without its skipped chunks.
  DUNLIN_INVARIANT(!r.skips_locked || (r.groups.empty() && r.receipts.empty()));
  if (on_append) on_append(r);
  room_ = room_of_queues(r.limits);
  for (size_t i = 0; i < r.queues.size(); ++i) {
    const inbox::queue_change& c = r.queues[i];
    session* s = find(c.id, c.queue);
    if (!s || (!s->stored && c.count > 0)) continue;
    if (r.skips_locked && locked.contains(c.id)) {
      result.skipped.push_back(c.queue);
      continue;
    }
    const bool fits = append_if_it_fits(*s, c, r.limits);
    if (!fits) raise_base(*s, false, r.limits);
    const uint32_t taken = fits ? c.count : append_to_full(*s, c, r.limits, result);
    if (!fits) result.short_of_room.emplace_back(s->queue, taken);
    const bool is_long = s->growth().messages > r.limits.messages_max / 2 ||
                         s->growth().bytes > std::min(r.limits.bytes_max, room_.connected) / 2;
    if (fits && taken > 0 && is_long && s->acked_at > now_ms_ - r.limits.grace_ms)
      result.crowded.push_back(s->queue);
    if (fits && taken > 0) raise_base(*s, true, r.limits);
    if (taken == 0 || s->node == 0) continue;
    result.owned.push_back({i, taken, s->at.next, s->node, s->claim});
    if (s->node == n) continue;
    letter& l = fits ? letters[s->node] : mail_[++letters_];
    l.node = s->node;
    l.appended.emplace_back(s->queue, s->at.next);
  }
  for (auto& [node, l] : letters) {
    mail_[++letters_] = std::move(l);
    result.mail.emplace_back(node, letters_);
  }
  append_to_groups(r, result);
  std::set<key> lagging;
  for (const auto* changes : {&r.queues, &r.groups})
    for (const inbox::queue_change& c : *changes)
      if (const session* s = find(c.id, c.queue); s && s->stored && c.count > 0)
        if (const auto q = lag_of(*s, r.limits, room_);
            q && !q->is_away && q->stored.exceeds(q->capacity / 2))
          lagging.insert(c.id);
  result.lagging.assign(lagging.begin(), lagging.end());
  for (const inbox::receipt_change& c : r.receipts) {
    if (c.through)
      received_[c.queue][c.packet_id] = {c.packet_id, *c.through};
    else
      received_[c.queue].erase(c.packet_id);
  }
  for (const int64_t id : r.read_mail) mail_.erase(id);
  return result;
}

inbox::poll_result tables::poll(int32_t n, const inbox::poll_request& r) const {
  constexpr size_t mail_max = 64;
  inbox::poll_result p{.routes_version = routes_version_};
  for (const auto& [id, l] : mail_) {
    if (!r.with_mail || l.node != n || p.more_mail || std::ranges::count(r.read_mail, id) > 0)
      continue;
    p.mail.push_back(id);
    p.more_mail = p.mail.size() >= mail_max;
    if (l.revoked) p.revoked.push_back(*l.revoked);
    if (l.freed) p.freed.push_back(*l.freed);
    for (const auto& [queue, last] : l.appended) p.announced.push_back({queue, last});
  }
  size_t poll_bytes = 0;
  for (const auto& [queue, after, pages] : r.fetches) {
    const chunks& all = chunks_of(queue);
    size_t messages = 0, bytes = 0;
    for (auto k = all.upper_bound(after); k != all.end(); ++k) {
      if (messages / pages >= shared_store::page_messages ||
          bytes / pages >= shared_store::page_bytes)
        break;
      const bool fits = poll_bytes < shared_store::poll_bytes;
      p.fetched.push_back({queue, k->first, fits ? k->second.count : 0, k->second.member,
                           fits ? k->second.messages : ""});
      poll_bytes += k->second.messages.size();
      messages += k->second.count;
      bytes += k->second.messages.size();
    }
  }
  for (const key& id : r.groups)
    if (const auto g = sessions_.find(id); g != sessions_.end() && g->second.messages > 0)
      p.groups.emplace_back(id, g->second.messages);
  return p;
}

inbox::take_result tables::take(int32_t n, const inbox::take_request& r) {
  const auto member = sessions_.find(r.member.id), group = sessions_.find(r.group);
  if (member == sessions_.end()) return {};
  session& m = member->second;
  if (m.claim != r.member.claim || m.node != n) return {};
  uint32_t count = 0;
  std::vector<std::string> copies;
  size_t bytes = 0;
  for (; group != sessions_.end() && count < r.count && group->second.messages > 0; ++count) {
    session& g = group->second;
    g.at.acked = g.at.sent = chunks_of(g.queue).begin()->first;
    stored_chunk c = remove(g, g.at.acked);
    c.origin = r.group;
    c.member = r.options;
    bytes += 4 + copies.emplace_back(c.messages).size();
    push(m, std::move(c));
  }
  if (bytes > 1800) copies.clear();  // the SQL counts those of the whole call
  return {count, m.at.next, false, std::move(copies)};
}

std::string tables::check_accounts() const {
  size_t unowned = 0;
  for (const auto& [queue, all] : chunks_) unowned += all.size();
  for (const auto& [id, s] : sessions_) {
    uint64_t messages = 0, bytes = 0;
    for (const auto& [last, c] : chunks_of(s.queue)) {
      if (last <= s.at.acked) return s.client_id + " keeps an acknowledged chunk";
      messages += c.count;
      bytes += c.messages.size();
      --unowned;
    }
    if (messages != s.messages || bytes != s.bytes)
      return s.client_id + " has " + std::to_string(messages) + " messages, and counts " +
             std::to_string(s.messages);
    if (s.at.acked > s.at.next) return s.client_id + " has acknowledged more than it has";
  }
  return unowned == 0 ? "" : "a chunk belongs to no session";
}

// -- retained and delayed messages ----------------------------------------------------------------

void tables::keep(int32_t n, const std::vector<inbox::retained_row>& retained,
                  const std::vector<inbox::delayed_row>& delayed) {
  for (const inbox::retained_row& row : retained) {
    ++retained_version_;
    if (retained_message& m = retained_[row.id]; row.stamp == 0 || row.stamp >= m.row.stamp)
      m = {row, retained_version_, n};
  }
  for (const inbox::delayed_row& row : delayed)
    delayed_[++delayed_ids_] = {.due = now_ms_ + int64_t{row.delay_s} * 1000,
                                .message = row.message};
}

inbox::retained_page tables::load_retained(int32_t n, int64_t after_version) const {
  std::map<int64_t, const retained_message*> newer;
  for (const auto& [id, m] : retained_)
    if (m.version > after_version) newer[m.version] = &m;
  inbox::retained_page page{.version = newer.empty() ? after_version : newer.rbegin()->first,
                            .is_last = true};
  for (const auto& [version, m] : newer)
    if (m->node != n) page.rows.push_back({.stamp = m->row.stamp, .message = m->row.message});
  return page;
}

std::vector<int64_t> tables::claim_delayed(int32_t n, const std::vector<int64_t>& published,
                                           bool more) {
  constexpr size_t delayed_max = 64;
  for (const int64_t id : published) delayed_.erase(id);
  std::erase_if(retained_, [&](const auto& i) { return i.second.row.expires_ms <= now_ms_; });
  std::set<std::pair<int64_t, int64_t>> due;
  for (const auto& [id, m] : delayed_)
    if (more && m.due <= now_ms_ && (m.node == 0 || is_expelled(m.node))) due.emplace(m.due, id);
  std::vector<int64_t> ids;
  for (auto at = due.begin(); at != due.end() && ids.size() < delayed_max; ++at) {
    delayed_.at(at->second).node = n;
    ids.push_back(at->second);
  }
  return ids;
}

std::vector<inbox::queue_progress> tables::find_long_queues(const std::vector<key>& ids,
                                                            const inbox::queue_limits& all) const {
  std::vector<inbox::queue_progress> found;
  for (size_t i = 0; i < ids.size(); ++i) {
    const auto at = sessions_.find(ids[i]);
    if (at == sessions_.end()) continue;
    const session& s = at->second;
    const inbox::queue_limits l = limits_of(s, all);
    if ((s.node != 0 || s.is_group) && s.growth().exceeds({l.messages_max / 2, l.bytes_max / 2}) &&
        !(l.drops_oldest && s.messages >= l.messages_max))
      found.push_back({i, s.at.next - s.messages});
  }
  return found;
}

// Messages have no affinity here, so no member blocks a group.
std::optional<inbox::lagging_queue> tables::lag_of(const session& s, const inbox::queue_limits& all,
                                                   const queue_room& room) const {
  const inbox::queue_limits l = limits_of(s, all);
  const uint64_t bytes_max = std::min(l.bytes_max, std::max<uint64_t>(room.connected, 1 << 20));
  if (!s.growth().exceeds({l.messages_max / 8, bytes_max / 8})) return std::nullopt;
  bool is_away = true, keeps_up = false;
  const auto add_receiver = [&](const session& i) {
    if (i.node == 0 || is_expelled(i.node)) return;
    is_away = false;
    keeps_up = keeps_up || i.pace == i.claim;
  };
  add_receiver(s);
  for (const auto& [of, subscription] : subscriptions_)
    if (s.is_group && of.first == s.id && of.second != inbox::declaring_member.id)
      add_receiver(sessions_.at(of.second));
  if (!is_away && !keeps_up) return std::nullopt;
  const uint64_t removed = std::max(s.at.acked, s.at.next - s.messages);
  return inbox::lagging_queue{
      .removed = removed,
      .unfinished = (core::amount{s.at.next - removed} - (s.length() - s.growth())).messages,
      .stored = s.growth(),
      .capacity = {l.messages_max + (s.node == 0 || l.drops_oldest ? 0 : l.window_max), bytes_max},
      .is_away = is_away,
      .name = s.client_id};
}

std::vector<inbox::lagging_queue> tables::find_lagging_queues(const std::vector<key>& ids,
                                                              const inbox::queue_limits& l) const {
  const queue_room room = room_of_queues(l);
  std::vector<inbox::lagging_queue> found;
  for (size_t i = 0; i < ids.size(); ++i)
    if (const auto s = sessions_.find(ids[i]); s != sessions_.end())
      if (auto q = lag_of(s->second, l, room)) found.emplace_back(std::move(*q)).index = i;
  return found;
}

std::vector<std::string> tables::load_delayed(const std::vector<int64_t>& ids) const {
  std::map<std::pair<int64_t, int64_t>, std::string> found;
  for (const int64_t id : ids)
    if (const auto m = delayed_.find(id); m != delayed_.end())
      found[{m->second.due, id}] = m->second.message;
  std::vector<std::string> messages;
  messages.reserve(found.size());
  for (auto& [order, message] : found) messages.push_back(std::move(message));
  return messages;
}

}  // namespace dunlin::fakes
