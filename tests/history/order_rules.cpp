#include "tests/history/order_rules.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "tests/history/facts.hpp"
#include "tests/history/timeline.hpp"

namespace dunlin::history::unsettled {
namespace {

using changes = std::deque<request>;

bool is_group(const std::string& filter) { return filter.starts_with("$share/"); }
bool applies(const std::string& filter, const request& m) {
  return matches(is_group(filter) ? filter.substr(filter.find('/', 7) + 1) : filter, m.what->topic);
}

// The changes of one filter that may have been the last before a message: from `first` to `last`.
// `first` is null if there may have been none.
struct span {
  const request* first = nullptr;
  std::vector<const request*> possible{};

  span(const changes& all, const request& m) {
    for (const request& c : all) {
      if (c.precedes(m)) {
        first = &c;
        possible.clear();
      }
      if (m.precedes(c)) break;
      possible.push_back(&c);
    }
  }
  bool is_subscribed() const {
    return first && std::ranges::none_of(possible, &request::unsubscribes);
  }
  bool keeps_inbox() const {
    return std::ranges::all_of(possible, [](const request* c) { return c->what->qos > 0; });
  }
  // QoS 1 or 2 may have ended while the message was under way.
  bool may_lower() const {
    return std::ranges::adjacent_find(possible, [](const request* a, const request* b) {
             return a->what->qos > 0 && b->what->qos == 0;
           }) != possible.end();
  }
};

class rules {
 public:
  rules(const timeline& t, report& out) : t_(t), out_(out) {}

  void check(const session& s) {
    out_.counts["resumptions"] += s.connections.size() - 1;
    check_responses(s);
    check_due(s);
    check_copies_due(s);
    check_allowed(s);
    check_repetitions(s);
    check_order(s);
  }

  // Rule 4. A member that leaves and then loses its session takes unacknowledged messages along.
  void check_groups() {
    std::set<std::string> groups, excused;
    for (const session& s : t_.sessions)
      for (const auto& [filter, all] : s.changes) {
        if (is_group(filter)) groups.insert(filter);
        if (!s.lasts() && std::ranges::any_of(all, &request::unsubscribes)) excused.insert(filter);
      }
    for (const std::string& group : groups)
      if (!excused.contains(group)) check_group(group);
  }

 private:
  void add(violation v, const session& s, const std::string& text) {
    out_.findings.push_back({v, s.name + ": " + text});
  }
  void add(violation v, const delivery& d, const std::string& text) {
    out_.findings.push_back({v, to_text(*d.what) + ": " + text});
  }

  void check_responses(const session& s) {
    for (const auto& [filter, all] : s.changes)
      for (const request& r : all)
        if (r.on->lasts && r.answered == none) add(violation::unanswered, s, to_text(*r.what));
  }

  // Rules 1 and 2. What is sent with QoS 0 is due only on a connection that lasts.
  void check_due(const session& s) {
    if (!s.lasts()) return;
    std::set<const request*> got;
    for (const delivery& d : s.deliveries)
      if (d.is_live()) got.insert(d.message);
    for (const auto& [name, m] : t_.messages) {
      bool stored = false, direct = false, lowers = false, own = false, changes = false;
      for (const auto& [filter, all] : s.changes) {
        if (is_group(filter) || !applies(filter, m)) continue;
        const span around(all, m);
        lowers = lowers || around.may_lower();
        if (!around.is_subscribed()) continue;
        stored = stored || (m.what->qos > 0 && around.keeps_inbox());
        direct = direct || around.first->on->lasts;
        own = own || around.first->answered > m.sent;
        changes = changes || around.possible.size() > 1;
      }
      if (!stored && !(direct && (!lowers || m.what->qos == 0))) continue;
      ++out_.counts["deliveries_due"];
      out_.counts["own_deliveries_due"] += own;
      out_.counts["due_across_changes"] += changes;
      if (!got.contains(&m)) add(violation::lost_message, s, "never got " + to_text(*m.what));
    }
  }

  // Rule 5: the last SUBSCRIBE of a filter gets a value for each retained topic, on any connection.
  void check_copies_due(const session& s) {
    for (const auto& [filter, all] : s.changes) {
      if (all.empty() || is_group(filter) || all.back().unsubscribes() || !s.lasts()) continue;
      const request& last = all.back();
      std::set<std::string> due, with_qos0;
      for (const auto& [name, m] : t_.messages) {
        if (!m.what->retain || !applies(filter, m)) continue;
        if (m.precedes(last)) due.insert(m.what->topic);
        if (m.what->qos == 0 || last.what->qos == 0) with_qos0.insert(m.what->topic);
      }
      if (!last.on->lasts) std::erase_if(due, [&](const auto& t) { return with_qos0.contains(t); });
      out_.counts["copies_due"] += due.size();
      for (const delivery& d : s.deliveries)
        if (d.at > last.sent && d.message->what->retain && d.what->group.empty())
          due.erase(d.what->topic);
      for (const std::string& topic : due)
        add(violation::wrong_retained, s,
            "got nothing on " + topic + " for " + to_text(*last.what));
    }
  }

