#include "broker/routing/admission/crowded_groups.hpp"

#include <algorithm>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/admission/gate_table.hpp"

namespace dunlin {

bool crowded_groups::group::is_hashed() const {
  return known.strategy == core::share_strategy::hash_client ||
         known.strategy == core::share_strategy::hash_topic;
}

bool crowded_groups::group::are_all_away() const {
  return std::ranges::all_of(members, [](const auto& m) { return m.second->gate.last().is_away; });
}

core::queue_gate::sample crowded_groups::group::sum() const {
  core::queue_gate::sample all{.is_away = are_all_away(), .is_closed = true};
  for (const auto& [id, member] : members) {
    const core::queue_gate::sample& s = member->gate.last();
    if (s.is_away != all.is_away) continue;
    all.length += s.length;
    all.capacity += s.capacity;
    all.may_overflow |= s.may_overflow;
    all.is_closed &= s.is_closed;
    all.nodes = std::max(all.nodes, s.nodes);
  }
  return all;
}

void crowded_groups::move_member(const listed_gate& member, const gate_interests& former) {
  for (const gate_interests::filter& f : member.interests.filters)
    if (mqtt::parse_shared(f.text)) groups_[f.text].members.emplace(member.status->id, &member);
  for (const gate_interests::filter& f : former.filters) {
    const auto g = groups_.find(f.text);
    if (g == groups_.end() || std::ranges::count(member.interests.filters, f) > 0) continue;
    g->second.members.erase(member.status->id);
    update_listing(g->first, g->second);
    if (g->second.members.empty()) groups_.erase(g);
  }
}

void crowded_groups::set_members(const group_members& m) {
  const auto g = groups_.find(mqtt::shared_filter{m.name.view(), m.filter.view()}.text());
  if (g == groups_.end()) return m.is_listed->store(false);
  group_members& known = g->second.known;
  if (known.strategy != m.strategy || (g->second.is_hashed() && known.hashes != m.hashes))
    admission_.note_changed_table();
  known = m;
  update_listing(g->first, g->second);
}

void crowded_groups::update_listing(const std::string& text, group& g) {
  const auto crowded = static_cast<size_t>(std::ranges::count(
      g.members, g.are_all_away(), [](const auto& m) { return m.second->gate.last().is_away; }));
  const bool is_listed =
      !g.known.hashes.empty() && crowded >= (g.is_hashed() ? 1 : g.known.hashes.size());
  if (g.known.is_listed) g.known.is_listed->store(is_listed);
  const bool needs_gate = is_listed && !g.is_hashed();
  if (needs_gate && !g.gate) g.gate = &admission_.list(text, g.sum());
  if (!needs_gate && g.gate) admission_.unlist(std::exchange(g.gate, nullptr)->status->id);
}

void crowded_groups::report(const listed_gate& member) {
  if (groups_.empty()) return;
  for (const gate_interests::filter& f : member.interests.filters) {
    const auto g = groups_.find(f.text);
    if (g == groups_.end() || !g->second.gate) continue;
    core::queue_gate::sample s = g->second.sum();
    const core::queue_gate::sample& own = member.gate.last();
    if (own.is_away != s.is_away) continue;
    s.drained = own.drained;
    s.stands = own.stands;
    admission_.report(g->second.gate->status->id, s);
  }
}

bool crowded_groups::is_awaited(const listed_gate& member) const {
  return !groups_.empty() && std::ranges::any_of(member.interests.filters, [this](const auto& f) {
    const auto g = groups_.find(f.text);
    return g != groups_.end() && g->second.gate && g->second.gate->gate.is_slowing();
  });
}

void crowded_groups::add_to(gate_table& table) const {
  for (const auto& [text, g] : groups_) {
    if (g.gate) table.add(g.gate->status, g.known.filter.view(), false);
    if (!g.is_hashed() || g.known.hashes.empty()) continue;
    absl::flat_hash_map<uint64_t, gate_ptr> gates;
    for (const auto& [id, member] : g.members)
      gates.emplace(stable_hash(member->status->name), member->status);
    std::vector<gate_table::member> members;
    members.reserve(g.known.hashes.size());
    for (const uint64_t hash : g.known.hashes) members.push_back({hash, gates[hash]});
    table.add_hashed(g.known.filter.view(), g.known.strategy, std::move(members));
  }
}

}  // namespace dunlin
