// An api::provider for tests of handlers. It is an empty, healthy node that is alone and has no
// database, no catalog and no queue. Its tasks end at once, and its time stands still.
//
//   fakes::fake_provider node;
//   node.fake_clients.on_find = [](auto) { return operate::session_facts{.node = "n2"}; };
//   node.fake_topics.on_retained = [](auto) { return api::node_timeout(); };
//   node.join_cluster().known->others = {{.name = "n2", .standing = "alive"}};
//   const api::response r = fakes::serve_now(api::make_routes(node), request);
//
// For what has no hook, derive from a part and set the provider's pointer. It is not thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/catalog_provider.hpp"
#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"
#include "broker/api/rule_provider.hpp"

namespace dunlin::fakes {

// A task that has its result already.
template <class T>
api::task<T> ready(api::result<T> r = {}) {
  if (!r) co_await api::fail(r.error());
  co_return *std::move(r);
}

// The result of a task that does not wait. Throws if it does.
template <class T>
api::result<T> run_now(api::task<T> t) {
  const auto ended = std::make_shared<std::optional<api::result<T>>>();
  api::start(std::move(t), [ended](api::result<T> r) { ended->emplace(std::move(r)); });
  if (!*ended) throw std::logic_error("the task has not ended");
  return std::move(**ended);
}

// The response of a handler that does not wait. Throws if it does.
inline api::response serve_now(const api::router& routes, api::request r) {
  return run_now(routes.dispatch(std::move(r))).value();
}

// Replaces one task of a provider. While it is unset, the task gives an empty value.
template <class T, class... Args>
struct hook : std::function<api::result<T>(const Args&...)> {
  using std::function<api::result<T>(const Args&...)>::operator=;
  api::task<T> run(const Args&... args) const {
    return *this ? ready((*this)(args...)) : ready<T>();
  }
};

// Timers that fire only in advance().
class manual_timers : public api::timers {
 public:
  void after(std::chrono::milliseconds delay, std::function<void()> f) override {
    pending_.emplace(elapsed_ + delay, std::move(f));
  }
  void advance(std::chrono::milliseconds time) {
    const std::chrono::milliseconds end = elapsed_ + time;
    while (!pending_.empty() && pending_.begin()->first <= end) {
      const auto due = pending_.extract(pending_.begin());
      elapsed_ = due.key();
      due.mapped()();
    }
    elapsed_ = end;
  }
  // Drops the timers, as a node does when it stops.
  void clear() { std::exchange(pending_, {}); }
  size_t pending() const { return pending_.size(); }
  std::chrono::milliseconds elapsed() const { return elapsed_; }

 private:
  std::chrono::milliseconds elapsed_{0};
  std::multimap<std::chrono::milliseconds, std::function<void()>> pending_;
};

struct fake_client_provider : api::client_provider {
  api::task<operate::session_facts> find(std::string id) override { return on_find.run(id); }
  api::task<operate::client_page> list(operate::client_query what) override {
    return on_list.run(what);
  }
  api::task<ids_by_user> connected(std::vector<std::string> users, size_t most) override {
    return on_connected ? on_connected.run(users, most)
                        : ready<ids_by_user>(ids_by_user(users.size()));
  }
  api::task<std::vector<operate::subscription_facts>> subscriptions(std::string id) override {
    return on_subscriptions.run(id);
  }
  api::task<api::PendingMessages> queue_front(std::string, size_t) override {
    return ready<api::PendingMessages>();
  }
  api::task<std::vector<operate::slow_subscriber>> slowest(operate::rank, size_t) override {
    return ready<std::vector<operate::slow_subscriber>>();
  }
  api::task<> attach_trace(operate::trace_ptr) override { co_return; }
  void disconnect(const std::string& id, std::string, bool) override { disconnected.push_back(id); }
  api::task<> end_session(std::string id) override { return on_end_session.run(id); }
  api::task<bool> end_user_session(std::string id, std::string user) override {
    return on_end_user_session.run(id, user);
  }

