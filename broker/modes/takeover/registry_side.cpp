#include "broker/modes/takeover/registry_side.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::moving {

using proto::Transfer;

registry_side::move* registry_side::find(const std::string& client_id) {
  const auto it = moves_.find(client_id);
  return it == moves_.end() ? nullptr : &it->second;
}

void registry_side::on(node from, step s, uint64_t now_ms) {
  now_ms_ = now_ms;
  handle(from, std::move(s));
}

void registry_side::handle(node from, step s) {
  const std::string client_id = s.what->client_id();
  move* const m = find(client_id);
  if (m && m->comes() && m->other == from) {
    m->heard_ms = now_ms_;
    m->answered = true;
  }
  const bool arrives = m && m->at == state::arriving && m->other == from;
  switch (s.what->step()) {
    case Transfer::TAKE:
      return take(from, std::move(s), m);
    case Transfer::GONE:
      return gone(from, client_id, m, 5);
    case Transfer::OFFER:
      return offered(from, std::move(s), m);
    case Transfer::RELEASE:
      if (!m || m->at != state::offering || m->other != from)
        return tell(from, client_id, Transfer::GONE);
      return go_on(client_id, *m);
    case Transfer::CLAIM:
      return take_claim(from, std::move(s), m);
    case Transfer::PUSH:
      if (effects_.shuts_down()) return tell(from, client_id, Transfer::REFUSE);
      if (!m && !effects_.epoch(client_id)) ask(client_id, moves_[client_id], from);
      return;
    case Transfer::REFUSE:
      refusing_.insert(from);
      return;
    case Transfer::WAIT:
      return;
    case Transfer::STATE:
      if (s.what->merge() || !arrives) return merge(from, std::move(s), m);
      [[fallthrough]];
    case Transfer::END:
      if (arrives) effects_.give_session(client_id, from, std::move(s));
  }
}

// -- the client is here -------------------------------------------------------

bool registry_side::seek(const std::string& client_id, bool clean_start, uint64_t now_ms) {
  now_ms_ = now_ms;
  if (move* m = find(client_id)) return m->client_waits = true;
  if (effects_.who_has(client_id, false).empty()) return false;
  move& m = moves_[client_id];
  m.client_waits = true;
  if (!clean_start) return ask_next(client_id, m, 1);
  end_elsewhere(client_id, m);
  return true;
}

// The will of the former connection has to leave before the client gets its CONNACK.
void registry_side::end_elsewhere(const std::string& client_id, move& m) {
  m.at = state::ending;
  m.asked = effects_.who_has(client_id, false);
  m.other = m.asked.front();
  m.heard_ms = now_ms_;
  Transfer t;
  t.set_clean_start(true);
  for (node n : m.asked) effects_.send(n, make_step(client_id, Transfer::TAKE, t));
  ask_fences(client_id, m, m.asked);
}

void registry_side::ask(const std::string& client_id, move& m, node who) {
  // The node that was asked before has made an offer, and has fallen silent since.
  if (!std::exchange(m.offer, {}).empty()) tell(m.other, client_id, Transfer::GONE);
  m.at = state::asking;
  m.fence = 0;
  m.asked.push_back(who);
  m.other = who;
  m.heard_ms = now_ms_;
  m.answered = false;
  tell(who, client_id, Transfer::TAKE);
}

bool registry_side::ask_next(const std::string& client_id, move& m, size_t times_max) {
  // The session was offered, and its client has found it elsewhere meanwhile.
  if (!m.client_waits) return false;
  const auto there = effects_.who_has(client_id, false);
  const auto times = [&](node n) {
    return static_cast<size_t>(std::count(m.asked.begin(), m.asked.end(), n));
  };
  const auto next = std::min_element(there.begin(), there.end(),
                                     [&](node x, node y) { return times(x) < times(y); });
  if (next == there.end() || times(*next) >= times_max) return false;
  ask(client_id, m, *next);
  return true;
}

