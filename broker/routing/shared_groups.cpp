#include "broker/routing/shared_groups.hpp"

#include <algorithm>
#include <cstring>

#include "base/stable_hash.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin {
namespace {

std::string key_of(const core::shared_text& name, const core::filter_ptr& filter) {
  std::string key(name.view());
  key.push_back('/');
  return key.append(filter.view());
}

// The member to which deal() in sql/functions/hash_groups.sql gives the same publisher's QoS 1
// and 2 messages. Null: no member is connected.
group::member* pick_as_database(group& g, bool sticky, uint64_t hash) {
  constexpr uint64_t prime = 0x7FFF'FFFF;
  const auto rank = [&](const group::member& m) {
    if (sticky) return m.client_hash;
    return (((hash >> 1) ^ m.client_hash) & prime) * ((m.client_hash >> 32) & prime) % prime;
  };
  group::member* best = nullptr;
  for (group::member& m : g.of.members())
    if (m.readiness() != core::readiness::offline && !(m.node && m.node->is_silent()) &&
        (!best || rank(m) < rank(*best)))
      best = &m;
  return best;
}

}  // namespace

std::string member_text::to_text() const {
  std::string text = mqtt::shared_filter{group.view(), filter.view()}.text();
  text.push_back('\0');
  text.append(reinterpret_cast<const char*>(&client_hash), sizeof client_hash);
  if (uses_inbox) text.push_back('i');
  text.push_back(static_cast<char>('0' + static_cast<int>(state)));
  return text;
}

std::optional<member_text> member_text::parse(std::string_view text) {
  const size_t end = text.find('\0');
  const auto shared = mqtt::parse_shared(text.substr(0, end));
  member_text m;
  if (end == text.npos || !shared) return {};
  const size_t after_hash = end + 1 + sizeof m.client_hash;
  m.uses_inbox = text.size() > after_hash && text[after_hash] == 'i';
  if (text.size() != after_hash + (m.uses_inbox ? 2 : 1)) return {};
  m.filter = core::filter_ptr(shared->filter);
  m.group = core::shared_text(shared->group);
  std::memcpy(&m.client_hash, text.data() + end + 1, sizeof m.client_hash);
  const int state = text.back() - '0';
  if (state < 0 || state > static_cast<int>(core::readiness::ready)) return {};
  m.state = static_cast<core::readiness>(state);
  return m;
}

core::readiness group::member::readiness() const {
  if (node) return node->is_silent() ? std::min(told, core::readiness::slow) : told;
  const receiver_status& s = *to->status;
  if (is_withheld || !s.online.load(std::memory_order_relaxed)) return core::readiness::offline;
  const core::flow_state flow = s.last_flow();
  if (flow == core::flow_state::slow) return core::readiness::slow;
  if (flow == core::flow_state::paced_short) return core::readiness::waiting;
  if (holds_publishers(flow)) return core::readiness::congested;
  if (s.window_full.load(std::memory_order_relaxed)) return core::readiness::waiting;
  return core::readiness::ready;
}

uint64_t group::member::outstanding() const {
  if (node) return node->unanswered();
  return to->status->unfinished.load(std::memory_order_relaxed) +
         to->status->arriving.load(std::memory_order_relaxed) + to->unfinished();
}

group::group(const core::filter_ptr& f, const core::shared_text& n)
    : destination(kind::shared_group),
      filter(f),
      name(n),
      share(core::share_of(n.view(), f.view())) {}

void group::set_told(member& m, core::readiness r) {
  m.told = r;
  of.set_online(static_cast<size_t>(&m - of.members().data()), r != core::readiness::offline);
}

group::member* group::find(const receiver_status* s) {
  auto& all = of.members();
  const auto it = std::find_if(all.begin(), all.end(),
                               [&](const member& m) { return m.to && m.to->status == s; });
  return it == all.end() ? nullptr : &*it;
}

