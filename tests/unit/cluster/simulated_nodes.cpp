#include "tests/unit/cluster/simulated_nodes.hpp"

#include <algorithm>

namespace dunlin::cluster {

simulated_nodes::simulated_nodes(int count, uint64_t seed) : random_(seed) {
  while (static_cast<int>(nodes_.size()) < count) {
    join();
    run(1);
  }
}

int simulated_nodes::join() {
  auto number = static_cast<int>(nodes_.size());
  nodes_.emplace_back();
  start(number);
  return number;
}

void simulated_nodes::restart(int number) { start(number); }

// The first handshake is with the first other node that runs. It tells whom it knows.
void simulated_nodes::start(int number) {
  auto& n = nodes_[number];
  n.process.set_name(name(number));
  n.process.set_incarnation(now_);
  n.process.set_address("10.0.0.1:" + std::to_string(10'000 + number));
  n.state = std::make_unique<membership>(n.process, membership_options{}, random_());
  n.running = true;
  n.seen.clear();
  events_.push({now_ + random_() % 100, ++events_made_, number, number, nullptr});
  for (int other = 0; other < static_cast<int>(nodes_.size()); ++other) {
    if (other == number || !nodes_[other].running) continue;
    nodes_[other].state->meet(n.process, now_);
    n.state->meet(nodes_[other].process, now_);
    for (auto& m : nodes_[other].state->members()) {
      if (m.standing == standing::alive) n.state->meet(m.process, now_);
    }
    carry_out(other);
    break;
  }
  carry_out(number);
}

void simulated_nodes::stop(int node) { nodes_[node].running = false; }

void simulated_nodes::kill(int node, int witness) {
  stop(node);
  at(witness).process_gone(nodes_[node].process, now_);
  carry_out(witness);
}

void simulated_nodes::freeze(int node, uint64_t ms) { nodes_[node].frozen_until = now_ + ms; }

void simulated_nodes::leave(int node) {
  at(node).leave(now_);
  carry_out(node);
  stop(node);
}

void simulated_nodes::run(uint64_t ms) {
  run_until([] { return false; }, ms);
}

uint64_t simulated_nodes::run_until(const std::function<bool()>& done, uint64_t ms_max) {
  auto begin = now_;
  for (auto next_look = now_; now_ <= begin + ms_max;) {
    if (now_ >= next_look) {
      if (done()) return now_ - begin;
      next_look = now_ + 10;
    }
    if (events_.empty() || events_.top().at > now_) {
      ++now_;
      continue;
    }
    auto e = events_.top();
    events_.pop();
    handle(e);
  }
  return ms_max + 1;
}

void simulated_nodes::handle(const event& e) {
  auto& to = nodes_[e.to];
  if (!to.running) return;
  if (to.frozen_until > now_) {
    events_.push({to.frozen_until, e.number, e.from, e.to, e.gossip});
    return;
  }
  if (e.gossip) {
    to.state->receive(name(e.from), *e.gossip, now_);
  } else {
    to.state->tick(now_);
    events_.push({now_ + 100, ++events_made_, e.to, e.to, nullptr});
  }
  carry_out(e.to);
}

void simulated_nodes::carry_out(int from) {
  auto effects = at(from).take_effects();
  for (auto& c : effects.changes) {
    if (c.standing == standing::dead) ++deaths;
    auto about = std::stoi(c.process.name().substr(1));
    nodes_[from].seen[about] = {c.process.incarnation(), c.standing};
    static const char* names[] = {"alive", "suspected", "dead", "gone by itself"};
    log.push_back(std::to_string(now_) + " " + name(from) + ": " + c.process.name() + " is " +
                  names[static_cast<int>(c.standing)] + ": " + c.evidence);
  }
  if (effects.replaced_by) replaced.push_back(from);
  for (auto& m : effects.messages) {
    auto to = std::stoi(m.to.substr(1));
    largest_message = std::max(largest_message, m.gossip.ByteSizeLong());
    if (random_() % 100 == 0 || (connected && !connected(from, to))) continue;
    auto gossip = std::make_shared<const proto::Gossip>(std::move(m.gossip));
    events_.push({now_ + 1 + random_() % 20, ++events_made_, from, to, gossip});
  }
}

bool simulated_nodes::all_see(int node, standing s) const {
  auto expected = std::pair(nodes_[node].process.incarnation(), s);
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (static_cast<int>(i) == node || !nodes_[i].running) continue;
    auto found = nodes_[i].seen.find(node);
    if (found == nodes_[i].seen.end() || found->second != expected) return false;
  }
  return true;
}

bool simulated_nodes::all_alive() const {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!all_see(static_cast<int>(i), standing::alive)) return false;
  }
  return std::all_of(nodes_.begin(), nodes_.end(), [](auto& n) {
    auto members = n.state->members();
    return std::all_of(members.begin(), members.end(), [](auto& m) { return m.reachable; });
  });
}

}  // namespace dunlin::cluster