void registry_side::begin_anew(const std::string& client_id, outcome why) {
  const move& m = *find(client_id);
  if (m.at == state::arriving || !m.offer.empty()) tell(m.other, client_id, Transfer::GONE);
  if (effects_.epoch(client_id))
    effects_.give_session(client_id, m.other, make_step(client_id, Transfer::GONE));
  finish(client_id, why);
}

// What other nodes have said of the session meanwhile comes after that.
void registry_side::finish(const std::string& client_id, outcome how) {
  auto later = std::move(find(client_id)->later);
  moves_.erase(client_id);
  const bool has_come = effects_.epoch(client_id).has_value();  // at least in part
  effects_.admit(client_id, how);
  for (auto& [from, s] : later) handle(from, std::move(s));
  if (has_come) compare_with_all(client_id);
}

void registry_side::gone(node from, const std::string& client_id, move* m, size_t times_max) {
  if (m && m->at == state::ending) {
    std::erase(m->asked, from);
    if (m->asked.empty()) finish(client_id, outcome::ended);
    return;
  }
  if (!m || m->other != from || m->at == state::leaving) return;
  if (m->comes()) {
    // If the session exists here, the other node has kept its messages.
    // Otherwise the session may have gone to a node that did not have it a moment ago.
    if (m->at == state::arriving || !ask_next(client_id, *m, times_max))
      begin_anew(client_id, outcome::ready);
    return;
  }
  // The other node has given up: the session stays here.
  if (effects_.epoch(client_id))
    effects_.give_session(client_id, from, make_step(client_id, Transfer::GONE));
  forget(client_id);
  compare_with_all(client_id);
}

void registry_side::offered(node from, step s, move* m) {
  const std::string client_id = s.what->client_id();
  if (!m || !m->comes() || m->other != from)  // it came too late
    return tell(from, client_id, Transfer::GONE);
  if (m->at != state::asking) return;
  m->offer.push_back(std::move(s));
  if (m->offer.back().what->more()) return;
  m->at = state::fencing;
  ask_fences(client_id, *m, effects_.reachable());
}

// `of` may be empty.
void registry_side::ask_fences(const std::string& client_id, move& m, const std::vector<node>& of) {
  m.fences_due = static_cast<uint32_t>(of.size());
  m.fence = ++last_fence_;
  for (node n : of) effects_.ask_fence(n, client_id, m.fence);
  if (of.empty()) go_on(client_id, m);
}

void registry_side::answered(const std::string& client_id, uint64_t number, uint64_t now_ms) {
  now_ms_ = now_ms;
  move* const m = find(client_id);
  if (!m || m->fence != number || --m->fences_due > 0) return;
  const bool old = now_ms > std::exchange(m->heard_ms, now_ms) + patience_ms / 2;
  // The answer may have waited in the socket while this node stood still: it asks once more.
  if (old && m->at == state::checking && !std::exchange(m->checked_twice, true))
    return ask_fences(client_id, *m, {m->other});
  go_on(client_id, *m);
}

// Nothing more comes from the time before this state.
void registry_side::go_on(const std::string& client_id, move& m) {
  switch (m.at) {
    case state::asking:
    case state::arriving:
      return;
    case state::ending:
      // A node that has the session has said WAIT by now, and GONE follows.
      if (!m.answered) finish(client_id, outcome::ended);
      return;
    case state::fencing:
      m.at = state::arriving;
      m.fence = 0;
      m.heard_ms = now_ms_;
      return effects_.make_session(client_id, m.other, std::exchange(m.offer, {}));
    case state::checking:
      return effects_.epoch(client_id) ? give_up(client_id, m) : ended(client_id, now_ms_);
    case state::offering:
      m.at = state::leaving;
      return await_rest(client_id, m);
    case state::leaving:
      if (effects_.epoch(client_id))
        effects_.remove_session(client_id, m.other,
                                m.cause ? *m.cause : make_step(client_id, Transfer::RELEASE));
      return forget(client_id);
  }
}

