#include "broker/node/node.hpp"

#include <algorithm>
#include <barrier>
#include <future>
#include <thread>

#include "base/log.hpp"
#include "broker/guard/memory.hpp"
#include "broker/modes/disk/session/stored_sessions.hpp"
#include "broker/mqtt/compare_filters.hpp"
#include "broker/node/guard_hooks.hpp"
#include "broker/node/session_mode.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/ingress.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/ownership/registry.hpp"
#include "rules/definition.hpp"
#include "runtime/cpu_limit.hpp"

namespace dunlin {
namespace {

constexpr uint32_t reactors_max = 256;  // as in the configuration

}  // namespace

uint64_t monotonic_ms() {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                   std::chrono::steady_clock::now().time_since_epoch())
                                   .count());
}

node::actor_config::actor_config() {
  // Only rules run on it. Threads that share their work sleep when there is none; CAF's other
  // policy polls.
  set("scheduler.policy", caf::atom("sharing"));
  set("scheduler.max-threads", 2);
}

node::node(node_config config)
    : config_(std::move(config)), system_(actor_config_), listeners_(node_) {
  system_.await_actors_before_shutdown(false);
  if (config_.reactors == 0) config_.reactors = std::min(net::usable_cores(), reactors_max);
  node_.put(config_.initial);
  for (uint32_t i = 0; i < config_.reactors; ++i) {
    reactors_.push_back(std::make_unique<net::reactor>(system_, i, monotonic_ms));
    node_.reactors.push_back(reactors_.back().get());
  }
  if (config_.cluster)
    cluster_ = std::make_unique<cluster_port>(system_, node_, *config_.cluster, config_.serve_api);
}

node::~node() { stop(); }

std::vector<net::reactor*> node::reactors() const { return node_.reactors; }

uint64_t node::total(uint64_t (*of)(net::reactor&)) const {
  uint64_t n = 0;
  for (const auto& r : reactors_) n += of(*r);
  return n;
}

absl::Status node::open() {
  if (auto s = listeners_.open(config_.listeners); !s.ok()) return s;
  if (!cluster_) return absl::OkStatus();
  if (auto s = cluster_->open(); !s.ok()) return s;
  listeners_.add_cluster(cluster_->transport());
  return absl::OkStatus();
}

void node::start_core() {
  node_.name = config_.name;
  node_.drain_clients_per_s = config_.drain_clients_per_s;
  node_.drain_spread_ms = config_.drain_spread_ms;
  node_.clustered = config_.cluster.has_value();
  if (!node_.ownership) use_node_local_sessions(node_);
  for (auto& r : reactors_) {
    node_.shards.push_back(spawn_pinned<shard>(system_, *r, node_));
    node_.registries.push_back(spawn_pinned<registry>(system_, *r, node_));
  }
  node_.admission.actor = spawn_pinned<admission>(system_, *reactors_.back(), node_);
  ingress_ = caf::actor_cast<rules::ingress_actor>(
      spawn_pinned<dunlin::ingress>(system_, *reactors_[0], node_));
  start_guard(node_);
  // Stored queues need the limit before the guard's first check.
  const guard::policy& policy = node_.guard.policy_in_force();
  if (node_.disk)
    node_.guard.kept.check({}, guard::kept_memory_max(policy, guard::memory_limit_bytes()), 0);
  if (cluster_) cluster_->make_others();
  running_ = true;
  sys_topics_.start();
  disk_watch_.start();
  node_.workers.start(config_.reactors);
  for (auto& r : reactors_) r->start();
}

void node::restore_sessions() {
  if (!node_.disk) return;
  const auto restored = std::make_shared<std::promise<void>>();
  restore_from_disk(node_, [restored] { restored->set_value(); });
  restored->get_future().wait();
  guard::give_memory_back();  // that this thread has read the store into
}

