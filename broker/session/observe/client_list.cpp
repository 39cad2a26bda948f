#include "broker/session/observe/client_list.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/mqtt/compare_filters.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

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

// One search. It goes from slot to slot: the registry that has the slot names its sessions, and
// then each session is read on its own reactor. The functions that wait keep it alive.
class search : public std::enable_shared_from_this<search> {
 public:
  search(node_context& n, operate::client_query what,
         std::function<void(operate::client_page)> done)
      : node_(n), what_(std::move(what)), at_(what_.from), done_(std::move(done)) {}

  // Goes on with the registry that has the next slot.
  void go_on() {
    registry_ = part_of(at_.slot, node_.registries.size());
    reactor().post([me = shared_from_this()] { me->collect(); });
  }

  // Instead, each reactor reads the sessions of the user.
  void use_index() {
    uses_index_ = true;
    due_ = node_.reactors.size();
    for (size_t i = 0; i < node_.reactors.size(); ++i)
      node_.reactors[i]->post([me = shared_from_this(), i] { me->read_indexed(i); });
  }

  // Instead, it visits only the slots of the subscribers that the topic's shard knows.
  void ask_shard() {
    const size_t at = node_.shard_of(what_.topic);
    node_.reactors[at]->post([me = shared_from_this(), at] {
      me->find_subscribers(
          *static_cast<shard*>(caf::actor_cast<caf::abstract_actor*>(me->node_.shards[at])));
      me->go_on();
    });
  }

 private:
  using sessions = std::vector<session_actor>;

  net::reactor& reactor() const { return *node_.reactors[registry_]; }

  void find_subscribers(const shard& s) {
    const std::string_view to = node_context::p2p_target(what_.topic);
    const std::optional<std::vector<std::string>> ids =
        to.empty() ? s.subscribers_of(what_.topic, indexed_sessions_max)
                   : std::vector{std::string(to)};
    if (!ids) return;
    subscribers_.emplace();
    for (const std::string& id : *ids) subscribers_->insert(operate::client_place::of(id));
  }

  // The first slot from this one on that can have a match.
  uint32_t next_slot(uint32_t slot) const {
    if (!subscribers_) return slot;
    const auto next = subscribers_->lower_bound({slot});
    return next == subscribers_->end() ? slot_count : next->slot;
  }

  // On the registry's reactor, where all calls but read() and read_indexed() are.
  void collect() {
    if (until_ms_ == 0) until_ms_ = reactor().now_ms() + search_ms_max;
    const session_table& all = registry_on(node_, registry_).sessions();
    std::vector<sessions> by_reactor(node_.reactors.size());
    size_t looked_at = 0;
    for (; looked_at < sessions_per_turn && has_slot(); at_ = {next_slot(at_.slot + 1)})
      all.for_each_in(at_.slot, [&](const registry_entry& e) {
        ++looked_at;
        if (e.client_id() < at_.client_id || !e.client_id().starts_with(what_.prefix)) return;
        if (!what_.has_part_in(e.client_id())) return;
        if (subscribers_ && !subscribers_->contains({at_.slot, std::string(e.client_id())})) return;
        if (what_.connected && e.status()->online.load() != *what_.connected) return;
        by_reactor[session_of(e.who)->home().index()].push_back(e.who);
      });
    due_ = 1;
    for (size_t i = 0; i < by_reactor.size(); ++i) {
      if (by_reactor[i].empty()) continue;
      ++due_;
      node_.reactors[i]->post([me = shared_from_this(), some = std::move(by_reactor[i])]() mutable {
        me->read(std::exchange(some, {}));
      });
    }
    add({});
  }

  bool has_slot() const {
    return at_.slot < slot_count && part_of(at_.slot, node_.registries.size()) == registry_;
  }

  void read_indexed(size_t own_reactor) {
    sessions some =
        registry_on(node_, own_reactor).users().find(what_.user, {}, indexed_sessions_max + 1);
    if (some.size() > indexed_sessions_max) {
      has_large_user_ = true;
      some.clear();
    }
    std::erase_if(some, [this](const session_actor& s) {
      const std::string id(session_of(s)->client_id());
      return operate::client_place::of(id) < what_.from || !what_.has_part_in(id);
    });
    read(some);
  }

  // On the reactor of these sessions.
  void read(const sessions& some) {
    std::vector<operate::client_facts> found;
    for (const session_actor& s : some) {
      std::vector<operate::subscription_facts> filters;
      if (!what_.topic.empty()) filters = filters_of(*session_of(s), what_.topic);
      if (!what_.topic.empty() && filters.empty()) continue;
      operate::client_facts f{session_of(s)->facts(), std::move(filters)};
      if (what_.matches(f)) found.push_back(std::move(f));
    }
    reactor().post([me = shared_from_this(), found = std::move(found)]() mutable {
      me->add(std::move(found));
    });
  }

  void add(std::vector<operate::client_facts> found) {
    std::move(found.begin(), found.end(), std::back_inserter(page_.items));
    if (--due_ > 0) return;
    if (uses_index_ && has_large_user_) {
      uses_index_ = false;
      page_ = {};
      return go_on();
    }
    const bool over = uses_index_ || at_.slot == slot_count;
    if (!over && page_.items.size() <= what_.most && reactor().now_ms() < until_ms_) return go_on();
    if (!over) page_.next = at_;
    done_(operate::join<operate::client_facts, operate::client_place>(
        {std::move(page_)}, what_.most,
        [](const operate::client_facts& f) { return operate::client_place::of(f.client_id); }));
  }