// Other nodes may still have something for the session here, since they do not know yet where the
// client is. Without a fence, the next tick comes here again.
void registry_side::await_rest(const std::string& client_id, move& m) {
  if (m.cause && now_ms_ < m.heard_ms + patience_ms / 2) return;  // the later session subscribes
  if (!effects_.expects_nodes()) ask_fences(client_id, m, effects_.reachable());
}

void registry_side::arrived(const std::string& client_id, uint64_t now_ms) {
  now_ms_ = now_ms;
  const move* const m = find(client_id);
  if (m && m->comes()) finish(client_id, outcome::ready);
}

void registry_side::tick(uint64_t now_ms) {
  now_ms_ = now_ms;
  std::vector<std::string> late;
  for (const auto& [client_id, m] : moves_) {
    const bool waits_long = m.answered && m.at != state::ending;
    uint64_t patience = waits_long ? later_patience_ms : patience_ms;
    if (m.at == state::fencing) patience /= 2;  // before the other node takes its offer back
    if (m.at == state::leaving ? m.fence == 0 : now_ms >= m.heard_ms + patience)
      late.push_back(client_id);
  }
  for (const std::string& client_id : late) {
    move* const m = find(client_id);
    if (!m || (m->at == state::asking && ask_next(client_id, *m, 1))) continue;
    if (m->at == state::leaving)
      await_rest(client_id, *m);
    else if (m->at == state::fencing)
      go_on(client_id, *m);
    else if (m->at == state::ending)
      finish(client_id, outcome::ended);
    else if (m->comes())
      begin_anew(client_id, outcome::no_answer);
    else
      gone(m->other, client_id, m, 1);
  }
}

// -- the client is elsewhere --------------------------------------------------

void registry_side::take(node from, step s, move* m) {
  const std::string client_id = s.what->client_id();
  const bool offers = m && m->at == state::offering && m->other == from;
  if (offers && (s.is_returned || s.what->clean_start())) {
    m->cause = std::move(s);
    return give_up(client_id, *m);
  }
  if (s.is_returned) return;
  if (m) {
    m->later.emplace_back(from, std::move(s));
    return tell(from, client_id, Transfer::WAIT);
  }
  if (!effects_.epoch(client_id)) return tell(from, client_id, Transfer::GONE);
  const bool has_will = effects_.has_will(client_id);
  if (has_will || s.what->clean_start()) tell(from, client_id, Transfer::WAIT);
  move& leaving = moves_[client_id];
  leaving.at = state::checking;
  leaving.other = from;
  leaving.heard_ms = now_ms_;
  leaving.answered = true;
  leaving.cause = std::move(s);
  ask_fences(client_id, leaving, has_will ? std::vector{from} : std::vector<node>());
}

// The other node still waits for the answer to its TAKE.
void registry_side::give_up(const std::string& client_id, move& m) {
  step s = *std::exchange(m.cause, {});
  m.at = state::offering;
  m.fence = 0;
  if (!s.what->clean_start()) return effects_.give_session(client_id, m.other, std::move(s));
  effects_.remove_session(client_id, m.other, std::move(s));
  forget(client_id);
}

void registry_side::forget(const std::string& client_id) {
  const auto it = moves_.find(client_id);
  const move left = std::move(it->second);
  moves_.erase(it);
  for (const auto& [from, s] : left.later) {
    const bool has_it = left.at == state::leaving && from == left.other && !left.cause;
    if (s.what->step() != Transfer::TAKE)
      handle(from, s);
    else if (!has_it)
      tell(from, client_id, Transfer::GONE);  // it has to look again
  }
  if (left.client_waits) effects_.connect_again(client_id);
}

void registry_side::ended(const std::string& client_id, uint64_t now_ms) {
  now_ms_ = now_ms;
  const move* const m = find(client_id);
  if (!m) return;
  // The other node still sends messages of it, which the client must not get.
  if (m->comes()) return begin_anew(client_id, outcome::ended);
  tell(m->other, client_id, Transfer::GONE);
  forget(client_id);
}

