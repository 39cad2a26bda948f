#include "broker/api/share_directory.hpp"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <utility>

#include "broker/api/gather.hpp"
#include "broker/config/settings/group_defaults.hpp"

namespace dunlin::api {
namespace {

// Calls `done` with the first answer, or with `otherwise` when the time is over.
shares_reply or_after(const node_provider& p, std::chrono::milliseconds most,
                      const absl::StatusOr<Shares>& otherwise, const shares_reply& done) {
  struct once {
    std::atomic<bool> called{false};
    shares_reply done;
  };
  const auto state = std::make_shared<once>();
  state->done = done;
  auto answer = [state](absl::StatusOr<Shares> all) {
    if (!state->called.exchange(true)) std::exchange(state->done, nullptr)(std::move(all));
  };
  p.after(most, [answer, otherwise] { answer(otherwise); });
  return answer;
}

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

void ask_other_nodes(const std::shared_ptr<const node_provider>& p, const share_query& q,
                     const shares_reply& done) {
  request r{.method = "GET",
            .path = q.name.empty() ? "/api/v1/shares" : "/api/v1/shares/" + percent_encode(q.name),
            .query = {{"from", q.after}, {"max", std::to_string(q.most)}}};
  if (!q.filter.empty()) r.query["filter"] = q.filter;
  const auto failed = [done](const response&) {
    done(absl::UnavailableError("the node did not respond in time"));
  };
  gather<Shares>(p, r, failed, [done, most = q.most](const gathered<Shares>& others) {
    Shares all;
    for (const auto& [node, there] : others.responses)
      all = join_shares(std::move(all), there, most, add_node_figures);
    for (const std::string& node : others.not_heard) all.add_not_heard(node);
    done(std::move(all));
  });
}

Shares with_settings(const node_provider& p, Shares all) {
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

void add_stored_shares(const std::shared_ptr<const node_provider>& p, const share_query& q,
                       const Shares& of_nodes, const shares_reply& done) {
  if (!p->shares->stored) return done(with_settings(*p, of_nodes));
  p->shares->stored(q, [p, most = q.most, of_nodes, done](const absl::StatusOr<Shares>& stored) {
    if (!stored.ok())
      return done(absl::UnavailableError("the database is unavailable: " +
                                         std::string(stored.status().message())));
    done(with_settings(*p, join_shares(of_nodes, *stored, most, use_stored_figures)));
  });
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

void find_shares(const std::shared_ptr<const node_provider>& p, const share_query& q,
                 share_scope scope, const shares_reply& done) {
  using std::chrono::seconds;
  if (!p->shares) return done(Shares{});
  const bool is_scrape = scope == share_scope::scrape;
  const auto timeout = absl::UnavailableError("the node did not respond in time");
  const auto with_own = [p, q, scope, is_scrape, done](absl::StatusOr<Shares> own) {
    if (!own.ok() || scope == share_scope::node) return done(std::move(own));
    const auto& has_queues = p->shares->has_stored_queues;
    if (is_scrape && own->shares().empty() && !(has_queues && has_queues()))
      return done(std::move(own));
    const shares_reply with_others = [p, q, own, done](const absl::StatusOr<Shares>& others) {
      if (!others.ok()) return done(others);
      add_stored_shares(p, q, join_shares(*own, *others, q.most, add_node_figures), done);
    };
    ask_other_nodes(p, q,
                    is_scrape ? or_after(*p, seconds(1), Shares{}, with_others) : with_others);
  };
  p->shares->local(q, or_after(*p, seconds(2), timeout, with_own));
}

}  // namespace dunlin::api
