// Delivery, order and duplicates (MQTT 5, sections 4.3, 4.4, 4.6 and 4.8.2), and retained messages.
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "tests/history/rules.hpp"

namespace dunlin::history {
namespace {

// A p2p topic needs no subscription, only a session.
template <class Lasts>
bool is_addressed(const client& c, const message& m, moment until, Lasts lasts, uint32_t qos_min) {
  if (const std::string_view id = p2p_receiver(m.topic); !id.empty())
    return id == c.id &&
           std::any_of(c.connections.begin(), c.connections.end(),
                       [&](const connection& i) { return i.connack < m.sent && lasts(i); });
  return std::any_of(c.subscriptions.begin(), c.subscriptions.end(), [&](const subscription& s) {
    return !s.shared && s.qos >= qos_min && lasts(*s.on) && covers(s, m, until);
  });
}

std::string describe(const facts& f, const message& m) {
  return absl::StrCat(m.name, " (", m.topic, ", QoS ", m.qos, ", from ", m.from->name, " at ",
                      f.ms(m.sent), ")");
}

void check_losses(const facts& f, const message& m, verdict& out) {
  struct group {
    bool owed = false, arrived = false, member_left = false;
  };
  std::map<std::string, group> groups;
  const auto lost = [&](const std::string& receiver, const client* c) {
    out.breaches.push_back({violation::lost_message,
                            absl::StrCat(describe(f, m), " was acknowledged at ",
                                         f.ms(m.acknowledged), " and never reached ", receiver),
                            &m, c});
  };
  for (const auto& [id, c] : f.clients) {
    if (is_owed(c, m, m.acknowledged)) {
      ++out.counts["deliveries_due"];
      if (!c.arrived.contains(&m)) lost(id, &c);
    }
    for (const subscription& s : c.subscriptions) {
      if (!s.shared || !matches(s.filter, m.topic) || !p2p_receiver(m.topic).empty()) continue;
      group& g = groups[s.text];
      if (covers(s, m, m.acknowledged)) g.owed = true;
      g.arrived |= c.arrived.contains(&m);
      // The member that was chosen may take the message along when its session ends (4.8.2).
      g.member_left |= s.qos == 0 || (s.on->session_ends != never && s.on->session_ends > m.sent);
    }
  }
  for (const auto& [name, g] : groups) {
    if (!g.owed || g.member_left) continue;
    ++out.counts["deliveries_due"];
    if (!g.arrived) lost(name, nullptr);
  }
}

// A QoS 2 message goes to one member of each group, once (4.8.2).
void check_group_copies(const facts& f, const message& m, verdict& out) {
  std::set<std::string> groups;
  std::vector<moment> copies;
  for (const auto& [id, c] : f.clients) {
    const auto [first, end] = c.at_qos2.equal_range(&m);
    if (first == end) continue;
    bool only_shared = true;
    for (const subscription& s : c.subscriptions) {
      if (!matches(s.filter, m.topic)) continue;
      if (s.shared) groups.insert(s.text);
      only_shared = only_shared && s.shared;
    }
    for (auto at = first; at != end && only_shared; ++at) copies.push_back(at->second);
  }
  if (groups.empty() || copies.size() <= groups.size()) return;
  const moment at = *std::max_element(copies.begin(), copies.end());
  out.breaches.push_back({violation::duplicate,
                          absl::StrCat(describe(f, m), " reached ", *groups.begin(), " ",
                                       copies.size(), " times, last at ", f.ms(at)),
                          &m, nullptr, nullptr, at});
}

bool is_expected(const facts& f, const client& c, const delivery& d) {
  const message& m = *d.what;
  const bool is_replay = f.at(d.at).retain;
  if (f.at(d.at).topic != m.topic || f.at(d.at).qos > m.qos || (is_replay && !m.retain))
    return false;
  if (!is_replay && m.acknowledged < d.on->session_begins) return false;  // [MQTT-3.1.2-4]
  if (const std::string_view id = p2p_receiver(m.topic); !id.empty()) return id == c.id;
  return std::any_of(c.subscriptions.begin(), c.subscriptions.end(), [&](const subscription& s) {
    return s.sent < d.at && m.sent < s.gone && s.on->session_begins == d.on->session_begins &&
           matches(s.filter, m.topic);
  });
}

bool may_be_shared(const client& c, const message& m) {
  return std::any_of(c.subscriptions.begin(), c.subscriptions.end(),
                     [&](const subscription& s) { return s.shared && matches(s.filter, m.topic); });
}

// Follows the deliveries to one client.
class receiver {
 public:
  receiver(const facts& f, const client& c, mode m, verdict& out)
      : facts_(f), client_(c), mode_(m), out_(out) {}

