#include "rules/rule_set.hpp"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "rules/change_rule.hpp"
#include "rules/definition.hpp"
#include "rules/filtered_counts.hpp"
#include "rules/inbound/inbound.hpp"
#include "rules/outbound/outbound.hpp"
#include "rules/outbound/status.hpp"

namespace dunlin::rules {
namespace {

using google::protobuf::util::MessageDifferencer;

driver_config driver_of(const running_rule& r, const spool_state& state,
                        const std::shared_ptr<message_queue>& queue) {
  driver_config d;
  d.options.rule = r.config;
  d.options.limits = queue->limits();
  d.state = state;
  d.store = r.store;
  d.queue = queue;
  d.wall_ms = wall_clock_ms;
  return d;
}

inbound_config inbound_of(const running_rule& r, const std::shared_ptr<message_queue>& queue,
                          const ingress_actor& ingress, bool serving) {
  inbound_config in;
  in.rule = r.config;
  in.queue = queue;
  in.store = r.store;
  in.ingress = ingress;
  in.serving = serving;
  in.wall_ms = wall_clock_ms;
  in.changed_ms = wall_clock_ms();
  return in;
}

proto::Rule with_group(proto::Rule r) {
  if (r.type() == proto::Rule::INBOUND) r.set_group(group_of(r));
  return r;
}

// Returns whether that changes the rule.
bool use_backend(running_rule& r, const std::shared_ptr<message_queue>& queue) {
  return queue && std::exchange(r.queue, queue) != queue;
}

// The counts outlast a change of the condition, as the rule's other counters do.
void use_condition(running_rule& r) {
  r.condition = condition_of(r.config);
  if (r.condition && !r.filtered) r.filtered = std::make_shared<filtered_counts>(r.config.id());
}

caf::actor actor_of_rule(const running_rule& r) {
  return r.outbound ? caf::actor_cast<caf::actor>(r.outbound)
         : r.status ? caf::actor_cast<caf::actor>(r.status)
                    : caf::actor_cast<caf::actor>(r.inbound);
}

// Whatever can give a rule work has a reference to its actor: a shard, an operator's request, an
// adoption, an open call to the spool or the backend, a retry timer, and the scheduler. Asking the
// actor instead would miss the work that is on its way.
bool is_settled(const running_rule& r) {
  const caf::actor copy = actor_of_rule(r);
  return copy->ctrl()->strong_refs.load() == 2;  // `r` and `copy`
}

}  // namespace

// A node without rules has no spool, unless it had rules before.
absl::Status rule_set::open_spool() {
  auto opened = spool::open({.path = options_.data_dir + "/spool", .sync = options_.sync});
  if (!opened.ok()) return opened.status();
  const auto known = (*opened)->rules();
  if (!known.ok()) return known.status();
  std::map<std::string, spool_state> found;
  for (const auto& id : *known) {
    auto state = (*opened)->attach(id);
    if (!state.ok()) return state.status();
    found.emplace(id, std::move(*state));
  }
  const std::lock_guard lock(mutex_);
  store_ = std::move(*opened);
  unused_ = std::move(found);
  return absl::OkStatus();
}

absl::Status rule_set::prepare(const rule_list& wanted) {
  if (!store_ && (!wanted.empty() || std::filesystem::exists(options_.data_dir + "/spool")))
    if (auto s = open_spool(); !s.ok()) return s;
  for (int i = 0; i < wanted.size(); ++i) {
    const auto& r = wanted[i];
    if (const auto* known = find(r.id())) {
      if (known->config.type() == r.type()) continue;
      return absl::InvalidArgumentError("rules." + std::to_string(i) + ".type: the rule \"" +
                                        r.id() +
                                        "\" runs with another type. Hint: give the new rule an id "
                                        "of its own, or restart the node");
    }
    if (unused_.contains(r.id())) continue;
    auto state = store_->attach(r.id());
    if (!state.ok()) return state.status();
    const std::lock_guard lock(mutex_);
    unused_.emplace(r.id(), std::move(*state));
  }
  return absl::OkStatus();
}

void rule_set::put_in_force(const rule_list& wanted, const std::shared_ptr<message_queue>& queue) {
  put_in_force(wanted, [&](const proto::Rule&) { return queue; });
}

void rule_set::put_in_force(const rule_list& wanted, const backends& backend_of) {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> ids;
  for (const auto& w : wanted) {
    auto next = with_group(w);
    ids.push_back(w.id());
    if (auto* known = find(w.id())) {
      const bool back = std::exchange(known->removed, false);
      known->idle_at_letter.reset();
      const bool moved = use_backend(*known, backend_of(next));
      if (!back && !moved && MessageDifferencer::Equivalent(known->config, next)) continue;
      known->config = std::move(next);
      use_condition(*known);
      change(*known);
    } else {
      rules_.push_back({std::move(next), false, store_, {}, {}, {}});
      use_backend(rules_.back(), backend_of(rules_.back().config));
      use_condition(rules_.back());
      start(rules_.back(), unused_.extract(w.id()).mapped());
    }
  }
  const auto place = [&](const running_rule& r) { return std::ranges::find(ids, r.config.id()); };
  std::ranges::stable_sort(rules_, {}, place);
  for (auto& r : rules_) {
    if (place(r) != ids.end()) continue;
    const bool moved = use_backend(r, backend_of(r.config));
    if (!std::exchange(r.removed, true) || moved) change(r);
  }
  for (const auto& [id, state] : unused_)
    if (state.messages > 0)
      log::warn("spool_without_rule",
                {{"rule", id},
                 {"messages", state.messages},
                 {"hint", "add the rule to the configuration again to send them"}});
}

size_t rule_set::end_settled(const backends& unconnected) {
  std::vector<std::string> ended;
  std::unique_lock lock(mutex_);
  for (running_rule& r : rules_) {
    if (!r.removed || !is_settled(r)) continue;
    const dead_letter_count letters = store_->count_dead_letters(r.config.id());
    if (letters.messages > 0 && r.idle_at_letter == letters.first) continue;
    if (const auto queue = letters.messages > 0 ? unconnected(r.config) : nullptr) {
      r.idle_at_letter = letters.first;
      r.queue = queue;
      change(r);
    } else {
      caf::anon_send(actor_of_rule(r), stop{});
      ended.push_back(r.config.id());
    }
  }
  std::erase_if(rules_,
                [&](const auto& r) { return std::ranges::count(ended, r.config.id()) > 0; });
  lock.unlock();
  for (const std::string& id : ended) {
    store_->detach(id);
    log::info("rule_ended", {{"rule", id}});
  }
  return ended.size();
}

bool rule_set::has_removed() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(rules_, &running_rule::removed);
}