  hook<operate::session_facts, std::string> on_find;
  hook<operate::client_page, operate::client_query> on_list;
  hook<ids_by_user, std::vector<std::string>, size_t> on_connected;
  hook<std::vector<operate::subscription_facts>, std::string> on_subscriptions;
  hook<void, std::string> on_end_session;
  hook<bool, std::string, std::string> on_end_user_session;
  std::vector<std::string> disconnected;
};

struct fake_topic_provider : api::topic_provider {
  api::task<operate::published> publish(operate::publication message) override {
    return on_publish.run(message);
  }
  api::task<api::RetainedMessages> retained(api::retained_query what) override {
    return on_retained.run(what);
  }
  api::task<> delete_retained(std::vector<std::string> topics) override {
    return on_delete_retained.run(topics);
  }
  api::task<api::Shares> shares(api::share_query what) override { return on_shares.run(what); }
  void release_queue(const api::Share&) override {}
  api::task<bool> await_disk() override { co_return true; }
  api::task<std::vector<operate::receiver_backlog>> backlogs() override {
    return ready<std::vector<operate::receiver_backlog>>();
  }

  hook<operate::published, operate::publication> on_publish;
  hook<api::RetainedMessages, api::retained_query> on_retained;
  hook<void, std::vector<std::string>> on_delete_retained;
  hook<api::Shares, api::share_query> on_shares;
};

struct fake_cluster_provider : api::cluster_provider {
  api::task<api::response> ask(std::string node, api::request r) override {
    co_return on_ask(node, r);
  }
  api::task<bool> remove(std::string) override { co_return false; }

  std::optional<operate::cluster_facts> known = operate::cluster_facts{};  // none: it times out
  std::function<api::response(const std::string& node, const api::request&)> on_ask =
      [](const std::string&, const api::request&) { return api::error_response(504, "silent"); };

 private:
  api::task<operate::cluster_facts> members() override {
    if (!known) co_return api::node_timeout();
    co_return *known;
  }
};

// To use it:  node.database = &database;
struct fake_database_provider : api::database_provider {
  using found_client = std::optional<operate::stored_client>;

  api::Database status() const override { return {}; }
  api::task<found_client> find_client(std::string id) override { return on_find_client.run(id); }
  api::task<found_client> find_receiver(std::string) override { return ready<found_client>(); }
  api::task<operate::offline_page> offline_clients(operate::client_query, std::string) override {
    return ready<operate::offline_page>();
  }
  api::task<std::vector<std::string>> sessions_of(std::string, std::string, size_t) override {
    return ready<std::vector<std::string>>();
  }
  api::task<api::Audit> audit(api::audit_query) override { return ready<api::Audit>(); }
  api::task<api::Shares> shares(api::share_query) override { return ready<api::Shares>(); }
  bool has_share_queues() const override { return false; }
  void release_queue(const api::Share&) override {}
  api::task<std::vector<operate::receiver_backlog>> backlogs() override {
    return ready<std::vector<operate::receiver_backlog>>();
  }

  hook<found_client, std::string> on_find_client;
};

struct fake_rule_provider : api::rule_provider {
  api::task<std::vector<rules::rule_status>> statuses() override { co_return all; }
  std::vector<proto::Rule> in_force() const override { return {}; }
  absl::Status check(const proto::Rule&) const override { return absl::OkStatus(); }
  api::task<> await_in_force() override { co_return; }
  api::task<rules::dead_letter_page> dead_letters(std::string rule,
                                                  rules::dead_letter_query what) override {
    return on_dead_letters.run(rule, what);
  }
  api::task<size_t> retry_dead_letters(std::string, size_t) override { return ready<size_t>(); }
  api::task<size_t> delete_dead_letters(std::string) override { return ready<size_t>(); }
  api::task<size_t> skip_message(std::string) override { return ready<size_t>(); }
  api::task<api::ConnectorTest> test_connector(std::string) override {
    return ready<api::ConnectorTest>();
  }

