#include "broker/modes/postgresql/inbox/subscriptions.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/connect/withheld.hpp"

namespace dunlin::inbox {

bool needs_route(std::string_view filter, const core::subscription& s, bool stored,
                 const topic_settings& topics) {
  if (const auto shared = mqtt::parse_shared(filter))
    return s.options.qos > 0 && (stored || topics.queue_of(shared->group));
  if (!withheld_group(filter).empty()) return false;
  return stored && (s.options.qos > 0 || s.id != 0 || s.options.retain_as_published);
}

void subscriptions::change(subscription_change c, bool stored) {
  if (batches_.size() <= (writing_ ? 1 : 0) || batches_.back().changes.size() >= batch_max)
    batches_.emplace_back();
  if (c.wanted && needs_route(c.filter, *c.wanted, stored, co_.node().in_force().topics)) {
    c.route = planned_.route_for(c.filter);
    if (!planned_.contains(*c.route)) planned_.add(*c.route);
  }
  batches_.back().changes.push_back(std::move(c));
}

void subscriptions::declare_groups() {
  next_declare_ms_ = co_.home().now_ms() + declare_interval_ms;
  bool has_any = false;
  for (const auto& [name, queue] : co_.node().in_force().topics.shared_queues)
    for (const std::string& filter : queue.filters) {
      change({.of = declaring_member,
              .filter = mqtt::shared_filter{name, filter}.text(),
              .wanted = core::subscription{{.qos = 1}}},
             true);
      has_any = true;
    }
  if (!has_any) return;
  ++declaring_;
  when_written([this] { --declaring_; });
}

void subscriptions::when_written(std::function<void()> f) {
  if (batches_.empty()) return f();
  batches_.back().written.push_back(std::move(f));
}

void subscriptions::when_effective(std::function<void()> f) {
  if (!batches_.empty())
    batches_.back().effective.push_back(std::move(f));
  else if (!barriers_.empty())
    barriers_.back().effective.push_back(std::move(f));
  else
    f();
}

void subscriptions::send_batch() {
  writing_ = true;
  const auto written = [this](int64_t version) {
    batch done = std::move(batches_.front());
    batches_.pop_front();
    writing_ = false;
    barriers_.push_back({version, std::move(done.effective)});
    if (version > newest_version_) co_.shared().poke({}, {});
    version_exists(version);
    for (const auto& f : done.written) f();
  };
  co_.store().subscribe(std::move(batches_.front().changes), co_.reply<int64_t>(written));
}

void subscriptions::warn_of_route_limit() {
  if (co_.home().now_ms() < next_warning_ms_) return;
  next_warning_ms_ = co_.home().now_ms() + warning_interval_ms;
  log::warn("route_limit_reached",
            {{"routes", loaded_.size()},
             {"hint",
              "subscriptions that need a new route or shape are rejected; end the sessions that "
              "hold the most, as docs/operate/database.md describes"}});
}

void subscriptions::version_exists(int64_t version) {
  newest_version_ = std::max(newest_version_, version);
}

void subscriptions::send_load() {
  loading_ = true;
  co_.store().load_routes(loaded_version_, co_.reply<route_update>([this](const route_update& u) {
    loading_ = false;
    if (u.replaces) loaded_ = planned_ = {};
    for (const core::route& r : u.added) {
      loaded_.add(r);
      planned_.add(r);
    }
    loaded_version_ = u.version;
    inbox_gate& gate = *co_.node().inboxes;
    gate.routes.store(std::make_shared<const core::route_table>(loaded_));
    gate.latest_routes = gate.routes.load().get();
    gate.has_routes = true;
    co_.store().set_routes_seen(u.version);
  }));
}

// A node that is missing from a view joined after it, and so loads at least the view's routes.
int64_t subscriptions::version_everywhere() const {
  int64_t version = co_.view().routes_version;
  for (const auto& node : co_.view().nodes)
    if (!node.expelled) version = std::min(version, node.routes_seen);
  return version;
}

// Only a beat shows what the other nodes have loaded. The delay doubles until the barrier passes.
void subscriptions::beat_after(uint64_t delay_ms) {
  co_.after(delay_ms, [this, delay_ms, passed = barriers_passed_] {
    if (passed != barriers_passed_) return;
    if (co_.store().has_lease()) co_.store().beat_now();
    beat_after(std::min(2 * delay_ms, beat_delay_ms_max));
  });
}

void subscriptions::tick() {
  if (!co_.store().has_lease()) return;
  if (pruning_ || co_.home().now_ms() < next_prune_ms_) return;
  next_prune_ms_ = co_.home().now_ms() + prune_interval_ms;
  // Any node could do it, and one is enough.
  const auto& nodes = co_.view().nodes;
  const auto oldest = std::ranges::find(nodes, false, &postgresql::node_row::expelled);
  if (oldest == nodes.end() || oldest->id != co_.view().self) return;
  pruning_ = true;
  co_.store().prune_routes(co_.reply<int64_t>([this](int64_t version) {
    pruning_ = false;
    version_exists(version);
  }));
}

void subscriptions::flush() {
  if (declaring_ == 0 && co_.home().now_ms() >= next_declare_ms_) declare_groups();
  while (!barriers_.empty() && barriers_.front().version <= version_everywhere()) {
    const barrier passed = std::move(barriers_.front());
    barriers_.pop_front();
    ++barriers_passed_;
    for (const auto& f : passed.effective) f();
  }
  if (!barriers_.empty() && loaded_version_ >= barriers_.front().version &&
      !std::exchange(barriers_.front().requests_beats, true))
    beat_after(1);
  // The node acknowledges messages once it has routes, so these must include its declared groups.
  const bool may_load = loaded_version_ >= 0 || declaring_ == 0;
  if (may_load && !loading_ && loaded_version_ < newest_version_) send_load();
  if (!writing_ && !batches_.empty()) send_batch();
}

}  // namespace dunlin::inbox