  void take(const delivery& d) {
    const event& e = facts_.at(d.at);
    if (!d.what || !is_expected(facts_, client_, d))
      return complain(violation::unexpected_message, d, "although no subscription allows it");
    if (e.retain || may_be_shared(client_, *d.what)) return;
    if (mode_ == mode::postgresql && (e.qos == 0 || d.on->expiry_s == 0)) return;  // not promised
    check_copies(d);
    if (client_.arrived.at(d.what) == d.at) check_order(d);
  }

 private:
  void check_copies(const delivery& d) {
    const event& e = facts_.at(d.at);
    // Below QoS 2, each transmission by the publisher is a new message to the broker (4.3.2). The
    // broker itself repeats a message only on a later connection [MQTT-4.4.0-1].
    const uint32_t copies_max = d.what->qos == 2 ? 1 : d.what->transmissions;
    const uint32_t here = ++copies_[{d.what, d.on}];
    const uint32_t unmarked = e.qos < 2 && e.dup ? 0 : ++copies_[{d.what, nullptr}];
    if (std::max(here, unmarked) <= copies_max) return;
    const violation kind = e.qos == 2 ? violation::duplicate : violation::unmarked_duplicate;
    complain(d.what->is_will ? violation::duplicate_will : kind, d,
             absl::StrCat("again, first at ", facts_.ms(client_.arrived.at(d.what))));
  }

  void check_order(const delivery& d) {
    const message& m = *d.what;
    const bool whole = mode_ == mode::postgresql;
    const message*& latest = latest_[{m.from->owner, whole ? "" : m.topic, whole ? 0 : m.qos}];
    if (m.is_will) {
      if (latest && latest->from->connack >= m.from->superseded)
        complain(violation::late_will, d, "after " + describe(facts_, *latest), latest);
    } else if (!latest || latest->sent < m.sent) {
      latest = &m;
    } else if (was_subscribed(d)) {
      complain(violation::out_of_order, d, "after " + describe(facts_, *latest), latest);
    }
  }

  // Otherwise the first transmission may have passed the client by, and a later one reached it.
  bool was_subscribed(const delivery& d) const {
    const auto lasts = [&](const connection& c) { return c.session_ends > d.at; };
    return is_addressed(client_, *d.what, std::min(d.at, d.what->acknowledged), lasts, 0);
  }

  void complain(violation kind, const delivery& d, const std::string& how,
                const message* newer = nullptr) {
    const std::string what = d.what ? describe(facts_, *d.what) : facts_.at(d.at).message;
    out_.breaches.push_back(
        {kind, absl::StrCat(d.on->name, " got ", what, " at ", facts_.ms(d.at), " ", how), d.what,
         &client_, d.on, d.at, newer});
  }

