#include "broker/modes/postgresql/inbox/groups/groups.hpp"

#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::inbox {

void groups::join(const grant& of, const std::string& text, std::string options,
                  bool is_persistent) {
  const key id = group_key(text);
  const seat* former = seat_of(id, of.queue);
  member_holdings holds = former ? former->holds : member_holdings{};
  leave(of.queue, id);
  member& m = members_[of.queue];
  m.of = of;
  m.groups.push_back(id);
  group& g = groups_[id];
  if (const auto parts = mqtt::parse_shared(text); parts && g.seats.empty()) {
    g = {text, std::string(parts->group), std::string(parts->filter),
         core::share_of(parts->group, parts->filter)};
    g.drops_written = co_.node().share_drops.of(g.share);
  }
  g.seats.push_back({of.queue, std::move(options), is_persistent, std::move(holds)});
  co_.reader().poll_soon();
}

void groups::leave(int64_t queue, const std::string& text) { leave(queue, group_key(text)); }

void groups::leave(int64_t queue, const key& id) {
  if (const auto m = members_.find(queue); m != members_.end()) std::erase(m->second.groups, id);
  const auto g = groups_.find(id);
  if (g == groups_.end()) return;
  std::erase_if(g->second.seats, [&](const seat& s) { return s.queue == queue; });
  if (!g->second.seats.empty()) return;
  write_drops(id, g->second);
  if (g->second.assigned > 0) wake_all_nodes();
  groups_.erase(g);
}

void groups::remove_member(int64_t queue) {
  if (const auto m = members_.extract(queue))
    for (const key& id : m.mapped().groups) leave(queue, id);
}

groups::seat* groups::seat_of(const key& id, int64_t queue) {
  const auto g = groups_.find(id);
  if (g == groups_.end()) return nullptr;
  const auto s = std::ranges::find(g->second.seats, queue, &seat::queue);
  return s == g->second.seats.end() ? nullptr : &*s;
}

uint32_t groups::member_messages_max(const group& g) const {
  const shared_queue_settings* q = co_.node().in_force().topics.queue_of(g.name);
  return q ? q->member_messages_max : 0;
}

void groups::set_room(const requests::offer_room& r) {
  member& m = members_[r.queue];
  m.next = std::max(m.next, r.next);
  m.limit = r.limit;
  m.ahead = r.ahead;
  changed_ = true;
  for (const auto& [share, unfinished] : r.unfinished)
    for (const key& id : m.groups)
      if (groups_.at(id).share == share)
        seat_of(id, r.queue)->holds.report(r.position, r.next, unfinished);
}

// The row of a group has the cluster's count, which outlasts this node.
void groups::write_drops(const key& id, group& g) {
  const uint64_t now = co_.node().share_drops.of(g.share);
  if (const uint64_t before = std::exchange(g.drops_written, now); now > before)
    co_.writer().drops().add({.id = id, .count = now - before, .last_reason = "member"});
}

void groups::tick() {
  constexpr uint64_t drops_interval_ms = 1000;
  absent_.tick();
  if (co_.home().now_ms() < next_drops_ms_) return;
  next_drops_ms_ = co_.home().now_ms() + drops_interval_ms;
  for (auto& [id, g] : groups_) write_drops(id, g);
}

std::vector<key> groups::to_poll() const {
  std::vector<key> ids;
  if (groups_.empty()) return ids;
  const auto routes = co_.node().inboxes->routes.load();
  for (const auto& [id, g] : groups_)
    if (routes->has_group(g.text)) ids.push_back(id);
  return ids;
}

std::vector<key> groups::lasting() const {
  std::vector<key> ids;
  for (const auto& [id, g] : groups_)
    if (std::ranges::any_of(g.seats, &seat::is_persistent) ||
        co_.node().in_force().topics.declares(g.name, g.filter))
      ids.push_back(id);
  return ids;
}

