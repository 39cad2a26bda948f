// nodes.sql, sessions.sql and subscriptions.sql
#include <algorithm>
#include <functional>

#include "broker/mqtt/topic.hpp"
#include "tests/fakes/database/tables.hpp"

namespace dunlin::fakes {

using inbox::claim_outcome;

constexpr int64_t will_grace_ms = int64_t{inbox::shared_store::default_will_grace_s} * 1000;

int32_t tables::join(std::string name) {
  nodes_.push_back({.id = static_cast<int32_t>(nodes_.size() + 1), .name = std::move(name)});
  return nodes_.back().id;
}

inbox::cluster_view tables::beat(int32_t n, int64_t routes_seen) {
  postgresql::node_row& row = nodes_.at(n - 1);
  ++row.beat;
  row.routes_seen = std::max(row.routes_seen, routes_seen);
  const bool timed_messages =
      std::ranges::any_of(delayed_,
                          [&](const auto& i) { return i.second.due <= now_ms_ + 1000; }) ||
      std::ranges::any_of(retained_,
                          [&](const auto& i) { return i.second.row.expires_ms <= now_ms_; });
  return {n,
          nodes_,
          routes_version_,
          {.retained = retained_version_, .timed_messages = timed_messages}};
}

bool tables::expel(int32_t n, std::optional<int64_t> seen) {
  postgresql::node_row& row = nodes_.at(n - 1);
  if (row.expelled || row.beat != seen.value_or(row.beat)) return false;
  row.expelled = true;
  expelled_at_[n] = now_ms_;
  return true;
}

void tables::return_to_group(session& member, const std::vector<uint64_t>& lasts, session& group,
                             bool to_front) {
  const uint64_t end = group.at.next;
  to_front = to_front && group.at.acked >= lasts.size();
  if (to_front) group.at.next = group.at.sent = group.at.acked -= lasts.size();
  for (const uint64_t last : lasts) {
    stored_chunk c = remove(member, last);
    push(group, {c.count, c.expires_ms, std::move(c.messages)});
  }
  if (to_front) group.at.next = end;
}

void tables::give_back(session& s, bool ends, const std::optional<key>& only_group) {
  const bool is_member = std::ranges::any_of(subscriptions_, [&](const auto& i) {
    return i.second.queue == s.queue && i.second.is == subscription::kind::member;
  });
  if (!is_member && (s.flags & inbox::has_left_group) == 0) return;
  std::map<key, std::vector<uint64_t>> by_group;
  for (const auto& [last, c] : chunks_of(s.queue)) {
    if (!c.origin || last <= (ends ? s.at.acked : s.at.sent)) continue;
    if (only_group && c.origin != only_group) continue;
    const auto group = sessions_.find(*c.origin);
    const bool may_have_arrived =
        last <= s.at.sent && std::min<int>(c.member[0], c.messages[0] & 3) == 2;
    if (may_have_arrived || group == sessions_.end()) continue;
    by_group[group->first].push_back(last);
  }
  for (const auto& [id, lasts] : by_group) return_to_group(s, lasts, sessions_.at(id), !ends);
}

std::vector<inbox::absent_member> tables::find_absent_members(
    const std::vector<key>& groups) const {
  std::vector<inbox::absent_member> found;
  for (const key& group : groups)
    for (const auto& [id, s] : sessions_) {
      const bool has_left = s.left_groups.first == s.claim && s.left_groups.second.contains(group);
      if (s.node == 0 && s.at.sent > s.at.acked && s.messages > 0 &&
          (has_left || subscriptions_.contains({group, id})))
        found.push_back({group, id, s.claim});
    }
  return found;
}

int64_t tables::return_held(const inbox::absent_member& m) {
  const auto found = sessions_.find(m.id);
  if (found == sessions_.end() || found->second.claim != m.claim || found->second.node != 0)
    return 0;
  const bool has_taker = std::ranges::any_of(subscriptions_, [&](const auto& i) {
    const auto& [group, member] = i.first;
    return group == m.group && member != m.id && i.second.wants.options.qos > 0 &&
           (member == inbox::declaring_member.id || sessions_.at(member).stored);
  });
  const uint64_t before = found->second.messages;
  if (has_taker) give_back(found->second, true, m.group);
  return static_cast<int64_t>(before - found->second.messages);
}

void tables::return_unsent(const inbox::subscription_change& c, const key& group) {
  session* member = find(c.of.id, c.of.queue);
  const auto to = sessions_.find(group);
  if (!member) return;
  if (std::ranges::any_of(chunks_of(c.of.queue),
                          [&](const auto& k) { return k.second.origin == group; }))
    member->flags |= inbox::has_left_group;
  if (to == sessions_.end()) return;
  std::vector<uint64_t> lasts;
  for (const auto& [last, k] : chunks_of(c.of.queue))
    if (k.origin == group && last > c.unsent_from &&
        (last > member->at.sent || std::min<int>(k.member[0], k.messages[0] & 3) < 2))
      lasts.push_back(last);
  return_to_group(*member, lasts, to->second, true);
}

void tables::free_finished(session& s, const std::vector<inbox::position_range>& ranges) {
  if (ranges.empty()) return;
  for (const auto& [last, k] : chunks(chunks_of(s.queue))) {
    const inbox::position_range own(last - k.count, last);
    if (std::ranges::any_of(
            ranges, [&](const auto& r) { return r.first <= own.first && own.second <= r.second; }))
      remove(s, last);
  }
}

void tables::drop_group_if_unused(const key& id) {
  const auto group = sessions_.find(id);
  const auto member = subscriptions_.lower_bound({id, key{}});
  if (group == sessions_.end() || (member != subscriptions_.end() && member->first.first == id))
    return;
  note_session_end(group->second);
  std::erase_if(subscriptions_, [&](const auto& i) { return i.first.second == id; });
  chunks_.erase(group->second.queue);
  sessions_.erase(group);
}

void tables::drop_queue(session& s) {
  give_back(s, true);
  note_session_end(s);
  std::vector<key> groups;
  std::erase_if(subscriptions_, [&](const auto& i) {
    if (i.first.second != s.id) return false;
    if (i.second.is == subscription::kind::member) groups.push_back(i.first.first);
    return true;
  });
  chunks_.erase(s.queue);
  received_.erase(s.queue);
  s.messages = s.bytes = 0;
  for (const key& id : groups) drop_group_if_unused(id);
}

void tables::disconnected(session& s) const {
  const int64_t expires =
      s.expiry_s == ~0u ? inbox::never_ms : now_ms_ + int64_t{s.expiry_s} * 1000;
  s.expires = expires;
  s.will_due = std::min(now_ms_ + int64_t{s.will_delay_s} * 1000, expires);
}

void tables::orphaned(session& s) const {
  if (s.expires) return;
  s.at.sent = s.stored ? std::min(s.at.next, std::max(s.at.sent, s.at.acked + 65'535)) : s.at.next;
  s.flags |= inbox::sent_is_estimate;
  disconnected(s);
}

void tables::park(session& s) {
  for (const int32_t node : std::exchange(s.waiting, {}))
    mail_[++letters_] = {.node = node, .freed = s.id};
  s.node = 0;
  if (s.expires.value_or(inbox::never_ms) > now_ms_) {
    give_back(s, (s.flags & inbox::out_of_step) != 0);
    s.left_groups = {s.claim, {}};
    if ((s.flags & inbox::has_left_group) == 0) return;
    for (const auto& [last, c] : chunks_of(s.queue))
      if (c.origin && last <= s.at.sent) s.left_groups.second.insert(*c.origin);
    return;
  }
  drop_queue(s);
  s.stored = false;
  s.at.acked = s.at.next;
  if (s.will.empty()) sessions_.erase(key(s.id));
}

// For a session that no live node owns.
claim_outcome tables::take_over(session& s, const inbox::claim_request& c, int64_t number) {
  if (!s.will.empty() && received_[s.queue].contains(0)) {
    if (s.node != 0) orphaned(s);
    return claim_outcome::will_first;
  }
  session next = s;
  if (!next.expires) next.will.clear();
  if (next.node != 0) orphaned(next);
  const bool is_of_other_user =
      c.same_user_only && !s.user_name.empty() && s.user_name != c.user_name;
  const bool keeps = s.stored && !c.clean_start && next.expires > now_ms_ && !is_of_other_user;
  if (!next.will.empty() && (next.flags & inbox::will_is_soft) == 0 &&
      (!keeps || next.will_due <= now_ms_))
    return claim_outcome::will_first;
  std::string cancelled = std::move(s.will);
  const int64_t cancelled_due = next.will_due;
  s = std::move(next);
  if (!keeps) {
    drop_queue(s);
    s = {.id = s.id, .queue = number, .stored = c.expiry_s > 0, .acked_at = s.acked_at};
  }
  s.flags &= ~inbox::will_is_soft;
  s.expires.reset();
  s.waiting.clear();
  s.pace = number;
  if (keeps) s.former_expiry_s = s.expiry_s;
  s.expiry_s = c.expiry_s;
  s.will_delay_s = c.will_delay_s;
  s.client_id = c.client_id;
  s.user_name = c.user_name;
  s.will = c.will;
  s.former_will = std::move(cancelled);
  s.will_due = cancelled_due;
  return keeps ? claim_outcome::resumed : claim_outcome::created;
}

inbox::claim_result tables::claim(int32_t n, const inbox::claim_request& c) {
  const int64_t number = ++claims_;
  session& s = sessions_.try_emplace(c.id, session{.id = c.id}).first->second;
  const int32_t owner = s.node;
  if (s.claim > c.known_claim) return {claim_outcome::outdated, owner, {s.id, s.queue, number}};
  if (owner != 0 && may_write(owner)) {
    if (owner != n) {
      s.waiting.insert(n);
      mail_[++letters_] = {.node = owner, .revoked = inbox::grant{.id = s.id, .claim = s.claim}};
    }
    return {claim_outcome::busy, owner, {s.id, s.queue, number}};
  }
  const claim_outcome outcome = take_over(s, c, number);
  s.node = n;
  s.claim = number;
  return {outcome, owner, {s.id, s.queue, number}};
}

std::vector<inbox::session_row> tables::load(const std::vector<key>& ids) const {
  std::vector<inbox::session_row> rows;
  for (const key& id : ids) {
    const auto found = sessions_.find(id);
    if (found == sessions_.end()) continue;
    const session& s = found->second;
    rows.push_back({id, s.client_id, s.user_name, s.expiry_s, s.flags, s.at, s.will});
    rows.back().messages = s.messages;
    if ((s.flags & inbox::has_resume_state) != 0) rows.back().resume = s.resume;
    for (const auto& [which, i] : subscriptions_)
      if (i.queue == s.queue && !s.expires)
        rows.back().subscriptions.emplace_back(i.filter, i.wants);
    if (const auto receipts = received_.find(s.queue); receipts != received_.end())
      for (const auto& [packet_id, r] : receipts->second) rows.back().receipts.push_back(r);
  }
  return rows;
}

std::vector<int32_t> tables::release(int32_t n, const std::vector<inbox::release_request>& all) {
  std::set<int32_t> waiting;
  for (const inbox::release_request& r : all) {
    const auto found = sessions_.find(r.of.id);
    if (found == sessions_.end()) continue;
    session& s = found->second;
    if (s.claim != r.of.claim || s.node != n) continue;
    if (!s.will.empty()) received_[s.queue].erase(0);
    if (!r.keeps_will) s.will.clear();
    if (r.had_client) {
      for (const chunks& own = chunks_[s.queue]; !own.empty() && own.begin()->first <= r.at.acked;)
        remove(s, own.begin()->first);
      s.at = {s.at.next, std::max(s.at.acked, r.at.acked), std::max(s.at.released, r.at.released),
              r.at.sent};
      free_finished(s, r.finished);
      s.resume = r.resume;
      s.flags = r.flags;
      s.expiry_s = r.expiry_s;
      disconnected(s);
      const int64_t delay_s = std::max<int64_t>(int64_t{s.will_delay_s} - r.will_waited_s, 0);
      s.will_due = std::min(s.will_due, now_ms_ + delay_s * 1000);
      if ((s.flags & inbox::will_is_soft) != 0)
        s.will_due = std::max(s.will_due, now_ms_ + will_grace_ms);
    } else if (!s.expires) {
      const int64_t former_due = s.will_due;
      s.stored = s.former_expiry_s.has_value();
      s.expiry_s = s.former_expiry_s.value_or(0);
      disconnected(s);
      s.will = s.former_will;
      s.will_due = std::max(std::min(former_due, s.expires.value_or(0)), now_ms_ + will_grace_ms);
      if (!s.will.empty()) s.flags |= inbox::will_is_soft;
    }
    waiting.insert(s.waiting.begin(), s.waiting.end());
    park(s);
  }
  for (const inbox::release_request& r : all)
    for (auto& [packet_id, receipt] : received_[r.of.queue])
      receipt.routed = receipt.routed || std::ranges::count(r.routed, packet_id) > 0;
  return {waiting.begin(), waiting.end()};
}

// As groups_of() in the SQL.
bool tables::has_groups(const session& s) const {
  using kind = subscription::kind;
  const auto is_group = [](const auto& i) { return i.second.is == kind::group; };
  const auto is_membership = [&s](const auto& i) {
    return i.second.queue == s.queue && i.second.is == kind::member;
  };
  const auto is_taken = [&s](const auto& i) {
    return i.second.origin && i.first > s.at.acked && (s.node != 0 || i.first <= s.at.sent);
  };
  return std::ranges::any_of(subscriptions_, is_group) &&
         (std::ranges::any_of(subscriptions_, is_membership) ||
          ((s.flags & inbox::has_left_group) != 0 &&
           std::ranges::any_of(chunks_of(s.queue), is_taken)));
}

inbox::sweep_result tables::sweep(int32_t n) {
  const auto is_gone = [&](int32_t node) {
    return is_expelled(node) && expelled_at_.at(node) + will_grace_ms <= now_ms_;
  };
  std::vector<key> due;
  for (const auto& [id, s] : sessions_)
    if (is_gone(s.node) || (s.node == 0 && !s.is_group &&
                            (s.will.empty() ? s.expires.value_or(0) : s.will_due) <= now_ms_))
      due.push_back(id);
  inbox::sweep_result result;
  const auto is_member = [this](const key& id) { return has_groups(sessions_.at(id)); };
  result.more = std::ranges::any_of(due, is_member);  // they get a call of their own
  if (result.more) std::erase_if(due, std::not_fn(is_member));
  for (const key& id : due) {
    session& s = sessions_.at(id);
    orphaned(s);
    if (s.will.empty() || s.will_due > now_ms_) {
      park(s);
      continue;
    }
    s.node = n;
    s.claim = ++claims_;
    result.claimed.push_back({id, s.queue, s.claim});
  }
  if (!result.more) std::erase_if(mail_, [&](const auto& i) { return is_gone(i.second.node); });
  return result;
}

bool tables::has_pending_wills() const {
  return std::ranges::any_of(sessions_, [this](const auto& entry) {
    const session& s = entry.second;
    return !s.will.empty() && (s.expires || is_expelled(s.node));
  });
}

int64_t tables::subscribe(const std::vector<inbox::subscription_change>& changes) {
  const int64_t next_version = routes_version_ + 1;
  using kind = subscription::kind;
  for (const inbox::subscription_change& c : changes) {
    const auto shared = mqtt::parse_shared(c.filter);
    const key id = shared ? inbox::group_key(c.filter) : postgresql::key_of(c.filter);
    if (!c.wanted) {
      subscriptions_.erase({id, c.of.id});
      if (c.is_revoked) sessions_.at(c.of.id).flags |= inbox::out_of_step;
      if (shared) return_unsent(c, id);
      if (shared) drop_group_if_unused(id);
      continue;
    }
    if (shared && !sessions_.contains(id)) {
      constexpr uint64_t first = 1 << 24;  // first_group_position()
      sessions_[id] = {.id = id,
                       .queue = ++claims_,
                       .at = {.next = first, .acked = first, .sent = first},
                       .stored = true,
                       .is_group = true};
      subscriptions_[{postgresql::key_of(shared->filter), id}] = {
          claims_, {{.qos = 2, .retain_as_published = true}}, c.filter, kind::group, id};
    }
    subscriptions_[{id, c.of.id}] = {c.of.queue, *c.wanted, c.filter,
                                     shared ? kind::member : kind::plain};
    if (!c.route) continue;
    const key route = inbox::route_key(*c.route);
    subscriptions_.at({id, c.of.id}).route = route;
    if (routes_.try_emplace(route, next_version, *c.route).second) routes_version_ = next_version;
  }
  return routes_version_;
}

int64_t tables::prune_routes() {
  std::set<std::optional<key>> used;
  for (const auto& [id, s] : subscriptions_) used.insert(s.route);
  if (std::erase_if(routes_, [&](const auto& r) { return !used.contains(r.first); }) > 0)
    pruned_version_ = ++routes_version_;
  return routes_version_;
}

inbox::route_update tables::load_routes(int64_t after_version) const {
  inbox::route_update u{.version = routes_version_, .replaces = pruned_version_ > after_version};
  for (const auto& [id, r] : routes_)
    if (u.replaces || r.first > after_version) u.added.push_back(r.second);
  return u;
}

}  // namespace dunlin::fakes