  const facts& facts_;
  const client& client_;
  const mode mode_;
  verdict& out_;
  std::map<std::pair<const message*, const connection*>, uint32_t> copies_;
  std::map<std::tuple<const client*, std::string, uint32_t>, const message*> latest_;
};

// The period in which a retained message has taken effect, if it has.
moment write_begins(const message& m) { return m.is_will ? m.from->served + 1 : m.sent; }
moment write_ends(const message& m) {
  if (m.is_will) return m.from->superseded;
  return m.acknowledged;
}

bool replaces(const facts& f, const message& later, const message& earlier) {
  if (later.is_will)
    return will_is_due(f, *later.from) &&
           (write_ends(earlier) < write_begins(later) ||
            (earlier.from == later.from && !earlier.is_will && earlier.acknowledged != never));
  if (later.acknowledged == never) return false;
  const bool in_order = !earlier.is_will && earlier.from == later.from &&
                        earlier.qos == later.qos && earlier.last_sent < later.sent;
  return in_order || write_ends(earlier) < later.sent;
}

}  // namespace

bool covers(const subscription& s, const message& m, moment until) {
  return s.granted < m.sent && until <= s.revoked && matches(s.filter, m.topic);
}

bool is_owed(const client& c, const message& m, moment until) {
  const auto lasts = [](const connection& i) { return i.session_ends == never; };
  return m.qos > 0 && is_addressed(c, m, until, lasts, 1);
}

void check_messages(const facts& f, mode m, verdict& out) {
  for (const message& i : f.messages) {
    check_group_copies(f, i, out);
    if (i.acknowledged == never) continue;
    ++out.counts["acknowledged"];
    check_losses(f, i, out);
  }
  for (const auto& [id, c] : f.clients) {
    receiver r(f, c, m, out);
    for (const delivery& d : c.deliveries) r.take(d);
  }
}

// What is found must be a value that no write has certainly replaced [MQTT-3.3.1-5].
void check_retained(const facts& f, verdict& out) {
  const message nothing{.empty = true, .sent = 0, .acknowledged = 0};
  for (const moment probe : f.probes) {
    const event& e = f.at(probe);
    std::vector<const message*> writes{&nothing};
    for (const message& m : f.messages)
      if (m.retain && m.topic == e.topic && m.sent < probe) writes.push_back(&m);
    const message *found = nullptr, *newer = nullptr;
    for (const message* w : writes) {
      if (e.message.empty() ? !w->empty : w->name != e.message) continue;
      const auto later = std::find_if(writes.rbegin(), writes.rend() - 1,
                                      [&](const message* i) { return replaces(f, *i, *w); });
      found = w;
      newer = later == writes.rend() - 1 ? nullptr : *later;
      if (!newer) break;
    }
    ++out.counts["retained_probes"];
    if (found && !newer) continue;
    out.breaches.push_back(
        {violation::wrong_retained,
         absl::StrCat(e.subject, " retains '", e.message, "' on ", e.topic, ", which ",
                      newer ? describe(f, *newer) + " has replaced" : "nobody has published"),
         found == &nothing ? nullptr : found, nullptr, nullptr, probe, newer});
  }
}

// A subscriber that has stayed connected agrees with its node on whether a will is the last word
// (docs/operate/cluster-without-database.md, "Retained messages").
void check_last_presence(const facts& f, verdict& out) {
  for (const auto& [id, c] : f.clients) {
    const connection& on = c.connections.back();
    std::map<std::string, const delivery*> last;
    for (const delivery& d : c.deliveries)
      if (d.on == &on && on.end == never && d.what && d.what->retain) last[d.what->topic] = &d;
    for (const moment probe : f.probes) {
      const auto heard = last.find(f.at(probe).topic);
      const message* kept = f.find_message(f.at(probe).message);
      if (f.at(probe).subject != on.node || heard == last.end() || !kept) continue;
      const message& m = *heard->second->what;
      if (m.is_will == kept->is_will || !is_owed(c, *kept, never)) continue;
      out.breaches.push_back(
          {violation::stale_presence,
           absl::StrCat(on.name, " got ", describe(f, m), " last, at ", f.ms(heard->second->at),
                        ", but ", on.node, " retains ", kept->name),
           &m, &c, &on, heard->second->at, kept});
    }
  }
}

}  // namespace dunlin::history