// Whether there is an ordered rule, and every other outbound rule shares its topics with one.
static bool has_device_order(const std::vector<rules::running_rule>& rules) {
  std::vector<std::string> ordered, others;
  for (const auto& r : rules)
    for (std::string& filter : rules::filters_of(r.config))
      if (r.outbound && !r.removed && !rules::is_receipt_filter(filter))
        (r.config.order() == proto::Rule::DEVICE ? ordered : others).push_back(std::move(filter));
  return !ordered.empty() && std::ranges::all_of(others, [&](const std::string& other) {
    return std::ranges::any_of(ordered, [&](const auto& f) { return mqtt::overlaps(f, other); });
  });
}

void node::bind(const std::vector<rules::running_rule>& rules) {
  decltype(node_.status_rules) status_rules;
  std::vector<std::string> ordered_filters;
  const auto wants_user_names = [](const rules::running_rule& r) {
    return r.outbound && !r.removed &&
           (r.config.format() == proto::Rule::ENVELOPE ||
            (r.queue && r.queue->limits().user_names));
  };
  node_.rules_want_user_names = std::ranges::any_of(rules, wants_user_names);
  node_.warns_of_order_request = !has_device_order(rules);
  for (const auto& r : rules) {
    auto filters = r.removed ? std::vector<std::string>() : rules::filters_of(r.config);
    std::erase_if(filters,
                  rules::is_receipt_filter);  // no published message may pass for a receipt
    const bool to_bridge = r.queue && !r.queue->bridge().empty();
    if (r.outbound)
      for (const auto& s : node_.shards)
        caf::anon_send(s, bind_rule{filters, r.outbound, to_bridge, wants_user_names(r),
                                    r.config.id(), r.condition, r.filtered});
    if (r.outbound && r.config.order() == proto::Rule::DEVICE && node_.shards.size() > 1)
      ordered_filters.insert(ordered_filters.end(), filters.begin(), filters.end());
    if (r.status && !r.removed)
      status_rules.add(r.config.group(), {r.config.clients().begin(), r.config.clients().end()},
                       r.status);
  }
  if (status_rules == node_.status_rules && ordered_filters == node_.ordered_filters) return;
  while_reactors_wait([&] {
    node_.status_rules = std::move(status_rules);
    node_.ordered_filters = std::move(ordered_filters);
  });
}

// For what reactors read without a lock.
void node::while_reactors_wait(const std::function<void()>& change) {
  const auto all =
      std::make_shared<std::barrier<>>(static_cast<std::ptrdiff_t>(reactors_.size()) + 1);
  for (auto& r : reactors_)
    r->post([all] {
      all->arrive_and_wait();
      all->arrive_and_wait();
    });
  all->arrive_and_wait();
  change();
  all->arrive_and_wait();
}

void node::put(settings s) {
  const bool other_interval = s.limits.sys_interval_s() != node_.limits().sys_interval_s();
  // The counters of the same filters go on.
  const auto& meters = node_.in_force().topics.meters;
  if (meters && s.topics.meters && meters->filters() == s.topics.meters->filters())
    s.topics.meters = meters;
  const bool other_queues = s.topics.shared_queues != node_.in_force().topics.shared_queues;
  node_.put(std::move(s));
  if (other_queues && running_) {
    const auto applied = std::make_shared<std::promise<void>>();
    apply_queue_settings(node_, [applied] { applied->set_value(); });
    applied->get_future().wait();
  }
  if (other_interval) sys_topics_.interval_changed();
}

void node::stop() {
  if (!running_) return;
  running_ = false;
  if (other_nodes* o = others()) {
    // The others hear it while the reactors still run.
    reactors_[0]->post([o] { o->leave(); });
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  for (auto& r : reactors_) r->stop();
  node_.admission.has_stopped = true;
  node_.workers.stop();
  if (!node_.disk)
    for (auto& r : reactors_) r->count().delayed_lost.add(r->count().delayed.value());
  const uint64_t lost = total([](net::reactor& r) { return r.count().delayed_lost.value(); });
  if (lost) log::warn("delayed_messages_lost", {{"messages", lost}});
  sys_topics_.stop();
  disk_watch_.stop();
  stop_guard(node_);
}

}  // namespace dunlin
