#include "cluster/membership.hpp"

#include <algorithm>
#include <bit>
#include <cstdio>
#include <tuple>
#include <utility>

namespace dunlin::cluster {
namespace {

using news = proto::Gossip::News;

// So many that in a cluster of any size somebody pings each node in more than 99 % of the rounds.
constexpr size_t pings = 5;
constexpr size_t helpers = 3;    // are asked to ping a silent node
constexpr size_t pushes = 3;     // members get news at once
constexpr size_t news_max = 30;  // of other nodes in one message
constexpr size_t repeats = 16;   // pieces of news in a message that has less fresh news
// Ticks come about every 100 ms. If more time than this passes between two calls, the process stood
// still.
constexpr uint64_t step_max = 250;

bool up(const news& n) { return n.standing() == news::ALIVE || n.standing() == news::SUSPECTED; }

bool is_removed(const news& n) { return n.standing() == news::LEFT && n.process_gone(); }

// A node that listens on all addresses tells only its port. The others see the rest when it
// connects to them (cluster/greeting.cpp).
bool lacks_host(const proto::Member& m) { return m.address().starts_with(':'); }

}  // namespace

membership::membership(proto::Member self, const membership_options& options, uint64_t seed)
    : options_(options), random_(seed) {
  *self_.mutable_member() = std::move(self);
}

void membership::meet(const proto::Member& process, uint64_t now_ms) {
  advance(now_ms);
  news n;
  *n.mutable_member() = process;
  learn(n);
  auto found = peers_.find(process.name());
  if (found != peers_.end()) remind(found->second);
}

void membership::miss(const std::string& name, uint64_t now_ms) {
  advance(now_ms);
  if (peers_.contains(name) || name == self_.member().name()) return;
  peer& p = peers_[name];
  p.known.mutable_member()->set_name(name);  // without an incarnation: all news is later
  give_up(p, news::DEAD, "it was down when this node stopped", true);
}

void membership::receive(const std::string& from, const proto::Gossip& gossip, uint64_t now_ms) {
  advance(now_ms);
  learn(gossip.sender());
  auto sender = peers_.find(from);
  if (sender == peers_.end()) return;
  if (gossip.sender().member().incarnation() < sender->second.known.member().incarnation()) {
    // A process that has been replaced gets no answers, and so it takes the others for dead. It
    // only has to hear of the later process.
    return send(from, proto::Gossip::NEWS);
  }
  for (auto& n : gossip.news()) learn(n);
  hear(from);
  auto target = peers_.find(gossip.target());
  switch (gossip.kind()) {
    case proto::Gossip::PING:
      send(from, proto::Gossip::ACK, {}, gossip.asker());
      break;
    case proto::Gossip::ACK:
      if (!gossip.asker().empty()) send(gossip.asker(), proto::Gossip::ACK, from);
      if (target != peers_.end()) target->second.vouched = lived_;
      break;
    case proto::Gossip::PING_REQUEST:
      if (target == peers_.end()) break;
      // The asker has waited this long for an answer. So the node was alive after its ping.
      if (lived_ - target->second.heard < options_.probe_timeout_ms) {
        send(from, proto::Gossip::ACK, gossip.target());
      } else {
        send(gossip.target(), proto::Gossip::PING, {}, from);
      }
      break;
    case proto::Gossip::NEWS:
      break;
  }
}

void membership::heard_from(const std::string& name, uint64_t now_ms) {
  advance(now_ms);
  hear(name);
}

void membership::process_gone(const proto::Member& process, uint64_t now_ms) {
  advance(now_ms);
  auto found = peers_.find(process.name());
  if (found == peers_.end() || !up(found->second.known)) return;
  if (found->second.known.member().incarnation() != process.incarnation()) return;
  give_up(found->second, news::DEAD, "its process has ended, reported by " + self_.member().name(),
          true);
}

bool membership::remove(const std::string& name, uint64_t now_ms) {
  advance(now_ms);
  auto found = peers_.find(name);
  if (found == peers_.end() || up(found->second.known)) return false;
  give_up(found->second, news::LEFT, "an operator has removed it", true);
  return true;
}

void membership::announce_leaving(uint64_t now_ms) {
  advance(now_ms);
  self_.mutable_member()->set_leaving(true);
  self_.set_refutation(self_.refutation() + 1);  // so the others believe this, not what they know
  tell_all();
}

void membership::leave(uint64_t now_ms) {
  advance(now_ms);
  self_.set_standing(news::LEFT);
  tell_all();
}

void membership::tell_all() {
  for (auto& [name, p] : peers_) {
    if (up(p.known)) send(name, proto::Gossip::NEWS);
  }
}

void membership::tick(uint64_t now_ms) {
  advance(now_ms);
  for (auto& [name, p] : peers_) judge(p);
  if (lived_ >= next_probe_) probe();
}

membership_effects membership::take_effects() {
  if (std::exchange(push_, false)) {
    auto alive = [](const peer& p) { return p.known.standing() == news::ALIVE; };
    for (auto* p : choose(pushes, alive)) send(p->known.member().name(), proto::Gossip::NEWS);
  }
  return std::exchange(effects_, {});
}

std::vector<member> membership::members() const {
  std::vector<member> all;
  for (auto& [name, p] : peers_) {
    bool silent = p.silent_since != 0 &&
                  lived_ - p.silent_since >= options_.probe_every_ms + options_.suspicion_ms;
    all.push_back({p.known.member(), standing(p.known.standing()), !silent, p.since_ms});
  }
  return all;
}

// A process that was stopped, or had no time for ticks, must not take the others for silent.
void membership::advance(uint64_t now_ms) {
  if (now_ms_ != 0 && now_ms > now_ms_) lived_ += std::min(now_ms - now_ms_, step_max);
  now_ms_ = std::max(now_ms_, now_ms);
}

void membership::judge(peer& p) {
  if (p.known.standing() == news::SUSPECTED) {
    auto since = std::max({p.suspected, p.heard, p.vouched});
    if (lived_ - since >= options_.suspicion_ms) give_up(p, news::DEAD, silence(p), false);
    return;
  }
  if (p.known.standing() != news::ALIVE || p.silent_since == 0 || p.vouched >= p.pinged) return;
  if (lived_ - p.pinged >= options_.probe_every_ms) {
    give_up(p, news::SUSPECTED, silence(p), false);
  } else if (!p.others_asked && lived_ - p.pinged >= options_.probe_timeout_ms) {
    ask_others(p);
  }
}

void membership::forget() {
  auto old = [&](const peer& p) {
    return !up(p.known) && now_ms_ - p.since_ms > options_.forget_after_ms;
  };
  std::erase_if(fresh_, [&](auto* p) { return old(*p); });
  std::erase_if(peers_, [&](auto& entry) { return old(entry.second); });
}

// Pings everybody who is in doubt, some others, and one of the dead: after a split they come back.
void membership::probe() {
  next_probe_ = lived_ + options_.probe_every_ms;
  forget();
  auto in_doubt = [](const peer& p) {
    return p.known.standing() == news::SUSPECTED ||
           (p.known.standing() == news::ALIVE && p.silent_since != 0);
  };
  auto fine = [&](const peer& p) { return p.known.standing() == news::ALIVE && !in_doubt(p); };
  auto dead = [](const peer& p) { return p.known.standing() == news::DEAD; };
  auto chosen = choose(pings, fine);
  for (auto* p : choose(peers_.size(), in_doubt)) chosen.push_back(p);
  for (auto* p : choose(1, dead)) chosen.push_back(p);
  for (auto* p : chosen) ping(*p);
}

void membership::ping(peer& p) {
  p.pinged = lived_;
  if (p.silent_since == 0) p.silent_since = lived_;
  p.others_asked = false;
  send(p.known.member().name(), proto::Gossip::PING);
}

void membership::ask_others(peer& p) {
  p.others_asked = true;
  p.others.clear();
  auto fits = [&](const peer& other) {
    return &other != &p && other.known.standing() == news::ALIVE && other.silent_since == 0;
  };
  for (auto* helper : choose(helpers, fits)) {
    auto& name = helper->known.member().name();
    send(name, proto::Gossip::PING_REQUEST, p.known.member().name());
    p.others += (p.others.empty() ? "" : ", ") + name;
  }
}

// A message to a node says what is known about it. So a node that is wrongly suspected or dead
// learns of it, and says that it lives.
void membership::remind(peer& p) {
  bool doubted = p.known.standing() == news::SUSPECTED || p.known.standing() == news::DEAD;
  if (doubted && lived_ - p.pinged >= options_.probe_timeout_ms) ping(p);
}

void membership::hear(const std::string& name) {
  auto found = peers_.find(name);
  if (found == peers_.end()) return;
  found->second.heard = lived_;
  found->second.silent_since = 0;
  remind(found->second);
}

void membership::learn(const news& n) {
  auto& process = n.member();
  if (process.name() == self_.member().name()) return learn_of_self(n);
  auto found = peers_.find(process.name());
  bool known = found != peers_.end();
  if (!known && !up(n)) return;  // this node has forgotten it, or never knew it
  bool later = known && process.incarnation() > found->second.known.member().incarnation();
  if ((!known || later) && lacks_host(process)) return;  // meet() brings the whole address
  peer& p = known && !later ? found->second : introduce(process);
  if (process.incarnation() < p.known.member().incarnation()) return;
  if (std::tuple(n.refutation(), n.standing(), is_removed(n)) <=
      std::tuple(p.known.refutation(), p.known.standing(), is_removed(p.known))) {
    return;
  }
  bool heard = lived_ - p.heard < options_.suspicion_ms;
  if (n.standing() == news::DEAD && !n.process_gone() && heard) {
    // Others do not hear it, but this node does. So it only doubts, and asks.
    news doubt = n;
    doubt.set_standing(news::SUSPECTED);
    if (p.known.standing() != news::SUSPECTED || n.refutation() > p.known.refutation()) {
      set(p, doubt);
    }
    return;
  }
  set(p, n);
}

void membership::learn_of_self(const news& n) {
  if (n.member().incarnation() > self_.member().incarnation())
    effects_.replaced_by = {.process = n.member(), .standing = standing(n.standing())};
  if (n.member().incarnation() != self_.member().incarnation()) return;
  if (n.standing() == news::ALIVE || self_.standing() == news::LEFT) return;
  if (n.refutation() < self_.refutation()) return;
  self_.set_refutation(n.refutation() + 1);
  push_ = true;
}

// A new node, or a new process of a known one.
membership::peer& membership::introduce(const proto::Member& process) {
  auto& p = peers_[process.name()];
  if (p.known.has_member() && up(p.known)) {
    effects_.changes.push_back(
        {p.known.member(), standing::dead, true, "a newer process has replaced it"});
  }
  p = {};
  *p.known.mutable_member() = process;
  p.since_ms = now_ms_;
  spread(p);
  effects_.changes.push_back({process, standing::alive, false, "it has joined"});
  return p;
}

// Each piece of news is told so often that it reaches everybody, which takes log(n) steps.
void membership::spread(peer& p) {
  p.untold = 2 * std::bit_width(peers_.size());
  std::erase(fresh_, &p);
  fresh_.push_back(&p);
  push_ = true;
}

void membership::set(peer& p, const news& n) {
  const bool changed = n.standing() != p.known.standing() || is_removed(n) != is_removed(p.known);
  const bool will_leave = n.member().leaving() && !p.known.member().leaving();
  const std::string address = p.known.member().address();
  p.known = n;
  if (lacks_host(n.member())) p.known.mutable_member()->set_address(address);
  spread(p);
  if (n.standing() == news::SUSPECTED) p.suspected = lived_;
  if (n.standing() == news::ALIVE) p.vouched = lived_;
  if (!changed && !will_leave) return;
  if (changed) p.since_ms = now_ms_;
  const std::string evidence = !changed                      ? "it will shut down"
                               : n.standing() == news::ALIVE ? "it reports that it is alive"
                               : n.evidence().empty()        ? "it has left gracefully"
                                                             : n.evidence();
  const bool gone = n.standing() == news::LEFT || (n.standing() == news::DEAD && n.process_gone());
  effects_.changes.push_back(
      {p.known.member(), standing(n.standing()), gone, evidence, is_removed(n)});
}

void membership::give_up(peer& p, news::Standing to, const std::string& evidence,
                         bool process_gone) {
  news n = p.known;
  n.set_standing(to);
  n.set_evidence(evidence);
  if (process_gone) n.set_process_gone(true);
  set(p, n);
}

std::string membership::silence(const peer& p) const {
  char seconds[32];
  auto since = p.silent_since != 0 ? p.silent_since : p.suspected;
  std::snprintf(seconds, sizeof seconds, "%.1f", static_cast<double>(lived_ - since) / 1000);
  auto text = "no response to " + self_.member().name() + " for " + seconds + " s";
  return p.others.empty() ? text : text + ", nor to " + p.others;
}

void membership::send(const std::string& to, proto::Gossip::Kind kind, const std::string& target,
                      const std::string& asker) {
  auto& message = effects_.messages.emplace_back();
  message.to = to;
  message.gossip.set_kind(kind);
  if (!target.empty()) message.gossip.set_target(target);
  if (!asker.empty()) message.gossip.set_asker(asker);
  add_news(to, message.gossip);
}

// First comes the news that was told least often. Older news follows in turn, so that a node that
// has missed some catches up.
void membership::add_news(const std::string& to, proto::Gossip& g) {
  *g.mutable_sender() = self_;
  auto receiver = peers_.find(to);
  if (receiver != peers_.end()) *g.add_news() = receiver->second.known;
  auto told = std::min(fresh_.size(), news_max);
  std::partial_sort(fresh_.begin(), fresh_.begin() + told, fresh_.end(),
                    [](auto* a, auto* b) { return a->untold > b->untold; });
  for (size_t i = 0; i < told; ++i) {
    --fresh_[i]->untold;
    *g.add_news() = fresh_[i]->known;
  }
  std::erase_if(fresh_, [](auto* p) { return p->untold == 0; });
  for (; told < std::min(peers_.size(), repeats); ++told) {
    auto next = peers_.upper_bound(repeated_);
    if (next == peers_.end()) next = peers_.begin();
    repeated_ = next->first;
    *g.add_news() = next->second.known;
  }
}

std::vector<membership::peer*> membership::choose(size_t count,
                                                  const std::function<bool(const peer&)>& fits) {
  std::vector<peer*> fitting;
  for (auto& [name, p] : peers_) {
    if (fits(p)) fitting.push_back(&p);
  }
  std::shuffle(fitting.begin(), fitting.end(), random_);
  if (fitting.size() > count) fitting.resize(count);
  return fitting;
}

}  // namespace dunlin::cluster
