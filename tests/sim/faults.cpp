#include "tests/sim/faults.hpp"

#include <algorithm>

#include "broker/routing/inbox_gate.hpp"
#include "tests/sim/database.hpp"

namespace dunlin::sim {
namespace {

std::string node_name(size_t node) { return "n" + std::to_string(node); }
std::string pair_name(size_t a, size_t b) { return node_name(a) + "+" + node_name(b); }

}  // namespace

// Shorter than a lease, about as long, or long enough for any expulsion; or for an eviction.
uint64_t faults::duration_ms() {
  if (!nodes_.has_database() && random_.one_in(8)) return 75'000;
  const size_t which = random_.below(5);
  return which < 2 ? random_.below(3000) : 3000 + random_.below(which < 4 ? 5000 : 16'000);
}

void faults::begin(const std::string& subject, const std::string& name, uint64_t ms,
                   std::function<void()> end) {
  log_.add({.what = history::action::fault, .subject = subject, .kind = name});
  began_ms_ = nodes_.now_ms();
  active_[{subject, name}] = {nodes_.now_ms() + ms, std::move(end)};
}

void faults::set_cut(size_t from, size_t to, bool is_cut) {
  const std::string a = nodes::address(from), b = nodes::address(to);
  int& count = cuts_[{from, to}];
  count += is_cut ? 1 : -1;
  count > 0 ? nodes_.net().cut(a, b) : nodes_.net().heal(a, b);
}

void faults::partition(size_t node) {
  if (std::ranges::any_of(state_, &node_state::is_partitioned)) return;
  const size_t with = nodes_.size() > 3 ? random_.below(nodes_.size()) : node;
  const auto set = [this, node, with](bool is_cut) {
    for (const size_t own : {node, with}) {
      state_[own].is_partitioned = is_cut;
      for (size_t other = 0; other < nodes_.size(); ++other)
        if (other != node && other != with)
          set_cut(own, other, is_cut), set_cut(other, own, is_cut);
    }
  };
  set(true);
  begin(with == node ? node_name(node) : pair_name(node, with), "partition", duration_ms(),
        [set] { set(false); });
}

void faults::cut(size_t from, size_t to) {
  if (active_.contains({pair_name(from, to), "cut"})) return;
  const auto set = [this, from, to, both_ways = random_.one_in(2)](bool is_cut) {
    set_cut(from, to, is_cut);
    if (both_ways) set_cut(to, from, is_cut);
  };
  set(true);
  begin(pair_name(from, to), "cut", duration_ms(), [set] { set(false); });
}

// As broker/node/last_wills.cpp.
void faults::finish_start(size_t node) {
  state_[node].is_starting = false;
  log_.add({.what = history::action::heal, .subject = node_name(node), .kind = "kill"});
  calm_since_ms_ = nodes_.now_ms();
  if (!nodes_.has_disks()) return;
  stored_wills& wills = *wills_.emplace_back(std::make_unique<stored_wills>(nodes_[node].dir()));
  wills.begin();
  nodes_[node].run();
  if (nodes_.size() == 1) return;
  nodes_[node].others().describe([this, node, &wills](const operate::cluster_facts& f) {
    for (const operate::member_facts& m : f.others) {
      const bool saw_crash =
          state_[std::stoul(m.name.substr(1))].started_ms < state_[node].killed_ms;
      if (m.standing == "alive" && (saw_crash || (m.link && m.link->knew_former))) wills.forget();
    }
  });
  nodes_[node].run();
}

// As broker/node/drain.cpp; work() does the rest.
void faults::stop(size_t node) {
  if (!nodes_.serves(node) || nodes_.is_paused(node)) return;
  state_[node].is_stopping = true;
  begin(node_name(node), "stop", 0, [] {});
  node_context& context = nodes_[node].dir();
  if (context.clustered) nodes_[node].others().announce_leaving([](const std::string&) {});
  context.draining = true;
  for (const auto& r : context.registries) caf::anon_send(r, shut_down{});
}

void faults::disturb_database(size_t node, kind k) {
  if (active_.contains({node_name(node), "isolate"}) || active_.contains({"database", "pause"}))
    return;
  auto& f = nodes_.db().of(node).fault;
  const size_t direction = random_.below(3);
  f.flaky = k == kind::flaky;
  f.holds_requests = !f.flaky && direction != 0;
  f.holds_responses = !f.flaky && direction != 1;
  begin(node_name(node), "isolate", duration_ms(),
        [this, node] { nodes_.db().of(node).fault = {}; });
}

void faults::fence(size_t node) {
  if (nodes_.size() == 1 || !nodes_.runs(node) || active_.contains({"database", "pause"})) return;
  disturb_database(node, random_.one_in(2) ? kind::isolate : kind::flaky);
  for (size_t other = 0; other < nodes_.size(); ++other)
    if (other != node) nodes_.net().break_connections(nodes::address(node), nodes::address(other));
  nodes_.db().tables().fence(nodes_.db().of(node).id());
}

void faults::outage() {
  if (std::ranges::any_of(active_, [](const auto& a) { return a.first.second == "isolate"; }) ||
      active_.contains({"database", "pause"}))
    return;
  const auto set = [this](bool is_down) {
    for (size_t node = 0; node < nodes_.size(); ++node)
      nodes_.db().of(node).fault = {.holds_requests = is_down, .holds_responses = is_down};
  };
  set(true);
  begin("database", "pause", duration_ms(), [set] { set(false); });
}

void faults::inject() {
  const size_t node = random_.below(nodes_.size());
  const auto another = [&] {
    return (node + 1 + random_.below(nodes_.size() - 1)) % nodes_.size();
  };
  switch (const kind k = kinds_[random_.below(kinds_.size())]) {
    case kind::kill:
    case kind::kill_all:
      for (size_t i = 0; i < nodes_.size(); ++i)
        if (nodes_.runs(i) && (i == node || k == kind::kill_all)) nodes_.kill(i);
      return work();
    case kind::pause:
      if (!nodes_.runs(node) || nodes_.is_paused(node)) return;
      nodes_.pause(node);
      return begin(node_name(node), "pause", duration_ms(), [this, node] { nodes_.go_on(node); });
    case kind::partition:
      return partition(node);
    case kind::cut:
      return cut(node, another());
    case kind::reset: {
      const size_t other = another();
      nodes_.net().break_connections(nodes::address(node), nodes::address(other));
      return begin(pair_name(node, other), "reset", 0, [] {});
    }
    case kind::slow_disk:
      if (!nodes_.has_disks()) return;
      nodes_.hang_disk(node);
      return begin(node_name(node), "slow_disk", random_.below(600),
                   [this, node] { nodes_.hang_disk(node, false); });
    case kind::stop:
      return stop(node);
    case kind::isolate:
    case kind::flaky:
      return disturb_database(node, k);
    case kind::outage:
      return outage();
    case kind::fence:
      return fence(node);
  }
}

// What gossip would say.
void faults::update_reachable() {
  const auto is_heard = [this](size_t node) {
    return nodes_.runs(node) && !nodes_.is_paused(node) && !state_[node].is_partitioned;
  };
  std::set<int32_t> heard;
  for (size_t node = 0; node < nodes_.size(); ++node)
    if (is_heard(node)) heard.insert(nodes_.db().of(node).id());
  for (size_t node = 0; node < nodes_.size(); ++node)
    nodes_.db().of(node).reachable = is_heard(node) ? heard : std::set<int32_t>();
}

void faults::work() {
  const bool may_last = nodes_.size() > 1 || nodes_.has_database();
  // Nodes that have died together return together.
  const uint64_t down_ms = random_.below(random_.one_in(3) && may_last ? 8000 : 1000);
  for (size_t node = 0; node < nodes_.size(); ++node) {
    node_state& s = state_[node];
    if (s.is_stopping && nodes_.runs(node) && !nodes_.is_paused(node) &&
        nodes_[node].dir().inboxes->unfinished == 0) {
      nodes_.db().tables().expel(nodes_.db().of(node).id(), std::nullopt);
      nodes_.kill(node);
    }
    if (nodes_.runs(node) || std::exchange(s.is_down, true)) continue;
    s.is_stopping = false;
    s.killed_ms = nodes_.now_ms();
    // Only the process has ended, or its machine too.
    if (nodes_.has_database() && random_.one_in(2))
      nodes_.db().tables().fence(nodes_.db().of(node).id());
    begin(node_name(node), "kill", down_ms, [this, node] {
      nodes_.start(node);
      state_[node].is_down = false;
      state_[node].is_starting = !nodes_.has_database();
      state_[node].started_ms = nodes_.now_ms();
    });
  }
  std::erase_if(active_, [this](const auto& a) {
    if (nodes_.now_ms() < a.second.ends_ms) return false;
    a.second.end();
    if (a.first.second == "kill" && !nodes_.has_database()) return true;  // until finish_start()
    log_.add({.what = history::action::heal, .subject = a.first.first, .kind = a.first.second});
    calm_since_ms_ = nodes_.now_ms();
    return true;
  });
  for (size_t node = 0; node < nodes_.size(); ++node)
    if (state_[node].is_starting && nodes_.serves(node) && !nodes_.is_paused(node))
      finish_start(node);
  if (nodes_.has_database()) update_reachable();
}

bool faults::are_over() const {
  return active_.empty() && std::ranges::none_of(state_, &node_state::is_stopping) &&
         std::ranges::none_of(state_, &node_state::is_starting);
}

bool faults::are_steady() const {
  const uint64_t now_ms = nodes_.now_ms();
  return !nodes_.has_database() && !active_.empty() &&
         now_ms > std::max(began_ms_, calm_since_ms_) + 6000 &&
         std::ranges::all_of(active_,
                             [&](const auto& a) { return a.second.ends_ms > now_ms + 2000; });
}

}  // namespace dunlin::sim