  node_context& node_;
  const operate::client_query what_;
  operate::client_place at_;  // where the search goes on
  const std::function<void(operate::client_page)> done_;
  size_t registry_ = 0;
  size_t due_ = 0;  // reactors that still read sessions
  uint64_t until_ms_ = 0;
  bool uses_index_ = false;
  std::optional<std::set<operate::client_place>> subscribers_;  // none: any session may be one
  std::atomic<bool> has_large_user_{false};
  operate::client_page page_;
};

// Finds the connected clients of some users in the index of each reactor.
class presence_search : public std::enable_shared_from_this<presence_search> {
 public:
  using ids_by_user = std::vector<std::vector<std::string>>;

  presence_search(node_context& n, std::vector<std::string> users, size_t most,
                  std::function<void(ids_by_user)> done)
      : node_(n),
        users_(std::move(users)),
        most_(most),
        done_(std::move(done)),
        found_(users_.size()),
        due_(n.reactors.size()) {}

  void begin() {
    for (size_t i = 0; i < node_.reactors.size(); ++i) go_on(i, 0, {});
  }

 private:
  void go_on(size_t reactor, size_t user, const session_actor& after) {
    node_.reactors[reactor]->post(
        [me = shared_from_this(), reactor, user, after] { me->read(reactor, user, after); });
  }

  // One turn. A user can have any number of offline sessions, so a turn may end within them.
  void read(size_t reactor, size_t user, session_actor after) {
    const user_index& index = registry_on(node_, reactor).users();
    for (size_t left = sessions_per_turn; left > 0 && user < users_.size();) {
      const std::vector<session_actor> some = index.find(users_[user], after, left);
      const bool has_more = !some.empty() && add(user, some) && some.size() == left;
      left -= std::max<size_t>(some.size(), 1);
      after = has_more ? some.back() : session_actor();
      if (!has_more) ++user;
    }
    if (user < users_.size()) return go_on(reactor, user, after);
    if (--due_ == 0) done_(std::move(found_));
  }

  // Returns whether there is room for more.
  bool add(size_t user, const std::vector<session_actor>& some) {
    const std::lock_guard lock(mutex_);
    std::vector<std::string>& ids = found_[user];
    for (const session_actor& s : some)
      if (ids.size() < most_ && status_of(s)->online) ids.emplace_back(session_of(s)->client_id());
    return ids.size() < most_;
  }

  node_context& node_;
  const std::vector<std::string> users_;
  const size_t most_;
  const std::function<void(ids_by_user)> done_;
  std::mutex mutex_;  // for found_
  ids_by_user found_;
  std::atomic<size_t> due_;  // reactors that still read
};

// On the registry's thread. A CONNECT since `checked` was copied may have changed the user.
void end_unless_reconnected(registry& r, const registry_entry& checked,
                            const std::function<void(bool)>& done) {
  const std::string client_id(checked.client_id());
  const registry_entry* e = r.find(client_id);
  if (!e || e->who != checked.who || e->epoch != checked.epoch) return done(false);
  r.end_for_operator(client_id, [done] { done(true); });
}

}  // namespace

registry& registry_on(const node_context& n, size_t reactor) {
  return *static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(n.registries[reactor]));
}

void list_clients(node_context& n, operate::client_query what,
                  std::function<void(operate::client_page)> done) {
  if (!what.user.empty() && n.user_index_state.load() == node_context::index_state::absent)
    user_index::build(n, [] {});
  list_clients_without_indexing(n, std::move(what), std::move(done));
}

void list_clients_without_indexing(node_context& n, operate::client_query what,
                                   std::function<void(operate::client_page)> done) {
  const bool uses_index = !what.user.empty() && has_user_index(n);
  const bool has_topic = !what.topic.empty() && mqtt::valid_topic_name(what.topic);
  const auto s = std::make_shared<search>(n, std::move(what), std::move(done));
  if (uses_index) return s->use_index();
  has_topic ? s->ask_shard() : s->go_on();
}

void list_connected_clients(node_context& n, std::vector<std::string> users, size_t most,
                            std::function<void(std::vector<std::vector<std::string>>)> done) {
  const auto s = std::make_shared<presence_search>(n, std::move(users), most, std::move(done));
  // To complete the index costs no more than to search all sessions.
  has_user_index(n) ? s->begin() : user_index::build(n, [s] { s->begin(); });
}

void list_subscriptions(node_context& n, const std::string& client_id,
                        std::function<void(std::vector<operate::subscription_facts>)> done) {
  const size_t at = n.registry_of(client_id);
  n.reactors[at]->post([&n, at, client_id, done = std::move(done)] {
    const registry_entry* e = registry_on(n, at).find(client_id);
    if (!e) return done({});
    session_of(e->who)->home().post(
        [who = e->who, done] { done(filters_of(*session_of(who), {})); });
  });
}

void end_client_session(node_context& n, const std::string& client_id, std::function<void()> done) {
  const size_t at = n.registry_of(client_id);
  n.reactors[at]->post([&n, at, client_id, done = std::move(done)] {
    registry_on(n, at).end_for_operator(client_id, done);
  });
}

void end_user_session(node_context& n, const std::string& client_id, const std::string& user,
                      std::function<void(bool)> done) {
  const size_t at = n.registry_of(client_id);
  n.reactors[at]->post([&n, at, client_id, user, done = std::move(done)] {
    const registry_entry* found = registry_on(n, at).find(client_id);
    if (!found) return done(false);
    session_of(found->who)->home().post([&n, at, e = *found, user, done] {
      if (session_of(e.who)->state().user_name() != user) return done(false);
      n.reactors[at]->post(
          [&n, at, e, done] { end_unless_reconnected(registry_on(n, at), e, done); });
    });
  });
}

}  // namespace dunlin