  // Rule 1: a subscription that can have been in effect explains each delivery and its QoS.
  void check_allowed(const session& s) {
    for (const delivery& d : s.deliveries) {
      if (!d.is_live()) continue;
      bool allowed = false;
      for (const auto& [filter, all] : s.changes) {
        if (is_group(filter) || !applies(filter, *d.message)) continue;
        for (const request* c : span(all, *d.message).possible)
          allowed = allowed || (!c->unsubscribes() && c->sent < d.at &&
                                std::min(c->what->qos, d.message->what->qos) == d.what->qos);
      }
      if (!allowed) add(violation::unexpected_message, d, "no subscription applied with this QoS");
    }
  }

  // Rules 2 and 5. While a subscription changes from or to QoS 0, each path may deliver a copy.
  void check_repetitions(const session& s) {
    std::map<std::pair<const request*, uint32_t>, const delivery*> by_packet;
    std::set<std::pair<const request*, bool>> first_arrivals;
    for (const delivery& d : s.deliveries) {
      const delivery* former = std::exchange(by_packet[{d.message, d.what->id}], &d);
      if (former && d.what->qos > 0) {
        ++out_.counts["retransmissions"];
        if (!d.what->dup || former->on == d.on)
          add(violation::unmarked_duplicate, d, "it repeats " + to_text(*former->what));
        else if (former->is_closed())
          add(violation::duplicate, d, "the client had ended this exchange before DISCONNECT");
      } else if (d.is_live() && !first_arrivals.emplace(d.message, d.what->qos > 0).second) {
        add(violation::duplicate, d, "the session has had this message");
      }
    }
  }

  // Rule 3.
  void check_order(const session& s) {
    std::vector<const delivery*> seen;
    for (const delivery& d : s.deliveries) {
      if (d.what->dup || !d.what->group.empty()) continue;
      bool is_behind = false;
      for (const delivery* before : seen) {
        const request &a = *before->message, &b = *d.message;
        if (a.what->topic != b.what->topic || a.on->client != b.on->client) continue;
        is_behind = is_behind || (b.what->qos == 0 && a.what->qos > 0 && a.on == b.on);
        if (b.sent >= a.sent) continue;
        if (const char* why = why_not_before(*before, d))
          add(violation::out_of_order, d, why + (": " + to_text(*before->what)));
      }
      out_.counts["qos0_behind"] += is_behind;
      seen.push_back(&d);
    }
  }

  // `newer` has arrived first. Null: it may.
  static const char* why_not_before(const delivery& newer, const delivery& older) {
    const bool same_connection = newer.message->on == older.message->on;
    const bool may_pass = newer.what->qos == 0 && newer.on->connect->window != 0;
    if (older.what->retain)
      return same_connection && newer.message->what->retain && !may_pass
                 ? "this retained copy follows a newer retained message"
                 : nullptr;
    if (newer.what->retain) return nullptr;
    if (same_connection && newer.what->qos == older.what->qos) return "it was overtaken by";
    return newer.message->what->qos == 0 && !may_pass &&
                   (older.message->what->qos > 0 || older.message->is_will())
               ? "it was passed by QoS 0"
               : nullptr;
  }

  void check_group(const std::string& group) {
    std::map<const request*, std::vector<const delivery*>> got;
    for (const session& s : t_.sessions)
      for (const delivery& d : s.deliveries)
        if (d.what->group == group) got[d.message].push_back(&d);
    for (const auto& [name, m] : t_.messages) {
      if (!applies(group, m)) continue;
      auto& all = got[&m];
      std::ranges::sort(all, {}, &delivery::at);
      for (size_t i = 1; i < all.size(); ++i)
        if (all[i - 1]->is_closed() && all[i - 1]->completed < all[i]->at)
          add(violation::duplicate, *all[i], "a member had acknowledged it before DISCONNECT");
      if (m.what->qos == 0 || !has_lasting_member(group, m)) continue;
      ++out_.counts["group_messages_due"];
      if (std::ranges::none_of(
              all, [](const delivery* d) { return d->completed != none || d->what->qos != 1; }))
        out_.findings.push_back(
            {violation::lost_message, group + ": no member has acknowledged " + to_text(*m.what)});
    }
  }

  bool has_lasting_member(const std::string& group, const request& m) const {
    return std::ranges::any_of(t_.sessions, [&](const session& s) {
      const auto found = s.changes.find(group);
      if (!s.lasts() || found == s.changes.end()) return false;
      const changes& all = found->second;
      return span(all, m).first &&
             std::ranges::all_of(all, [](const request& c) { return c.what->qos > 0; });
    });
  }

  const timeline& t_;
  report& out_;
};

}  // namespace

report check_order(const events& all) {
  timeline t;
  if (std::string error = t.read(all); !error.empty())
    return {.findings = {{violation::invalid_history, std::move(error)}}};
  report r;
  rules checker(t, r);
  for (const session& s : t.sessions) checker.check(s);
  checker.check_groups();
  return r;
}

}  // namespace dunlin::history::unsettled