void groups::has_messages(const key& id, uint64_t count) {
  if (const auto g = groups_.find(id); g != groups_.end()) g->second.messages = count;
  changed_ = true;
}

void groups::has_turn(const key& id, uint64_t count) {
  const auto g = groups_.find(id);
  if (g == groups_.end()) return wake_all_nodes();
  g->second.assigned += count;
  changed_ = true;
}

void groups::wake_all_nodes() const {
  co_.reader().poll_soon();
  co_.shared().poke({}, {});
}

// In equal parts, beginning after the member that got the last one.
void groups::share_out(const key& id, group& g, std::vector<take_request>& requests) {
  const size_t first = g.turn;
  uint64_t wanted = std::min(g.messages, take_max);
  // Without a backlog, a message should wait for whichever member is free first.
  const uint64_t backlog_min =
      std::min<uint64_t>(shared_store::page_messages, co_.node().limits().queue_messages_max() / 4);
  const uint64_t ahead_max = g.messages < backlog_min ? 0 : g.messages / 2 / g.seats.size();
  const uint32_t held_max = member_messages_max(g);
  for (size_t i = 0; i < g.seats.size() && wanted > 0; ++i) {
    seat& s = g.seats[(first + i) % g.seats.size()];
    member& m = members_.at(s.queue);
    const size_t left = g.seats.size() - i;
    const uint64_t limit = m.limit + std::min(m.ahead, ahead_max);
    uint64_t count =
        std::min<uint64_t>((wanted + left - 1) / left, limit - std::min(limit, m.next));
    if (held_max > 0) count = std::min(count, s.holds.room(held_max));
    if (count == 0) continue;
    requests.push_back({id, m.of, static_cast<uint32_t>(count), s.options});
    s.is_taking = true;
    m.next += count;
    g.messages -= count;
    wanted -= count;
    g.turn = first + i + 1;
  }
}

void groups::flush() {
  if (taking_ || !std::exchange(changed_, false)) return;
  std::vector<take_request> requests;
  bool lacks_room = false;
  for (auto& [id, g] : groups_) {
    const uint64_t assigned = std::exchange(g.assigned, 0);
    g.messages += assigned;
    share_out(id, g, requests);
    lacks_room = lacks_room || (assigned > 0 && g.messages > 0);
  }
  if (lacks_room) wake_all_nodes();
  if (requests.empty()) return;
  taking_ = true;
  auto done = co_.reply<std::vector<take_result>>([this, requests](const auto& results) {
    taking_ = false;
    changed_ = true;
    taken(requests, results);
  });
  co_.store().take(std::move(requests), co_.writer().limits(), std::move(done));
}

void groups::taken(const std::vector<take_request>& requests,
                   const std::vector<take_result>& results) {
  bool wakes_others = false;
  for (size_t i = 0; i < requests.size(); ++i) {
    const take_request& r = requests[i];
    const bool has_left = results[i].next == 0;  // so it could not use its turn
    wakes_others = wakes_others || results[i].dealt || has_left;
    const auto m = members_.find(r.member.queue);
    if (m == members_.end() || m->second.of.claim != r.member.claim) continue;
    m->second.next = results[i].next;
    seat* s = seat_of(r.group, r.member.queue);
    if (s && member_messages_max(groups_.at(r.group)))
      s->holds.add(results[i].count, results[i].next);
    if (results[i].count < r.count) has_messages(r.group, 0);
    // A member that has left during the call may have returned the messages by now.
    const bool has_stayed = s && std::exchange(s->is_taking, false);
    uint64_t last = results[i].next - results[i].count;
    if (has_stayed)
      for (const std::string& copy : results[i].copies)
        co_.reader().announce({r.member.queue, ++last, 1, r.options, copy});
    if (last < results[i].next)
      co_.reader().announce({.queue = r.member.queue, .last = results[i].next});
  }
  if (wakes_others) wake_all_nodes();
}

}  // namespace dunlin::inbox
