#include "broker/session/stored_sessions.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "broker/session/disk_queue.hpp"
#include "broker/session/registry.hpp"

namespace dunlin {
namespace {

using waiting = std::vector<core::long_queue::stored>;
struct stored {
  store::stored_session session;
  waiting messages;  // that are not in memory
};
using sessions = std::vector<stored>;

// The client does not know whether it has a QoS 2 message that was under way. So its next CONNACK
// says that there is no session; the subscriptions and the queue stay.
bool may_have_qos2(const store::stored_session& s, const waiting& w) {
  return std::any_of(s.subscriptions.begin(), s.subscriptions.end(),
                     [](const auto& i) { return i.second.options.qos == 2; }) ||
         std::any_of(s.messages.begin(), s.messages.end(),
                     [](const core::delivery& d) { return d.qos == 2; }) ||
         std::any_of(w.begin(), w.end(),
                     [](const core::long_queue::stored& m) { return m.qos == 2; });
}

// All messages here are of shared subscriptions.
core::session_copy copy_of(store::stored_session&& s, const node_context& n, uint64_t now_ms) {
  core::session_copy c{.epoch = s.head.epoch,
                       .expiry_s = s.head.expiry_s,
                       .first_sequence = s.head.sequence_reserved,
                       .user_name = s.head.user_name};
  if (s.head.offline_since_ms)
    c.offline_ms = static_cast<uint64_t>(std::max<int64_t>(
        static_cast<int64_t>(now_ms) + n.disk->clock_ms() - s.head.offline_since_ms, 0));
  for (const auto& [filter, subscription] : s.subscriptions)
    c.subscriptions.emplace_back(core::filter_ptr(filter), subscription);
  for (core::delivery& d : s.messages) c.messages.push_back({std::move(d)});
  return c;
}

void restore(registry& r, stored&& of_client) {
  auto& [s, messages] = of_client;
  // It had left for another node, and was back before the former copy could be deleted.
  if (const registry_entry* former = r.find(s.head.client_id)) r.end(*former, end_reason::expired);
  const registry_entry& e = r.make(s.head.client_id, r.home());
  e.epoch = s.head.epoch;
  e.will_keeper = registry_entry::no_client;
  session& made = *session_of(e.who);
  made.status().queue = s.queue;
  made.state().connected(s.head.expiry_s, s.head.user_name, nullptr);
  if (s.awaits_retained) made.deliveries().note_lost_retained();
  const bool qos2 = may_have_qos2(s, messages);
  core::session_copy c = copy_of(std::move(s), r.node(), r.home().now_ms());
  c.out_of_step = qos2;
  made.begin_with(c);
  r.home().count().published.add(messages.size());
  r.home().count().queued.add(messages.size());
  // The first ones may have been sent, and are sent again as such.
  disk_queue(made, made.deliveries())
      .restore(std::move(messages), qos2 ? 0 : r.node().limits().inflight_max());
  made.wait_for_client();
}

// What members of shared subscriptions had not been sent goes to members that are there.
void return_shared(const registry& r) {
  r.sessions().for_each([](const registry_entry& e) {
    for (const core::filter_parts& p : session_of(e.who)->state().shared_subscriptions())
      caf::anon_send(e.who, return_unsent{p.filter, p.group});
  });
}

// Calls f(registry, its index) on each registry's reactor, and then `done` on one of them.
void on_registries(node_context& n, const std::function<void(registry&, size_t)>& f,
                   const std::function<void()>& done) {
  const auto left = std::make_shared<std::atomic<size_t>>(n.registries.size());
  for (size_t i = 0; i < n.registries.size(); ++i)
    n.reactors[i]->post([&n, i, f, done, left] {
      f(*static_cast<registry*>(caf::actor_cast<caf::abstract_actor*>(n.registries[i])), i);
      if (left->fetch_sub(1) == 1) done();
    });
}

}  // namespace

void restore_sessions(node_context& n, const std::function<void()>& done) {
  const auto by_registry = std::make_shared<std::vector<sessions>>(n.registries.size());
  auto messages = std::exchange(n.disk->kept().waiting, {});
  for (store::stored_session& s : n.disk->load()) {
    const auto m = messages.find(s.queue);
    (*by_registry)[n.registry_of(s.head.client_id)].push_back(
        {std::move(s), m == messages.end() ? waiting() : std::move(m->second)});
  }
  const auto make_all = [by_registry](registry& r, size_t i) {
    for (stored& s : std::exchange((*by_registry)[i], {})) restore(r, std::move(s));
  };
  on_registries(n, make_all, [&n, done] {
    on_registries(
        n, [](registry& r, size_t) { return_shared(r); }, done);
  });
}

}  // namespace dunlin
