#include "broker/api/share_directory.hpp"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <utility>

#include "broker/api/gather.hpp"
#include "broker/config/settings/group_defaults.hpp"

namespace dunlin::api {
namespace {

void add_node_figures(const Share& from, Share& to) {
  to.set_queued_messages(to.queued_messages() + from.queued_messages());
  to.set_queued_bytes(to.queued_bytes() + from.queued_bytes());
  to.set_held_messages(to.held_messages() + from.held_messages());
  to.set_connected_members(to.connected_members() + from.connected_members());
  to.set_offline_members(to.offline_members() + from.offline_members());
  to.set_dropped(to.dropped() + from.dropped());
  to.mutable_members()->MergeFrom(from.members());
}

// The database does not know what was sent, or what a group without a queue has delivered.
void use_stored_figures(const Share& stored, Share& to) {
  const Share in_memory = std::exchange(to, stored);
  to.set_held_messages(std::max(to.held_messages(), in_memory.held_messages()));
  std::map<std::string_view, const ShareMember*> by_id;
  for (const ShareMember& m : in_memory.members()) by_id[m.client_id()] = &m;
  for (ShareMember& m : *to.mutable_members())
    if (const auto known = by_id.find(m.client_id()); known != by_id.end()) {
      m.set_held_messages(std::max(m.held_messages(), known->second->held_messages()));
      m.set_in_flight(known->second->in_flight());
    }
}

// Both pages begin at the same place, so the first `most` entries of their union are complete.
Shares join_shares(Shares all, const Shares& more, size_t most,
                   void (*combine)(const Share&, Share&)) {
  std::map<std::string, Share> by_place;
  for (Share& s : *all.mutable_shares()) by_place[share_place(s)].Swap(&s);
  for (const Share& s : more.shares())
    if (const auto [at, is_new] = by_place.try_emplace(share_place(s), s); !is_new)
      combine(s, at->second);
  const bool has_more = by_place.size() > most || !all.next().empty() || !more.next().empty();
  all.clear_shares();
  for (auto& [place, s] : by_place) {
    if (static_cast<size_t>(all.shares_size()) == most) break;
    all.add_shares()->Swap(&s);
    if (has_more) all.set_next(place);
  }
  all.mutable_not_heard()->MergeFrom(more.not_heard());
  return all;
}

task<Shares> shares_of_other_nodes(provider& p, share_query q) {
  request r{.method = "GET",
            .path = q.name.empty() ? "/api/v1/shares" : "/api/v1/shares/" + percent_encode(q.name),
            .query = {{"from", q.after}, {"max", std::to_string(q.most)}}};
  if (!q.filter.empty()) r.query["filter"] = q.filter;
  const auto others = co_await gather<Shares>(p, std::move(r));
  Shares all;
  for (const auto& [node, there] : others.responses)
    all = join_shares(std::move(all), there, q.most, add_node_figures);
  for (const std::string& node : others.not_heard) all.add_not_heard(node);
  co_return all;
}

Shares with_settings(const provider& p, Shares all) {
  const auto configuration = p.configuration();
  const proto::Topics& topics = configuration->values.topics();
  for (Share& s : *all.mutable_shares()) {
    const auto& listed = topics.shared_groups();
    const auto own = std::ranges::find(listed, s.name(), &proto::Topics::SharedGroup::group);
    const bool is_listed = own != listed.end();
    s.set_strategy(absl::AsciiStrToLower(proto::Topics::Strategy_Name(
        is_listed ? strategy_of(*own, topics) : topics.shared_strategy())));
    s.set_declared(is_listed && std::ranges::count(own->filters(), s.filter()) > 0);
    rank_members(s);
  }
  return all;
}

}  // namespace

void rank_members(Share& s) {
  auto& all = *s.mutable_members();
  std::sort(all.pointer_begin(), all.pointer_end(), [](const ShareMember* a, const ShareMember* b) {
    if (a->connected() != b->connected()) return a->connected();
    if (a->held_messages() != b->held_messages()) return a->held_messages() > b->held_messages();
    return a->client_id() < b->client_id();
  });
  if (all.size() > share_members_max)
    all.DeleteSubrange(share_members_max, all.size() - share_members_max);
}

task<Shares> find_shares(provider& p, share_query q, share_scope scope) {
  Shares all = co_await p.topics->shares(q);
  if (scope == share_scope::node) co_return all;
  Shares others;
  if (scope == share_scope::cluster) {
    others = co_await shares_of_other_nodes(p, q);
  } else {
    if (all.shares().empty() && !(p.database && p.database->has_share_queues())) co_return all;
    others =
        co_await or_empty(with_timeout(p, std::chrono::seconds(1), shares_of_other_nodes(p, q)));
  }
  all = join_shares(std::move(all), others, q.most, add_node_figures);
  if (p.database) {
    const Shares stored = co_await p.database->shares(q);
    all = join_shares(std::move(all), stored, q.most, use_stored_figures);
  }
  co_return with_settings(p, std::move(all));
}

}  // namespace dunlin::api