running_rule* rule_set::find(const std::string& id) {
  const auto at = std::ranges::find_if(rules_, [&](const auto& r) { return r.config.id() == id; });
  return at == rules_.end() ? nullptr : &*at;
}

void rule_set::start(running_rule& r, const spool_state& state) {
  switch (r.config.type()) {
    case proto::Rule::OUTBOUND: {
      driver_config config = driver_of(r, state, r.queue);
      if (options_.make_observer) config.observer = options_.make_observer();
      r.outbound = spawn_outbound(system_, std::move(config));
      break;
    }
    case proto::Rule::STATUS:
      r.status = spawn_status(system_, driver_of(r, state, r.queue));
      break;
    case proto::Rule::INBOUND: {
      inbound_config config = inbound_of(r, r.queue, ingress_, serving_);
      config.commands = options_.commands;
      config.is_cut_off = options_.is_cut_off;
      r.inbound = spawn_inbound(system_, std::move(config));
      break;
    }
  }
  log::info("rule_started",
            {{"rule", r.config.id()}, {"queue", r.config.queue()}, {"backlog", state.messages}});
}

void rule_set::change(running_rule& r) {
  const change_rule what{r.config, r.queue, r.removed, serving_, wall_clock_ms()};
  caf::anon_send(actor_of_rule(r), what);
}

void rule_set::serve(bool clients) {
  const std::lock_guard lock(mutex_);
  serving_ = clients;
  for (auto& r : rules_)
    if (r.inbound) change(r);
}

void rule_set::close() {
  const std::lock_guard lock(mutex_);
  rules_.clear();
  store_.reset();
}

std::shared_ptr<spool> rule_set::store() const {
  const std::lock_guard lock(mutex_);
  return store_;
}

std::vector<running_rule> rule_set::all() const {
  const std::lock_guard lock(mutex_);
  return rules_;
}

std::vector<rule_status> rule_set::left_on_disk() const {
  std::vector<rule_status> all;
  const std::lock_guard lock(mutex_);
  for (const auto& [id, state] : options_.shared ? options_.shared->abandoned() : unused_) {
    if (state.messages == 0) continue;
    auto& s = all.emplace_back();
    s.id = id;
    s.state = "removed";
    s.lag = state.messages;
    s.spool_bytes = state.bytes;
    s.oldest_ms = std::max<int64_t>(0, wall_clock_ms() - state.oldest_ms);
    s.last_error = "the configuration does not have this rule: add it again to send its messages";
  }
  return all;
}

}  // namespace dunlin::rules
