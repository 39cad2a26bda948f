#include "broker/routing/cluster/peer_interests.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"

namespace dunlin {
namespace {

// The first two levels of the filter in a text that peers tell each other.
std::string_view first_levels(std::string_view text) {
  text = text.substr(0, text.find('\0'));  // a member's text begins with its shared subscription
  if (const auto shared = mqtt::parse_shared(text)) text = shared->filter;
  return mqtt::first_two_levels(text);
}

// The first shard tells the filters that stand in every shard, so these belong to its first slot.
uint32_t slot_of_text(std::string_view text) {
  const std::string_view first = first_levels(text);
  return mqtt::has_wildcard(first) ? uint32_t{0} : slot_of(stable_hash(first));
}

// A member's text ends with its readiness (shared_groups.hpp).
std::string when_offline(std::string text) {
  if (text.find('\0') != std::string::npos) text.back() = '0';
  return text;
}

// Whether the member is there with any readiness.
bool has_member(const absl::flat_hash_set<std::string>& texts, std::string text) {
  if (text.find('\0') == std::string::npos) return false;
  for (text.back() = '0'; text.back() <= '9'; ++text.back())
    if (texts.contains(text)) return true;
  return false;
}

}  // namespace

peer_interests::peer_interests(net::reactor& home, outbox& o, const place& p, owner w)
    : home_(home),
      outbox_(o),
      place_(p),
      owner_(std::move(w)),
      joining_(home, owner_.publish),
      stamps_(home),
      next_page_(home, [this] { send_pages(); }) {
  // Also without other nodes: on_compare limits the deletions that a shard remembers.
  home_.timers().set(compare_timer_, home_.now_ms() + compare_every_ms);
}

uint32_t peer_interests::one_for(uint64_t key) const {
  uint32_t best = ~0u;
  uint64_t best_score = 0;
  for (uint32_t number = 0; number < all_.size(); ++number) {
    if (!all_[number] || all_[number]->silent || all_[number]->leaving) continue;
    const uint64_t score = (key ^ (number + 1) * 0x9e3779b97f4a7c15ull) * 0xbf58476d1ce4e5b9ull;
    if (best == ~0u || score > best_score) best = number, best_score = score;
  }
  return best;
}

// -- what our clients want ----------------------------------------------------

void peer_interests::tell() {
  if (!own_.changed()) return;
  ++serial_;
  if (none()) return own_.forget_changes();
  while (own_.changed()) {
    const auto what = std::make_shared<proto::Interests>();
    own_.take_changes(*what);
    for (const auto& p : all_)
      if (p) send(*p, what, !own_.changed());
  }
}

// Without `all` the answer does not count, because there is more that the other node has to know.
void peer_interests::send(const known_peer& p, const std::shared_ptr<const proto::Interests>& what,
                          bool all) {
  caf::anon_send(p.to->who(), announce{place_.part, all && !p.next ? serial_ : 0, what});
}

void peer_interests::send_pages() {
  for (const auto& p : all_)
    if (p && p->next) send_page(*p);
}

void peer_interests::send_page(known_peer& p) {
  const auto page = std::make_shared<proto::Interests>();
  if (own_.add_page(*p.next, *page)) {
    next_page_.ask();
  } else {
    page->set_complete(true);
    p.next = nullptr;
    if (owner_.on_compare) owner_.on_compare(*page);
  }
  send(p, page);
}

// -- whether the others know it -----------------------------------------------

proto::Interests::Slots peer_interests::own_slots() const {
  const auto begin = [&](uint32_t index) {  // the first slot with part_of(slot, count) == index
    return (index * slot_count + place_.count - 1) / place_.count;
  };
  proto::Interests::Slots s;
  s.set_first(begin(place_.index));
  s.set_last(begin(place_.index + 1) - 1);
  return s;
}

void peer_interests::compare() {
  const auto what = std::make_shared<proto::Interests>();
  *what->mutable_digest()->mutable_slots() = own_slots();
  what->mutable_digest()->set_count(own_.digest().count);
  what->mutable_digest()->set_sum(own_.digest().sum);
  if (owner_.on_compare) owner_.on_compare(*what);
  for (const auto& p : all_)
    if (p && !p->next) send(*p, what);
  home_.timers().set(compare_timer_, home_.now_ms() + compare_every_ms);
}

void peer_interests::on(const announced& a) {
  known_peer* p = find_peer(a.peer);
  if (!p) return;
  p->told = std::max(p->told, a.serial);
  release_waiting();
  if (!a.differs || p->next) return;
  log::error("interests_differ",
             {{"part", place_.part}, {"hint", "all subscriptions are sent again"}});
  const auto again = std::make_shared<proto::Interests>();
  *again->mutable_void_() = own_slots();
  p->next = std::make_unique<own_interests::position>();
  send(*p, again);
  next_page_.ask();
}

// -- answers that wait until the others know ----------------------------------

void peer_interests::when_told(std::function<void()> f, bool patiently) {
  const uint64_t serial = serial_ + (own_.changed() ? 1 : 0);
  if (none() || told_to_all() >= serial) return f();
  const uint64_t until_ms = home_.now_ms() + (patiently ? patient_wait_max_ms : wait_max_ms);
  waiting_[patiently].push_back({serial, until_ms, std::move(f)});
  if (waiting_[patiently].size() == 1) release_waiting();  // sets the timer
}

uint64_t peer_interests::told_to_all() const {
  uint64_t serial = ~0ull;
  for (const auto& p : all_)
    if (p && !p->silent) serial = std::min(serial, p->told);
  return serial;
}

void peer_interests::release_waiting() {
  const uint64_t told = told_to_all(), now = home_.now_ms();
  for (auto& line : waiting_)
    while (!line.empty() && (line.front().serial <= told || line.front().until_ms <= now)) {
      const auto call = std::move(line.front().call);
      line.pop_front();
      call();
    }
  uint64_t next_ms = ~0ull;
  for (const auto& line : waiting_)
    if (!line.empty()) next_ms = std::min(next_ms, line.front().until_ms);
  wait_timer_.cancel();
  if (next_ms != ~0ull) home_.timers().set(wait_timer_, next_ms);
}

// -- other nodes come and go --------------------------------------------------

peer_interests::known_peer* peer_interests::find_peer(uint32_t number) const {
  return number < all_.size() ? all_[number].get() : nullptr;
}

void peer_interests::on(const peer_joined& j) {
  if (j.peer >= all_.size()) all_.resize(j.peer + 1);
  const auto former = former_.find(j.peer);
  const auto to = former != former_.end()
                      ? former->second.to
                      : std::make_shared<peer_target>(j, place_.part, home_, outbox_, owner_.again,
                                                      last_batch_);
  to->set_away(false);
  to->set_silent(false);
  all_[j.peer] = std::make_unique<known_peer>(known_peer{to});
  joining_.joined(j.peer);
  next_page_.ask();
}

void peer_interests::on(const peer_silent& s) {
  known_peer* p = find_peer(s.peer);
  if (!p) return;
  p->silent = s.silent;
  p->to->set_silent(s.silent);
  if (s.silent)
    joining_.told(s.peer);
  else if (!p->has_told)
    joining_.joined(s.peer);
  release_waiting();
}

void peer_interests::on(const peer_leaving& l) {
  if (known_peer* p = find_peer(l.peer)) p->leaving = l.leaving;
}

void peer_interests::on(const peer_left& l) {
  if (known_peer* p = find_peer(l.peer)) {
    remember(*p);
    all_[l.peer] = nullptr;
    while (!all_.empty() && !all_.back()) all_.pop_back();
  }
  if (!l.away && former_.contains(l.peer)) {
    former_[l.peer].to->give_up();
    forget_former(l.peer);
  }
  joining_.told(l.peer);
  release_waiting();
}

peer_interests::former_interests& peer_interests::former_of(const known_peer& p) {
  former_interests& former = former_[p.to->number()];
  former.to = p.to;
  return former;
}

void peer_interests::remember(known_peer& p) {
  p.to->set_silent(true);
  p.to->set_away(true);
  former_interests& former = former_of(p);
  former.keys.swap(p.keys);
  former.keys.merge(p.keys);
  for (const std::string& text : p.texts) remember(p, text);
}

void peer_interests::remember(const known_peer& p, const std::string& text) {
  std::string now = when_offline(text);
  if (now != text) owner_.on_text(now, *p.to, true);
  former_of(p).texts.insert(std::move(now));
}

void peer_interests::forget_former(uint32_t number) {
  const auto former = former_.extract(number);
  if (!former) return;
  for (const std::string& text : former.mapped().texts)
    owner_.on_text(text, *former.mapped().to, false);
}

// -- what their clients want --------------------------------------------------

learned peer_interests::on(const learn& l) {
  known_peer* p = find_peer(l.peer);
  if (!p) return {l.question};
  const proto::Interests& i = *l.what;
  if (l.all_told) forget_former(l.peer);
  if (const auto former = former_.find(l.peer); former != former_.end()) {
    for (uint64_t key : i.added()) former->second.keys.erase(key);
    for (const std::string& text : i.added_text()) former->second.texts.erase(when_offline(text));
  }
  if (i.has_void_()) forget(*p, i.void_());
  for (uint64_t key : i.added())
    if (is_mine(slot_of(key)) && p->keys.insert(key).second) p->known.add(key);
  for (const std::string& text : i.added_text()) add_text(*p, text);
  remove(*p, i, l.lingers);
  // The peer's actor says it when all parts of that node have told everything.
  p->has_told = p->has_told || (i.complete() && !i.has_part());
  p->has_told ? joining_.told(l.peer) : joining_.heard(l.peer);
  if (!i.has_digest()) return {l.question, p->keys.size()};
  // Nodes with equally many reactors have equal slots in each part.
  const auto& slots = i.digest().slots();
  const auto own = own_slots();
  const bool same = slots.first() == own.first() && slots.last() == own.last();
  const interests_digest d = same ? p->known : known_of(*p, slots);
  return {l.question, d.count, d.sum};
}

void peer_interests::add_text(known_peer& p, const std::string& text) {
  using outcome = hashed_filters::outcome;
  const uint32_t slot = slot_of_text(text);
  if (!is_mine(slot) && !mqtt::has_wildcard(first_levels(text))) return;  // it is another part's
  if (p.texts.contains(text)) return;
  const outcome hashed = owner_.hashes_filters ? p.filters.add(text, slot) : outcome::needs_text;
  if (hashed != outcome::known && is_mine(slot)) p.known.add(stable_hash(text));
  if (hashed != outcome::needs_text) return;
  p.texts.insert(text);
  owner_.on_text(text, *p.to, true);
}

void peer_interests::remove(known_peer& p, const proto::Interests& i, bool lingers) {
  for (uint64_t key : i.removed()) {
    if (!p.keys.erase(key)) continue;
    p.known.remove(key);
    if (lingers) former_of(p).keys.insert(key);
  }
  for (const std::string& text : i.removed_text()) {
    const uint32_t slot = slot_of_text(text);
    if (is_mine(slot) && p.filters.remove(text, slot)) p.known.remove(stable_hash(text));
    if (!p.texts.erase(text)) continue;
    if (is_mine(slot)) p.known.remove(stable_hash(text));
    if (lingers && !has_member(p.texts, text))
      remember(p, text);
    else
      owner_.on_text(text, *p.to, false);
  }
}

interests_digest peer_interests::known_of(const known_peer& p,
                                          const proto::Interests::Slots& slots) const {
  interests_digest d = p.filters.digest(slots);
  for (uint64_t key : p.keys)
    if (within(slots, slot_of(key))) d.add(key);
  for (const std::string& text : p.texts)
    if (const uint32_t slot = slot_of_text(text); is_mine(slot) && within(slots, slot))
      d.add(stable_hash(text));
  return d;
}

void peer_interests::forget(known_peer& p, const proto::Interests::Slots& slots) {
  absl::erase_if(p.keys, [&](uint64_t key) { return within(slots, slot_of(key)); });
  p.filters.forget(slots);
  absl::erase_if(p.texts, [&](const std::string& text) {
    const bool old = within(slots, slot_of_text(text));
    if (old) owner_.on_text(text, *p.to, false);
    return old;
  });
  p.known = known_of(p, own_slots());
}

void peer_interests::on(const forwarded& f) {
  if (known_peer* p = find_peer(f.peer))
    p->to->answered(f);
  else if (former_.contains(f.peer))
    former_[f.peer].to->answered(f);
}

}  // namespace dunlin
