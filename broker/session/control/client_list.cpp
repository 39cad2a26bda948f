#include "broker/session/control/client_list.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/mqtt/compare_filters.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/control/visit_session.hpp"

namespace dunlin {
namespace {

using api::task;
using operate::client_facts;
using operate::client_place;
using operate::client_query;
using session_list = std::vector<session_actor>;
using ids_by_user = std::vector<std::vector<std::string>>;

constexpr size_t sessions_per_turn = 256;
constexpr uint64_t search_ms_max = 1000;
// Of one topic, or of one user on one reactor. With more, it is cheaper to search all slots.
constexpr size_t indexed_sessions_max = 1024;

bool has_user_index(const node_context& n) {
  return n.user_index_state.load() == node_context::index_state::complete;
}

// The subscriptions that match the topic or filter, or all if it is empty. On the session's thread.
std::vector<operate::subscription_facts> filters_of(session& s, std::string_view topic) {
  std::vector<operate::subscription_facts> out;
  // The registry routes such a topic, and no subscription gets it.
  const std::string_view to = node_context::p2p_target(topic);
  if (!to.empty() && mqtt::valid_topic_name(topic)) {
    if (to == s.client_id()) out.push_back({std::string(topic)});
    return out;
  }
  for (const auto& [text, subscription] : s.state().subscriptions()) {
    const auto shared = mqtt::parse_shared(text.view());
    if (topic.empty() || mqtt::overlaps(shared ? shared->filter : text.view(), topic))
      out.push_back({std::string(text.view()), subscription.options, subscription.id});
  }
  return out;
}

// On the reactor of these sessions.
std::vector<client_facts> describe_matching(const client_query& what, const session_list& some) {
  std::vector<client_facts> found;
  for (const session_actor& s : some) {
    std::vector<operate::subscription_facts> filters;
    if (!what.topic.empty()) filters = filters_of(*session_of(s), what.topic);
    if (!what.topic.empty() && filters.empty()) continue;
    client_facts f{session_of(s)->facts(), std::move(filters)};
    if (what.matches(f)) found.push_back(std::move(f));
  }
  return found;
}

task<std::vector<client_facts>> read_sessions(net::reactor& r, client_query what,
                                              session_list some) {
  co_await api::on_reactor(r);
  co_return describe_matching(what, some);
}

// Nothing if the user has too many sessions there.
task<std::optional<std::vector<client_facts>>> read_indexed(node_context& n, net::reactor& r,
                                                            client_query what) {
  co_await api::on_reactor(r);
  session_list some =
      registry_on(n, r.index()).users().find(what.user, {}, indexed_sessions_max + 1);
  if (some.size() > indexed_sessions_max) co_return std::nullopt;
  std::erase_if(some, [&](const session_actor& s) {
    const std::string id(session_of(s)->client_id());
    return client_place::of(id) < what.from || !what.has_part_in(id);
  });
  co_return describe_matching(what, some);
}

using subscriber_set = std::optional<std::set<client_place>>;  // none: any session may be one

task<subscriber_set> find_subscribers(node_context& n, std::string topic) {
  const size_t at = n.shard_of(topic);
  co_await api::on_reactor(*n.reactors[at]);
  const std::string_view to = node_context::p2p_target(topic);
  const std::optional<std::vector<std::string>> ids =
      to.empty() ? shard_on(n, at).subscribers_of(topic, indexed_sessions_max)
                 : std::vector{std::string(to)};
  if (!ids) co_return std::nullopt;
  std::set<client_place> places;
  for (const std::string& id : *ids) places.insert(client_place::of(id));
  co_return places;
}

// The first slot from this one on that can have a match.
uint32_t next_slot(const subscriber_set& subscribers, uint32_t slot) {
  if (!subscribers) return slot;
  const auto next = subscribers->lower_bound({slot});
  return next == subscribers->end() ? slot_count : next->slot;
}

// One turn of the registry that has the slot of `at`: names sessions by reactor, and advances `at`.
std::vector<session_list> collect_sessions(node_context& n, const client_query& what,
                                           const subscriber_set& subscribers, client_place& at) {
  const size_t parts = n.registries.size(), part = part_of(at.slot, parts);
  std::vector<session_list> by_reactor(n.reactors.size());
  for (size_t seen = 0;
       seen < sessions_per_turn && at.slot < slot_count && part_of(at.slot, parts) == part;
       at = {next_slot(subscribers, at.slot + 1)})
    registry_on(n, part).sessions().for_each_in(at.slot, [&](const registry_entry& e) {
      ++seen;
      if (e.client_id() < at.client_id || !e.client_id().starts_with(what.prefix)) return;
      if (!what.has_part_in(e.client_id())) return;
      if (subscribers && !subscribers->contains({at.slot, std::string(e.client_id())})) return;
      if (what.connected && e.status()->online.load() != *what.connected) return;
      by_reactor[session_of(e.who)->home().index()].push_back(e.who);
    });
  return by_reactor;
}

// Goes from slot to slot. Each session is read on its own reactor.
task<operate::client_page> search_slots(node_context& n, client_query what,
                                        subscriber_set subscribers) {
  operate::client_page page;
  std::optional<uint64_t> until_ms;
  client_place at = what.from;
  while (at.slot < slot_count && page.items.size() <= what.most) {
    net::reactor& r = *n.reactors[part_of(at.slot, n.registries.size())];
    co_await api::on_reactor(r);
    if (!until_ms) until_ms = r.now_ms() + search_ms_max;
    if (r.now_ms() >= *until_ms) break;
    std::vector<session_list> by_reactor = collect_sessions(n, what, subscribers, at);
    std::vector<task<std::vector<client_facts>>> reads;
    for (size_t i = 0; i < by_reactor.size(); ++i)
      if (!by_reactor[i].empty())
        reads.push_back(read_sessions(*n.reactors[i], what, std::move(by_reactor[i])));
    auto found = co_await when_all(std::move(reads));
    for (auto& some : found) std::ranges::move(some, std::back_inserter(page.items));
  }
  if (at.slot < slot_count) page.next = at;
  co_return page;
}

// The page is in any order, and may be too long.
task<operate::client_page> search_clients(node_context& n, client_query what) {
  subscriber_set subscribers;
  if (!what.user.empty() && has_user_index(n)) {
    auto found = co_await api::when_all(n.reactors,
                                        [&](net::reactor* r) { return read_indexed(n, *r, what); });
    if (std::ranges::all_of(found, [](const auto& some) { return some.has_value(); })) {
      operate::client_page page;
      for (auto& some : found) std::ranges::move(*some, std::back_inserter(page.items));
      co_return page;
    }
  } else if (!what.topic.empty() && mqtt::valid_topic_name(what.topic)) {
    subscribers = co_await find_subscribers(n, what.topic);
  }
  co_return co_await search_slots(n, std::move(what), std::move(subscribers));
}

// A user can have any number of offline sessions, so a turn may end within them.
task<ids_by_user> find_connected(node_context& n, net::reactor& r, std::vector<std::string> users,
                                 size_t most) {
  ids_by_user found(users.size());
  size_t left_in_turn = 0;
  session_actor after;
  for (size_t user = 0; user < users.size();) {
    if (left_in_turn == 0) {
      co_await api::on_reactor(r);
      left_in_turn = sessions_per_turn;
    }
    const session_list some =
        registry_on(n, r.index()).users().find(users[user], after, left_in_turn);
    std::vector<std::string>& ids = found[user];
    for (const session_actor& s : some)
      if (ids.size() < most && status_of(s)->online) ids.emplace_back(session_of(s)->client_id());
    const bool has_more = ids.size() < most && some.size() == left_in_turn;
    left_in_turn -= std::max<size_t>(some.size(), 1);
    after = has_more ? some.back() : session_actor();
    if (!has_more) ++user;
  }
  co_return found;
}

}  // namespace

task<operate::client_page> list_clients(node_context& n, client_query what) {
  if (!what.user.empty() && n.user_index_state.load() == node_context::index_state::absent)
    user_index::build(n, [] {});
  co_return co_await list_clients_without_indexing(n, std::move(what));
}

task<operate::client_page> list_clients_without_indexing(node_context& n, client_query what) {
  std::vector<operate::client_page> found;
  found.push_back(co_await search_clients(n, what));
  co_return operate::join(std::move(found), what.most,
                          [](const client_facts& f) { return client_place::of(f.client_id); });
}

task<ids_by_user> list_connected_clients(node_context& n, std::vector<std::string> users,
                                         size_t most) {
  // To complete the index costs no more than to search all sessions.
  if (!has_user_index(n)) co_await api::callback<>([&](auto& done) { user_index::build(n, done); });
  auto by_reactor = co_await api::when_all(
      n.reactors, [&](net::reactor* r) { return find_connected(n, *r, users, most); });
  ids_by_user all(users.size());
  for (ids_by_user& found : by_reactor)
    for (size_t user = 0; user < users.size(); ++user)
      for (std::string& id : found[user])
        if (all[user].size() < most) all[user].push_back(std::move(id));
  co_return all;
}

task<std::vector<operate::subscription_facts>> list_subscriptions(node_context& n,
                                                                  std::string client_id) {
  const std::optional<registry_entry> entry = co_await visit_session(n, std::move(client_id));
  if (!entry) co_return {};
  co_return filters_of(*session_of(entry->who), {});
}

}  // namespace dunlin
