#include "broker/session/observe/client_list.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/mqtt/compare_filters.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

constexpr size_t sessions_per_turn = 256;
constexpr uint64_t search_ms_max = 1000;

// On the registry's thread.
registry& registry_at(const node_context& n, size_t index) {
  return *static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(n.registries[index]));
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

 private:
  using sessions = std::vector<session_actor>;

  net::reactor& reactor() const { return *node_.reactors[registry_]; }

  // On the registry's reactor, where all calls but read() are.
  void collect() {
    if (until_ms_ == 0) until_ms_ = reactor().now_ms() + search_ms_max;
    const session_table& all = registry_at(node_, registry_).sessions();
    std::vector<sessions> by_reactor(node_.reactors.size());
    size_t looked_at = 0;
    for (; looked_at < sessions_per_turn && has_slot(); at_ = {at_.slot + 1})
      all.for_each_in(at_.slot, [&](const registry_entry& e) {
        ++looked_at;
        if (e.client_id() < at_.client_id || !e.client_id().starts_with(what_.prefix)) return;
        if (e.client_id().find(what_.contains) == std::string::npos) return;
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

  // On the reactor of these sessions.
  void read(const sessions& some) {
    std::vector<operate::client_facts> found;
    for (const session_actor& s : some) {
      operate::client_facts f{session_of(s)->facts(), {}};
      if (!what_.matches(f)) continue;
      if (!what_.topic.empty()) f.filters = filters_of(*session_of(s), what_.topic);
      if (what_.topic.empty() || !f.filters.empty()) found.push_back(std::move(f));
    }
    reactor().post([me = shared_from_this(), found = std::move(found)]() mutable {
      me->add(std::move(found));
    });
  }

  void add(std::vector<operate::client_facts> found) {
    std::move(found.begin(), found.end(), std::back_inserter(page_.items));
    if (--due_ > 0) return;
    const bool over = at_.slot == slot_count;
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
  operate::client_page page_;
};

}  // namespace

void list_clients(node_context& n, operate::client_query what,
                  std::function<void(operate::client_page)> done) {
  std::make_shared<search>(n, std::move(what), std::move(done))->go_on();
}

void list_subscriptions(node_context& n, const std::string& client_id,
                        std::function<void(std::vector<operate::subscription_facts>)> done) {
  const size_t at = n.registry_of(client_id);
  n.reactors[at]->post([&n, at, client_id, done = std::move(done)] {
    const registry_entry* e = registry_at(n, at).find(client_id);
    if (!e) return done({});
    session_of(e->who)->home().post(
        [who = e->who, done] { done(filters_of(*session_of(who), {})); });
  });
}

void end_client_session(node_context& n, const std::string& client_id) {
  const size_t at = n.registry_of(client_id);
  n.reactors[at]->post([&n, at, client_id] { registry_at(n, at).end_for_operator(client_id); });
}

}  // namespace dunlin