  std::vector<rules::rule_status> all;
  hook<rules::dead_letter_page, std::string, rules::dead_letter_query> on_dead_letters;
};

// It runs editors and records their changes, but does not write to `store`.
struct fake_catalog_provider : api::catalog_provider {
  const catalog::store* items() const override { return store; }
  bool is_loaded() const override { return loaded; }
  std::shared_ptr<const access::role_table> roles() const override { return role_table; }
  std::shared_ptr<const access::product_keys> product() const override { return product_keys; }
  bool is_configured_user(std::string_view) const override { return false; }
  bool hashes_password(bool) const override { return false; }
  bool has_external_grants() const override { return false; }
  absl::StatusOr<api::AccessDecision> decide_access(const api::AccessQuestion&) const override {
    return api::AccessDecision();
  }
  api::task<> on_worker() override { co_return; }
  api::task<> change(std::string, api::catalog_editor edit) override {
    changes.push_back(co_await ready(edit(*store)));
  }
  api::task<> learn(catalog::Page) override { co_return; }

  const catalog::store* store = nullptr;
  bool loaded = true;
  std::shared_ptr<const access::role_table> role_table;
  std::shared_ptr<const access::product_keys> product_keys;
  std::vector<api::catalog_change> changes;
};

struct fake_provider : api::provider {
  fake_provider() {
    clients = &fake_clients;
    topics = &fake_topics;
    rules = &fake_rules;
    catalog = &fake_catalog;
    bans = &own_bans;
    traces = &own_traces;
    events = &own_events;
  }
  fake_provider(const fake_provider&) = delete;

  fake_cluster_provider& join_cluster() {
    cluster = &fake_cluster;
    return fake_cluster;
  }

  void after(std::chrono::milliseconds delay, std::function<void()> f) override {
    clock.after(delay, std::move(f));
  }
  int64_t now_ms() const override { return start_ms + clock.elapsed().count(); }
  uint64_t monotonic_ms() const override { return 1000 + clock.elapsed().count(); }
  std::string new_message_id() override { return "id" + std::to_string(++message_ids); }

  const std::string& name() const override { return node_name; }
  std::shared_ptr<const loaded_config> configuration() const override { return settings; }
  api::Node status() const override {
    api::Node n = node_status;
    n.set_name(node_name);
    return n;
  }
  session_count offline_sessions() const override { return {}; }
  api::node_totals totals() const override { return {}; }
  api::Topics topic_counters() const override { return counted_topics; }
  std::vector<dunlin::metrics::listener_numbers> listeners() const override { return {}; }
  std::string metrics(const std::vector<dunlin::rules::rule_status>& of_rules,
                      const std::optional<operate::cluster_facts>& of_cluster) const override {
    return on_metrics ? on_metrics(of_rules, of_cluster) : "";
  }
  std::vector<std::string> faults() const override { return fault_texts; }
  std::vector<std::string> not_ready() const override { return not_ready_reasons; }

  absl::StatusOr<operate::trace_ptr> start_trace(operate::trace_request r) override {
    return own_traces.start(std::move(r), settings->values.trace(), monotonic_ms());
  }
  api::task<operate::reload_outcome> reload() override { return ready<operate::reload_outcome>(); }
  bool empty_node() override { return true; }
  void drain() override { is_draining = true; }

  std::string node_name = "n1";
  int64_t start_ms = 1'700'000'000'000;
  int message_ids = 0;
  bool is_draining = false;
  std::shared_ptr<loaded_config> settings = std::make_shared<loaded_config>();
  api::Node node_status;
  api::Topics counted_topics;
  std::vector<std::string> fault_texts, not_ready_reasons;
  std::function<std::string(const std::vector<dunlin::rules::rule_status>&,
                            const std::optional<operate::cluster_facts>&)>
      on_metrics;

  fake_client_provider fake_clients;
  fake_topic_provider fake_topics;
  fake_rule_provider fake_rules;
  fake_catalog_provider fake_catalog;
  fake_cluster_provider fake_cluster;
  guard::bans own_bans{[this] { return now_ms(); }};
  operate::traces own_traces;
  operate::client_events own_events;
  manual_timers clock;  // last: the tasks that wait for it end before the other members
};

}  // namespace dunlin::fakes
