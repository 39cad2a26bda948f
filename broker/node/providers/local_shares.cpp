// The shared subscriptions as this node's shards and sessions know them.
#include <algorithm>
#include <map>
#include <mutex>
#include <ranges>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/api/share_directory.hpp"
#include "broker/modes/postgresql/inbox/session/session_link.hpp"
#include "broker/node/providers/local_topics.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/disk_queue.hpp"

namespace dunlin {
namespace {

// The page that is being filled. Shards and sessions add to it on their own threads.
class share_listing {
 public:
  share_listing(node_context& n, api::share_query q) : node_(n), query_(std::move(q)) {}

  api::task<> ask_shard(size_t index) {
    co_await api::on_reactor(*node_.reactors[index]);
    add_groups(index);
  }

  // `all` also ends if a member's session has ended before it could respond.
  void ask_members(const completion_guard& all) {
    std::map<session_actor, std::vector<membership>> by_session;
    for (auto& [place, e] : by_place_)
      for (auto& [who, m] : std::exchange(e.members, {})) by_session[who].push_back(m);
    for (auto& [who, groups] : by_session)
      caf::anon_send(who, session_task{[this, all, groups = std::move(groups)](session& s) {
                       add_member(s, groups);
                     }});
  }

  api::Shares take_page() {
    api::Shares all;
    for (auto& [place, e] : by_place_) {
      api::rank_members(e.figures);
      all.add_shares()->Swap(&e.figures);
      if (has_more_) all.set_next(place);
    }
    return all;
  }

 private:
  static constexpr size_t sample_max = 1000;  // of a member's queue; the rest is extrapolated

  struct entry;
  struct membership {
    entry* of = nullptr;
    uint8_t qos = 0;
    bool is_withheld = false;
  };
  struct entry {
    api::Share figures;
    uint32_t share = 0;
    std::vector<std::pair<session_actor, membership>> members;
  };
  struct holding {
    uint64_t sent = 0, unsent = 0, queued = 0;
  };

  bool is_on_page(const std::string& place) {
    if (place <= query_.after || !place.starts_with(start_)) return false;
    if (!query_.filter.empty() && place != start_) return false;
    if (by_place_.size() < query_.most || place <= by_place_.rbegin()->first) return true;
    has_more_ = true;
    return false;
  }

  // Null: the group is not on this page.
  entry* entry_of(const group_name& g) {
    const std::string name(g.name.view()), filter(g.filter.view()), place = name + '/' + filter;
    if (!is_on_page(place)) return nullptr;
    if (by_place_.size() == query_.most && !by_place_.contains(place)) {
      has_more_ = true;
      by_place_.erase(std::prev(by_place_.end()));
    }
    entry& e = by_place_[place];
    e.share = g.share();
    e.figures.set_name(name);
    e.figures.set_filter(filter);
    e.figures.set_dropped(static_cast<double>(node_.share_drops.of(e.share)));
    return &e;
  }

  void add_groups(size_t index) {
    const shard& s = shard_on(node_, index);
    const std::lock_guard lock(mutex_);
    const auto& all = s.groups().by_key();
    for (auto at = all.lower_bound(std::max(start_, query_.after + '\0')); at != all.end(); ++at) {
      group& g = *at->second;
      entry* e = entry_of({g.filter, g.name});
      if (!e) break;
      if (index > 0 && node_topology::in_every_shard(g.filter.view())) continue;
      for (const group::member& m : g.of.members())
        if (m.to) e->members.emplace_back(m.to->who, membership{e, m.options.qos, m.is_withheld});
    }
    s.queues().for_each([this](const group_queue& q) {
      const core::amount length = q.length();
      entry* e = length.messages > 0 ? entry_of(q.name()) : nullptr;
      if (!e) return;
      e->figures.set_queued_messages(static_cast<double>(length.messages));
      e->figures.set_queued_bytes(static_cast<double>(length.bytes));
    });
  }

  void add_member(session& s, const std::vector<membership>& groups) {
    const core::outgoing& o = s.state().to_client;
    std::map<uint32_t, holding> by_share;
    size_t sampled = 0;
    o.for_each_from(0, [&](const core::delivery& d, core::outgoing::stage at, bool in_flight) {
      if (d.share && at != core::outgoing::stage::done) {
        holding& h = by_share[core::group_share(d.share)];
        ++(in_flight ? h.sent : h.unsent);
      }
      return in_flight || ++sampled < sample_max;
    });
    for (auto& [share, h] : by_share)
      h.unsent = h.unsent * o.queued_messages() / std::max<size_t>(sampled, 1);
    if (const auto* link = node_.inboxes ? inbox::session_link::of(s) : nullptr)
      link->inbox_cursor().for_each_share_in_flight(o, [&](uint32_t i) { ++by_share[i].sent; });
    const uint64_t average_bytes = o.queued_bytes() / std::max<size_t>(o.queued_messages(), 1);
    const std::lock_guard lock(mutex_);
    for (const membership& m : groups) {
      holding h = by_share[m.of->share];
      const core::amount paged = waiting_on_disk(s).of_share(m.of->share);
      const uint64_t unsent_bytes = h.unsent * average_bytes + paged.bytes;
      h.unsent += paged.messages;
      api::Share& to = m.of->figures;
      if (s.connection() && !m.is_withheld) {
        to.set_connected_members(to.connected_members() + 1);
      } else {
        // An offline member keeps its unsent messages for whichever member connects first.
        h.queued = std::exchange(h.unsent, 0);
        to.set_offline_members(to.offline_members() + 1);
        to.set_queued_bytes(to.queued_bytes() + static_cast<double>(unsent_bytes));
        to.set_queued_messages(to.queued_messages() + static_cast<double>(h.queued));
      }
      to.set_held_messages(to.held_messages() + static_cast<double>(h.sent + h.unsent));
      if (query_.with_members) describe(s, m.qos, h, *to.add_members());
    }
  }

  void describe(session& s, uint8_t qos, const holding& h, api::ShareMember& to) const {
    to.set_client_id(std::string(s.client_id()));
    to.set_connected(s.connection() != nullptr);
    to.set_persistent(s.state().expiry_s() > 0);
    to.set_node(node_.name);
    to.set_qos(qos);
    to.set_held_messages(static_cast<double>(h.sent + h.unsent));
    to.set_in_flight(static_cast<double>(h.sent));
    if (h.queued > 0) to.set_queued_messages(static_cast<double>(h.queued));
  }

  node_context& node_;
  const api::share_query query_;
  const std::string start_ = query_.name.empty() ? "" : query_.name + '/' + query_.filter;
  std::mutex mutex_;
  std::map<std::string, entry> by_place_;  // as api::share_place()
  bool has_more_ = false;
};

}  // namespace

api::task<api::Shares> list_local_shares(node_context& n, api::share_query what) {
  share_listing listing(n, std::move(what));
  co_await api::when_all(std::views::iota(0uz, n.shards.size()),
                         [&](size_t i) { return listing.ask_shard(i); });
  co_await api::callback<>([&](auto& done) { listing.ask_members(completion_guard(done)); });
  co_return listing.take_page();
}

}  // namespace dunlin
