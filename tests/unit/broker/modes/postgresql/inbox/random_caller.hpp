// Makes the calls that nodes could make to a shared_store, at random, and returns each result as
// text. Two correct stores give the same text: the numbers of nodes, queues and claims are replaced
// by their order of appearance, and what has no order is sorted.
#pragma once

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/modes/postgresql/inbox/store/store.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::inbox {

// A database with some nodes.
class subject {
 public:
  static constexpr size_t nodes = 3;
  virtual ~subject() = default;
  virtual shared_store& store(size_t node) = 0;
  // Expels the node's former process, if any, and returns the ID of the new one.
  virtual int32_t start(size_t node) = 0;
  virtual void pass(uint32_t seconds) = 0;
  virtual void wait() = 0;  // a moment, for a result
};

class random_caller {
 public:
  random_caller(subject& s, uint64_t seed) : subject_(s), random_(seed) {
    for (node_ = 0; node_ < subject::nodes; ++node_) restart();
    for (int i = 0; i < 6; ++i)
      client_ids_[postgresql::key_of(absl::StrCat("c", i))] = absl::StrCat("c", i);
  }

  std::string call() {
    using self = random_caller;
    static constexpr std::array all{
        &self::claim,     &self::claim,     &self::claim,  &self::release,    &self::release,
        &self::subscribe, &self::subscribe, &self::append, &self::append,     &self::append,
        &self::append,    &self::poll,      &self::poll,   &self::take,       &self::take,
        &self::sweep,     &self::keep,      &self::settle, &self::return_held};
    node_ = random_.below(subject::nodes);
    const std::string who = absl::StrCat("n", node_, " ");
    if (random_.one_in(100)) return who + restart();
    if (random_.one_in(40)) return who + pass();
    return who + (this->*all[random_.below(all.size())])();
  }

 private:
  struct process {
    int32_t id = 0;
    std::map<key, grant> owned = {};
    std::vector<int64_t> read_mail = {}, delayed = {};
    int64_t routes_version = 0, retained_version = 0;
  };
  using texts = std::multiset<std::string>;
  // Time passes in these steps, and intervals end between two, so the real clock does not matter.
  static constexpr uint32_t step_s = 1000;
  static constexpr std::array filters{"a/1", "a/+", "$share/g/a/+", "$share/h/a/+"};

  template <class T, class F, class... A>
  T ask(F function, A&&... arguments) {
    const auto promise = std::make_shared<std::promise<T>>();
    std::future<T> result = promise->get_future();
    (subject_.store(node_).*function)(std::forward<A>(arguments)...,
                                      [promise](T r) { promise->set_value(std::move(r)); });
    while (result.wait_for(std::chrono::seconds(0)) != std::future_status::ready) subject_.wait();
    return result.get();
  }
  process& me() { return processes_[node_]; }
  template <class T>
  T one_of(std::initializer_list<T> all) {
    return all.begin()[random_.below(all.size())];
  }
  uint64_t between(uint64_t least, uint64_t most) {
    return least + random_.below(most - least + 1);
  }
  size_t name(int64_t number) { return names_.try_emplace(number, names_.size()).first->second; }
  std::string name(const key& id) const {
    return client_ids_.contains(id) ? client_ids_.at(id) : absl::StrCat("group", id[0]);
  }
  std::string node_names(const std::vector<int32_t>& ids) const {
    std::set<size_t> all;
    for (const int32_t id : ids) all.insert(node_names_.at(id));
    return absl::StrJoin(all, ",");
  }
  static std::string list(const texts& all) { return "[" + absl::StrJoin(all, ", ") + "]"; }
  static std::string text(const core::subscription& s) {
    return absl::StrCat("q", s.options.qos, s.options.no_local ? "n" : "",
                        s.options.retain_as_published ? "r" : "", "#", s.id);
  }
  std::string text(const chunk& c) {
    return absl::StrCat(name(c.queue), "@", c.last, "x", c.count, ":", c.member.size(), ":",
                        c.messages);
  }

  std::string restart() {
    me() = {.id = subject_.start(node_)};
    node_names_.emplace(me().id, node_names_.size());
    grace_runs_ = true;
    return "restart";
  }
  std::string pass() {
    subject_.pass(step_s);
    grace_runs_ = false;
    return "pass";
  }

  // -- sessions --
  session_row load(const key& id) {
    return ask<std::vector<session_row>>(&shared_store::load, std::vector{id}).at(0);
  }
  std::string describe(const key& id) {
    const auto rows = ask<std::vector<session_row>>(&shared_store::load, std::vector{id});
    if (rows.empty()) return "{}";
    const session_row& r = rows[0];
    texts subscriptions, receipts;
    for (const auto& [filter, s] : r.subscriptions) subscriptions.insert(filter + text(s));
    for (const receipt& i : r.receipts)
      receipts.insert(absl::StrCat(i.packet_id, "/", i.through[0], i.routed ? " routed" : ""));
    return absl::StrCat("{", r.client_id, " ", r.user_name, " expiry ", r.expiry_s, " flags ",
                        r.flags, " at ", r.at.acked, "/", r.at.released, "/", r.at.sent, "/",
                        r.at.next, " ", r.will, list(subscriptions), list(receipts), r.resume, "}");
  }
  uint32_t interval_s() { return one_of({0u, step_s / 2, step_s * 5 / 2, step_s * 5 / 2, ~0u}); }

  // What the sweep has claimed, or a CONNECT that was abandoned or has to wait for a will.
  std::string give_up(const grant& g) {
    const std::string before = describe(g.id);
    const auto waiting =
        ask<release_result>(&shared_store::release, std::vector{release_request{.of = g}})
            .waiting_nodes;
    return absl::StrCat(before, " wakes ", node_names(waiting), describe(g.id));
  }

  std::string claim() {
    std::vector<claim_request> all;
    for (const auto& [id, client_id] : client_ids_)
      if (random_.one_in(4))
        all.push_back({id, client_id, one_of({"", "u", "u", "u", "v"}), random_.one_in(6),
                       random_.one_in(4), interval_s(), one_of({"", "will1", "will2"}), "",
                       one_of({0u, step_s / 2, step_s * 3 / 2}), random_.one_in(8) ? 0 : never_ms});
    std::string line = "claim";
    for (const claim_result& r : ask<std::vector<claim_result>>(&shared_store::claim, all)) {
      const grant& g = r.granted;
      absl::StrAppend(&line, " ", name(g.id), " outcome ", static_cast<int>(r.outcome));
      if (r.outcome == claim_outcome::outdated) continue;
      if (r.outcome == claim_outcome::busy) {
        absl::StrAppend(&line, " owner ", node_names({r.owner}));
        continue;
      }
      absl::StrAppend(&line, " queue ", name(g.queue));
      absl::StrAppend(&line, " claim ", name(g.claim));
      const bool has_client = r.outcome != claim_outcome::will_first && !random_.one_in(8);
      line += has_client ? describe(g.id) : give_up(g);
      if (has_client) me().owned[g.id] = g;
      grace_runs_ = grace_runs_ || !has_client;
      if (random_.one_in(10)) continue;  // publishers do not know the new queue yet
      known_queues_[g.id] = g.queue;
    }
    return line;
  }

  std::string release() {
    std::vector<release_request> all;
    for (const auto& [id, g] : me().owned) {
      if (!random_.one_in(3)) continue;
      const session_row row = load(id);
      positions at = row.at;
      at.acked = between(at.acked, random_.one_in(2) ? at.acked : at.next);
      at.sent = between(std::max(at.acked, at.sent), at.next);
      at.released = between(at.released, std::max(at.released, at.sent));
      const int32_t flags =
          one_of<int32_t>({0, has_resume_state, out_of_step | has_left_group, will_is_soft});
      grace_runs_ = grace_runs_ || flags == will_is_soft;
      all.push_back({g,
                     !random_.one_in(3),
                     true,
                     random_.one_in(8) ? 0 : row.expiry_s,
                     flags,
                     at,
                     {static_cast<uint16_t>(1 + random_.below(3))}});
      for (uint64_t from = at.acked + 1; from < at.sent && random_.one_in(2);) {
        const uint64_t to = between(from + 1, at.sent);
        all.back().finished.emplace_back(from, to);
        from = to + 1;
      }
      all.back().resume = one_of({"", "state1", "state2"});
      if (random_.one_in(8)) all.back().will_waited_s = 1'000'000;  // so its will is due
      if (random_.one_in(20)) --all.back().of.claim;                // is ignored
    }
    std::string line = "release wakes " +
                       node_names(ask<release_result>(&shared_store::release, all).waiting_nodes);
    for (const release_request& r : all) {
      line += " " + describe(r.of.id);
      if (me().owned.at(r.of.id).claim == r.of.claim) me().owned.erase(r.of.id);
    }
    return line;
  }

  std::string sweep() {
    if (grace_runs_) pass();  // the one interval that is short
    sweep_result r = ask<sweep_result>(&shared_store::sweep);
    std::ranges::sort(r.claimed, {}, &grant::id);
    std::string line = r.more ? "sweep of members" : "sweep";
    for (const grant& g : r.claimed) line += " will " + give_up(g);
    return line;
  }

  std::string settle() {
    const auto r =
        ask<settled_drops>(&shared_store::settle_drops, std::vector<owner_drops>(), true);
    texts ended;
    for (const ended_session& s : r.ended)
      ended.insert(absl::StrCat(s.client_id, " ", s.reason, " with ", s.messages, " after ",
                                s.overflowed.count, "+", s.expired.count));
    return absl::StrCat("settle swept ", r.expired, " ended ", list(ended));
  }

  std::string subscribe() {
    std::vector<subscription_change> changes;
    for (const auto& [id, g] : me().owned) {
      changes.push_back({g, filters[random_.below(filters.size())]});
      if (random_.one_in(2)) changes.back().unsent_from = load(id).at.sent + random_.below(2);
      if (random_.one_in(4)) continue;
      changes.back().wanted = {{.qos = static_cast<uint8_t>(random_.below(3)),
                                .no_local = random_.one_in(2),
                                .retain_as_published = random_.one_in(2)},
                               static_cast<uint32_t>(random_.below(3))};
      if (random_.one_in(3)) continue;
      const std::string& filter = changes.back().filter;
      changes.back().route = {absl::StrCat("a/", random_.below(4)), "xx",
                              filter.starts_with('$') ? filter : ""};
    }
    // Only one group is declared, and not at first, so that groups still end.
    if (++subscribes_ > 100 && random_.one_in(4))
      changes.push_back({declaring_member, filters[3], core::subscription{{.qos = 1}},
                         core::route{"a/+", "x+", filters[3]}});
    auto version = ask<int64_t>(&shared_store::subscribe, changes);
    if (random_.one_in(3)) version = ask<int64_t>(&shared_store::prune_routes);
    const auto u = ask<route_update>(&shared_store::load_routes, me().routes_version);
    me().routes_version = u.version;
    texts added;
    for (const core::route& r : u.added) added.insert(r.pattern + r.shape + r.group);
    return absl::StrCat("subscribe ", version, " ", u.version, u.replaces ? " all" : "",
                        list(added));
  }

  // -- messages --
  std::vector<chunk> fetch(int64_t queue, uint64_t after) {
    poll_request r{.read_mail = me().read_mail, .fetches = {{queue, after}}};
    return ask<poll_result>(&shared_store::poll, r).fetched;
  }
  progress make_progress(const grant& g) {
    const positions at = load(g.id).at;
    progress p{
        .acked_from = at.acked, .acked = between(at.acked, at.next), .released = at.released};
    for (const chunk& c : fetch(g.queue, at.acked))
      if (c.last <= p.acked) p.freed_messages += c.count, p.freed_bytes += c.messages.size();
    p.pace = one_of<int64_t>({0, g.claim, -g.claim, -g.claim - 1});
    return p;
  }
  std::string match(append_request& into) {
    match_request r{.page = between(1, 4), .clients = {client_ids_.begin()->first}};
    for (const char* filter : {"a/1", "a/+"})
      r.filters.emplace_back(postgresql::key_of(filter),
                             random_.one_in(4) ? client_ids_.begin()->first : key{});
    std::string line;
    for (const auto& found : ask<match_result>(&shared_store::match, r)) {
      line += " |";
      for (const subscriber& s : found) {
        absl::StrAppend(&line, " ", name(s.id), ":", name(s.queue), text(s.wants), s.group);
        // All alike, because the order in which the sweep gives them back is not defined.
        for (size_t n = s.group.empty() ? 0 : random_.below(4); n > 0; --n)
          into.groups.push_back({.id = s.id,
                                 .queue = s.queue,
                                 .pack = "2job",
                                 .count = 1,
                                 .expires_ms = never_ms,
                                 .last_member = last_members_[s.id]});
      }
    }
    return line;
  }

  std::string append() {
    const auto r = std::make_shared<append_request>();
    const std::string matched = match(*r);
    r->limits = {between(2, 12), one_of<uint64_t>({40, 1000}), 2, random_.one_in(2)};
    r->limits.total_bytes_max = one_of<uint64_t>({0, 0, 100, 400});
    // The census has not counted these messages, so the space must not run out.
    if (!r->limits.drops_oldest && random_.one_in(3)) r->limits.space_max = 1 << 30;
    for (const char* prefix : {"$share/gg/", "$share/h/"})
      if (random_.one_in(2))
        r->limits.groups.push_back({prefix, {between(2, 24), one_of<uint64_t>({20, 1000})}});
    r->limits.incoming_bytes = random_.below(10);
    r->limits.grace_ms = random_.one_in(4) ? 0 : 2'000'000'000;  // PostgreSQL's clock is real
    r->read_mail = me().read_mail;
    for (const auto& [id, queue] : known_queues_) {
      if (!me().owned.contains(id) && random_.one_in(2)) continue;
      const auto count = static_cast<uint32_t>(random_.below(4));
      queue_change c{id,
                     queue,
                     count ? absl::StrCat("1m", ++messages_) : "",
                     count,
                     random_.one_in(8) ? count : 0,
                     random_.one_in(4) ? 1 : never_ms};
      const auto own = me().owned.find(id);
      if (own != me().owned.end() && own->second.queue == queue) {
        if (random_.one_in(2)) c.done = make_progress(own->second);
        r->receipts.push_back({queue, static_cast<uint16_t>(random_.below(4))});
        if (!random_.one_in(3)) r->receipts.back().through = random_.one_in(2) ? last_key : id;
      }
      r->queues.push_back(std::move(c));
    }
    // Nothing is locked.
    r->skips_locked = messages_ % 2 == 0 && r->groups.empty() && r->receipts.empty();
    // A new field fails to compile here. Only the log uses `losers`, and only containing_store
    // sets `omitted`.
    const auto [appended, expired, dropped, losers, omitted, short_of_room, crowded, lagging, mail,
                skipped, turns] = ask<append_result>(&shared_store::append, r);
    me().read_mail.clear();
    texts owned;
    for (const auto& [owner, id] : mail) {
      owned.insert("mail for " + node_names({owner}));
      for (process& p : processes_)  // its copy of the chunks arrives, or does not
        if (p.id == owner && messages_ % 2 == 0) p.read_mail.push_back(id);
    }
    for (const auto& i : appended)
      owned.insert(absl::StrCat(i.index, "+", i.count, "=", i.next, " at ", node_names({i.owner}),
                                " claim ", name(i.claim)));
    for (const auto& [queue, taken] : short_of_room)
      owned.insert(absl::StrCat("short ", name(queue), "+", taken));
    for (const int64_t queue : crowded) owned.insert(absl::StrCat("crowded ", name(queue)));
    for (const int64_t queue : skipped) owned.insert(absl::StrCat("skipped ", name(queue)));
    for (const append_result::turn& t : turns) {
      last_members_[t.group] = t.member;
      owned.insert(absl::StrCat(name(t.group), "+", t.count, " for ",
                                t.node == 0 ? "all" : name(t.member) + node_names({t.node})));
    }
    for (const key& id : lagging) owned.insert("lagging " + name(id));
    std::vector<key> ids{group_key(filters[2]), group_key(filters[3])};
    for (const auto& [id, queue] : known_queues_) ids.push_back(id);
    for (const lagging_queue& q :
         ask<std::vector<lagging_queue>>(&shared_store::find_lagging_queues, ids, r->limits))
      owned.insert(absl::StrCat("probed ", name(ids[q.index]), "@", q.removed, "+", q.unfinished,
                                " of ", q.capacity.messages, q.is_away ? " away" : ""));
    for (const queue_progress& q :
         ask<std::vector<queue_progress>>(&shared_store::find_long_queues, ids, r->limits))
      owned.insert(absl::StrCat("long ", name(ids[q.index]), "@", q.removed));
    return absl::StrCat("append", matched, " owned ", list(owned), " expired ", expired,
                        " dropped ", dropped);
  }

  std::string poll() {
    poll_request r{.with_mail = !random_.one_in(4),
                   .groups = {group_key(filters[2]), group_key(filters[3])}};
    for (const auto& [id, g] : me().owned) r.fetches.push_back({g.queue, load(id).at.acked});
    texts announced, fetched, others;
    for (bool more = true; more;) {
      r.read_mail = me().read_mail;
      const auto p = ask<poll_result>(&shared_store::poll, r);
      more = p.more_mail;
      me().read_mail.insert(me().read_mail.end(), p.mail.begin(), p.mail.end());
      for (const chunk& c : p.announced) announced.insert(text(c));
      for (const grant& g : p.revoked) others.insert(absl::StrCat("revoked ", name(g.claim)));
      for (const key& id : p.freed) others.insert("freed " + name(id));
      if (more) continue;
      for (const chunk& c : p.fetched) fetched.insert(text(c));
      for (const auto& [id, n] : p.groups) others.insert(absl::StrCat(name(id), " has ", n));
      others.insert(absl::StrCat("routes ", p.routes_version));
    }
    return "poll announced " + list(announced) + " fetched " + list(fetched) + list(others);
  }

  std::string take() {
    std::vector<take_request> all;
    for (const auto& [id, g] : me().owned)
      for (const auto& [filter, s] : load(id).subscriptions)
        if (filter.starts_with('$'))
          all.push_back({group_key(filter), g, 0, std::string(1, char(s.options.qos))});
    std::ranges::sort(all, {},
                      [](const take_request& r) { return std::pair(r.group, r.member.id); });
    for (take_request& r : all) r.count = between(1, 3);
    std::string line = "take";
    for (const take_result& r :
         ask<std::vector<take_result>>(&shared_store::take, all, queue_limits{}))
      absl::StrAppend(&line, " took ", r.count, "=", r.next, " ", absl::StrJoin(r.copies, ","));
    return line;
  }

  std::string return_held() {
    auto all =
        ask<std::vector<absent_member>>(&shared_store::find_absent_members,
                                        std::vector{group_key(filters[2]), group_key(filters[3])});
    std::ranges::sort(all);
    std::string line = "absent";
    for (absent_member& m : all) {
      absl::StrAppend(&line, " ", name(m.id), " of ", name(m.group));
      if (random_.one_in(3)) continue;
      if (random_.one_in(8)) --m.claim;  // is ignored
      absl::StrAppend(&line, " returned ", ask<int64_t>(&shared_store::return_held, m));
    }
    return line;
  }

  std::string keep() {
    const retained_row retained{postgresql::key_of(one_of({"r1", "r2", "r3"})),
                                random_.one_in(4) ? 0 : between(1, 9) << 60,
                                random_.one_in(6) ? 1 : never_ms, absl::StrCat("m", ++messages_)};
    const delayed_row delayed{one_of({0u, step_s / 2}), absl::StrCat("m", ++messages_)};
    ask<bool>(&shared_store::keep, std::vector{retained}, std::vector{delayed});
    const auto page = ask<retained_page>(&shared_store::load_retained, me().retained_version);
    me().retained_version = page.version;
    std::string line = absl::StrCat("keep ", page.version);
    for (const retained_row& r : page.rows) absl::StrAppend(&line, " ", r.message, "@", r.stamp);
    me().delayed =
        ask<std::vector<int64_t>>(&shared_store::claim_delayed, me().delayed, !random_.one_in(4));
    const auto due = ask<std::vector<std::string>>(&shared_store::load_delayed, me().delayed);
    return line + " due " + absl::StrJoin(due, ",");
  }

  subject& subject_;
  fakes::seeded_random random_;
  size_t node_ = 0, messages_ = 0, subscribes_ = 0;
  std::array<process, subject::nodes> processes_;
  std::map<key, std::string> client_ids_;
  std::map<key, int64_t> known_queues_;
  std::map<key, key> last_members_;  // by group
  std::map<int64_t, size_t> names_;
  std::map<int32_t, size_t> node_names_;
  bool grace_runs_ = false;
};

}  // namespace dunlin::inbox