group::member* group::find(uint64_t client_hash, const peer_target* node) {
  auto& all = of.members();
  const auto it = std::find_if(all.begin(), all.end(), [&](const member& m) {
    return m.client_hash == client_hash && m.node == node;
  });
  return it == all.end() ? nullptr : &*it;
}

group* shared_groups::find(const core::shared_text& name, const core::filter_ptr& filter) const {
  const auto it = by_key_.find(key_of(name, filter));
  return it == by_key_.end() ? nullptr : it->second.get();
}

// Those that are connected and keep up, or else the next best.
std::vector<uint64_t> group::candidates() {
  const auto rank = [](const member& m) {
    return std::min(m.readiness(), core::readiness::congested);
  };
  core::readiness best{};
  std::vector<uint64_t> hashes;
  for (const member& m : of.members()) {
    const core::readiness r = rank(m);
    if (r > best) hashes.clear();
    best = std::max(best, r);
    if (r == best) hashes.push_back(m.client_hash);
  }
  return hashes;
}

group& shared_groups::open(const core::shared_text& name, const core::filter_ptr& filter,
                           bool& created) {
  auto& g = by_key_[key_of(name, filter)];
  created = !g;
  if (created) g = std::make_unique<group>(filter, name);
  if (created && drops_) drops_->open(g->share);
  return *g;
}

group& shared_groups::join(const subscribe_to& s, session_target& t, const topic_settings& settings,
                           bool& created) {
  group* g = &open(s.group, s.filter, created);
  if (group::member* m = g->find(t.status)) {
    m->id = s.id;
    m->options = s.options;
    m->is_withheld = s.is_withheld;
  } else {
    ++t.uses;
    const bool by_claim =
        s.claim != 0 && settings.strategy_of(s.group.view()) == core::share_strategy::sticky;
    group::member& added = g->of.add(
        {&t, s.id, s.options,
         by_claim ? static_cast<uint64_t>(s.claim) : stable_hash(t.status->client_id.view())});
    added.is_withheld = s.is_withheld;
  }
  return *g;
}

group& shared_groups::join(const member_text& m, peer_target& node, bool& created) {
  group* g = &open(m.group, m.filter, created);
  group::member* known = g->find(m.client_hash, &node);
  if (!known) known = &g->of.add({});
  known->client_hash = m.client_hash;
  known->node = &node;
  known->uses_inbox = m.uses_inbox;
  g->set_told(*known, m.state);
  return *g;
}

void shared_groups::remove(const group& g) {
  if (drops_) drops_->close(g.share);
  by_key_.erase(key_of(g.name, g.filter));
}

bool shared_groups::has_inbox(const group& g, const inbox_gate* inboxes) {
  if (!inboxes) return false;
  if (routes_.get() != inboxes->latest_routes) routes_ = inboxes->routes.load();
  return routes_->has_group(g.name.view(), g.filter.view());
}

group::member* shared_groups::pick(group& g, std::string_view topic, const core::publisher& from,
                                   const topic_settings& settings, const inbox_gate* inboxes) {
  const core::share_strategy strategy = settings.strategy_of(g.name.view());
  uint64_t key = 0;
  switch (strategy) {
    case core::share_strategy::random:  // an xorshift generator
      random_ ^= random_ << 13, random_ ^= random_ >> 7, random_ ^= random_ << 17;
      return g.of.pick(strategy, random_);
    case core::share_strategy::hash_client:
      // The publisher is not known any more of a message that another member gave back: its topic
      // decides.
      key = stable_hash(from.client_id.empty() ? topic : from.client_id.view());
      break;
    case core::share_strategy::hash_topic:
      key = stable_hash(topic);
      break;
    case core::share_strategy::sticky:
      break;
    default:
      return g.of.pick(strategy, 0);
  }
  if (has_inbox(g, inboxes))
    if (group::member* m = pick_as_database(g, strategy == core::share_strategy::sticky, key))
      return m;
  return g.of.pick(strategy, key);
}

}  // namespace dunlin