void registry_side::lost(node who, uint64_t now_ms) {
  now_ms_ = now_ms;
  std::vector<std::string> all;
  refusing_.erase(who);
  for (auto& [client_id, m] : moves_) {
    if (m.other == who) all.push_back(client_id);
    if (m.at == state::leaving) m.fence = 0;  // it may be back at once, with what it has kept
  }
  for (const std::string& client_id : all) gone(who, client_id, find(client_id), 1);
}

bool registry_side::leaves(const std::string& client_id) const {
  const auto it = moves_.find(client_id);
  return it != moves_.end() && !it->second.comes();
}

std::vector<node> registry_side::takers() const {
  auto all = effects_.reachable();
  std::erase_if(all, [this](node n) { return refusing_.contains(n); });
  return all;
}

// -- two sessions of one client -----------------------------------------------

// A session that is on its way is compared when it has arrived.
void registry_side::compare(const std::string& client_id, node other) {
  const auto epoch = effects_.epoch(client_id);
  if (!epoch || moves(client_id)) return;
  Transfer t;
  t.set_epoch(*epoch);
  t.set_node(name_);
  effects_.send(other, make_step(client_id, Transfer::CLAIM, std::move(t)));
}

void registry_side::take_claim(node from, step s, move* m) {
  const std::string client_id = s.what->client_id();
  const bool has_given_up = m && m->at == state::checking && m->other == from;
  if (has_given_up) forget(client_id);
  if (s.what->clean_start())
    discard(from, std::move(s));
  else
    claimed(from, std::move(s), find(client_id));
  if (has_given_up) compare_with_all(client_id);  // their claims were dropped meanwhile
}

void registry_side::claimed(node from, step s, move* m) {
  const std::string client_id = s.what->client_id();
  const auto epoch = effects_.epoch(client_id);
  if (m && m->comes()) m->later.emplace_back(from, std::move(s));
  if (m || !epoch) return;
  if (std::pair(s.what->epoch(), s.what->node()) < std::pair(*epoch, name_))
    return compare(client_id, from);
  move& gives_way = moves_[client_id];
  gives_way.at = state::offering;
  gives_way.other = from;
  gives_way.heard_ms = now_ms_;
  Transfer first;
  first.set_more(true);
  effects_.give_session(client_id, from, make_step(client_id, Transfer::CLAIM, std::move(first)));
  gives_way.cause = std::move(s);
  go_on(client_id, gives_way);
}

void registry_side::begun_anew(const std::string& client_id, uint32_t epoch) {
  for (node n : effects_.who_has(client_id, true)) {
    Transfer t;
    t.set_epoch(epoch);
    t.set_clean_start(true);
    effects_.send(n, make_step(client_id, Transfer::CLAIM, std::move(t)));
  }
}

// The client has begun anew at another node while this one was away [MQTT-3.1.2-4].
void registry_side::discard(node from, step s) {
  const std::string client_id = s.what->client_id();
  const auto epoch = effects_.epoch(client_id);
  if (!epoch || *epoch >= s.what->epoch()) return;
  effects_.remove_session(client_id, from, std::move(s));
  ended(client_id, now_ms_);
}

// What another session of the client had follows the client, which may be on its way already.
void registry_side::merge(node from, step s, move* m) {
  const std::string client_id = s.what->client_id();
  if (m) {
    m->later.emplace_back(from, std::move(s));
    return;
  }
  if (effects_.epoch(client_id)) return effects_.give_session(client_id, from, std::move(s));
  // The client may also have gone back to the node that sends this, which may have stood still and
  // still count as silent.
  const auto there = effects_.who_has(client_id, true);
  const auto other = std::find_if(there.begin(), there.end(), [&](node n) { return n != from; });
  if (!there.empty()) effects_.send(other != there.end() ? *other : from, std::move(s));
}

}  // namespace dunlin::moving
