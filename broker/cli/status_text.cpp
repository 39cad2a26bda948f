#include "broker/cli/status_text.hpp"

#include <absl/strings/str_join.h>

#include "broker/cli/rule_text.hpp"

#include <algorithm>
#include <cstdlib>
#include <map>

#include "broker/api/troubles.hpp"
#include "broker/cli/text.hpp"

namespace dunlin::commands {
namespace {

std::string memory(const api::Overload& o) {
  std::string out = bytes(o.memory_bytes());
  if (o.memory_high_bytes() > 0)
    out += "; from " + bytes(o.memory_high_bytes()) + " on, new clients are refused";
  return out;
}

// "2 running, 1 retrying", the largest first.
template <class List, class StateOf>
std::string counts(const List& all, StateOf state_of) {
  std::map<std::string, int> by_state;
  for (const auto& one : all) ++by_state[state_of(one)];
  std::vector<std::pair<std::string, int>> sorted(by_state.begin(), by_state.end());
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const auto& a, const auto& b) { return a.second > b.second; });
  std::string out;
  for (const auto& [state, n] : sorted)
    out += (out.empty() ? "" : ", ") + std::to_string(n) + ' ' + state;
  return out;
}

void add_cluster_totals(const api::ClusterTotals& t, std::vector<row>& to) {
  std::string nodes = std::to_string(t.nodes()) + (t.nodes() == 1 ? " node" : " nodes");
  for (const auto& name : t.not_heard()) nodes += "; no response from " + printable(name);
  to.push_back({"cluster totals", nodes});
  to.push_back({"  clients", number(t.connections()) + " connected, " + number(t.sessions()) +
                                 " sessions, " + number(t.subscriptions()) + " subscriptions"});
  to.push_back({"  messages a second", number(t.messages_in()) + " from clients, " +
                                           number(t.messages_out()) +
                                           " to clients (10 s average)"});
  to.push_back({"  memory", bytes(t.memory_bytes())});
}

void add_database(const api::Database& d, std::vector<row>& to) {
  const std::string state = !d.error().empty() ? "calls fail"
                            : api::is_heartbeat_overdue(d)
                                ? "no response"
                                : with_unit("%.1f", d.heartbeat_ms(), "ms") + " for a commit";
  to.push_back({"database", d.lease() ? state + ", lease held" : "no lease"});
  if (d.has_synchronous_standby()) {
    to.push_back({"  synchronous standby", d.synchronous_standby() ? "yes" : "no"});
    to.push_back({"  oldest snapshot", number(d.oldest_snapshot_s()) + " s, " +
                                           number(d.oldest_snapshot_transactions()) +
                                           " transactions"});
  }
  if (d.counted_ms() > 0)
    to.push_back({"  stored", number(d.offline_sessions()) + " offline sessions, " +
                                  number(d.queued_messages()) + " queued and " +
                                  number(d.delayed_messages()) + " delayed messages"});
  if (d.has_heartbeat_age_ms())
    to.push_back(
        {"  size of messages",
         bytes(d.queued_bytes()) + (d.bytes_max() > 0 ? " of " + bytes(d.bytes_max()) : "")});
}

std::string backlog_table(const api::Backlogs& all) {
  if (all.backlogs().empty()) return "";
  const auto time = [](bool is_known, double s) { return is_known ? duration(s * 1000) : "-"; };
  std::vector<row> rows{
      {"backlog of", "messages", "size", "oldest", "room for", "full in", "expires in", "dropped"}};
  for (const api::Backlog& b : all.backlogs())
    rows.push_back({(b.kind() == "queue" ? "queue " : "") + printable(b.name()),
                    number(b.messages()), bytes(b.bytes()), time(b.has_oldest_s(), b.oldest_s()),
                    b.has_room_messages() ? number(b.room_messages()) : "-",
                    time(b.has_full_in_s(), b.full_in_s()),
                    time(b.has_expires_in_s(), b.expires_in_s()), number(b.dropped())});
  return '\n' + table(rows);
}

std::string hints(const node_status& s) {
  std::string out;
  const auto all = api::find_troubles(s.node, s.rules, s.cluster ? &*s.cluster : nullptr);
  const auto add = [&out](const std::string& where, const api::Trouble& t) {
    out += "Hint: " + where + printable(t.what()) +
           (t.hint().empty() ? "" : "; " + printable(t.hint())) + '\n';
  };
  // Only the node knows some problems. The figures in the others change between the requests.
  const auto is_listed = [&all](const api::Trouble& t) {
    return std::ranges::any_of(all.troubles(), [&t](const api::Trouble& listed) {
      return listed.subject() == t.subject() && listed.hint() == t.hint();
    });
  };
  for (const auto& t : all.troubles()) add("", t);
  for (const auto& t : s.of_all_nodes.troubles())
    if (!t.nodes().empty() && t.nodes(0) != s.node.name())  // the asked node is named first
      add("on " + printable(absl::StrJoin(t.nodes(), ", ")) + ": ", t);
    else if (!is_listed(t))
      add("", t);
  return out;
}

}  // namespace

double total_of(std::string_view metrics, std::string_view name) {
  double sum = 0;
  while (!metrics.empty()) {
    const std::string_view line = metrics.substr(0, metrics.find('\n'));
    metrics.remove_prefix(std::min(metrics.size(), line.size() + 1));
    if (line.starts_with(name) && line.substr(name.size()).find_first_of("{ ") == 0)
      sum += std::strtod(std::string(line.substr(line.rfind(' ') + 1)).c_str(), nullptr);
  }
  return sum;
}

std::string status_text(const node_status& s) {
  const api::Node& n = s.node;
  std::vector<row> rows{
      {"node", printable(n.name()) + ", dunlin " + n.version() + ", " + n.state()},
      {"up for", duration(n.uptime_s() * 1000)},
      {"clients", number(n.connections()) + " connected, " + number(n.sessions()) + " sessions, " +
                      number(n.subscriptions()) + " subscriptions"},
      {"messages a second",
       number(n.messages_in()) + " from clients, " + number(n.messages_out()) + " to clients"},
      {"retained messages", number(n.retained_messages())},
      {"memory", memory(n.overload())}};
  if (s.forgotten > 0)
    rows.push_back({"forgotten messages",
                    number(s.forgotten) + ", unacknowledged; see limits.forget_waiting_after_ms"});
  if (n.roles() == "tried" || n.roles() == "none")
    rows.push_back({"access", n.roles() == "tried" ? "roles are not enforced (access.enforce)"
                                                   : "everybody may do everything"});
  const auto& rules = s.rules.rules();
  rows.push_back({"rules", rules.empty() ? "none" : counts(rules, [](const api::Rule& r) {
                    return r.state();
                  })});
  if (s.cluster)
    rows.push_back({"other nodes", s.cluster->others().empty()
                                       ? "none"
                                       : counts(s.cluster->others(), [](const api::ClusterNode& o) {
                                           return o.standing();
                                         })});
  if (n.has_database()) add_database(n.database(), rows);
  if (n.has_cluster()) add_cluster_totals(n.cluster(), rows);
  return table(rows) + backlog_table(s.backlogs) + hints(s);
}

std::string rules_text(const api::Rules& rules) {
  if (rules.rules().empty()) return "there are no rules\n";
  std::vector<row> rows{{"rule", "type", "from", "to", "state", "messages/s", "lag", "oldest",
                         "dead letters", "last error"}};
  for (const auto& r : rules.rules()) {
    const bool inbound = r.type() == "inbound";
    const std::string clients = rule_selection(r, r.type() == "status");
    const std::string queue = rule_backend(r);
    char per_second[32];
    std::snprintf(per_second, sizeof per_second, "%.1f", r.rate());
    rows.push_back(
        {r.id(), r.type(), inbound ? queue : clients, inbound ? clients : queue, r.state(),
         per_second, number(r.lag()),
         r.lag() > 0 || r.oldest_ms() > 0 ? duration(r.oldest_ms()) : "-",
         number(std::max(r.dead_letters(), r.dead_letters_kept())),
         r.last_error().empty() ? "-" : utc(r.last_error_ms()) + " " + printable(r.last_error())});
  }
  const auto add_if_counted = [&](const char* title, double (api::Rule::*count)() const) {
    if (std::ranges::none_of(rules.rules(), [&](const api::Rule& r) { return (r.*count)() > 0; }))
      return;
    auto next = rows.begin();
    const auto add = [&next](std::string cell) {
      next->insert(next->end() - 1, std::move(cell));  // before the last error, which is long
      ++next;
    };
    add(title);
    for (const auto& r : rules.rules()) add(number((r.*count)()));
  };
  add_if_counted("dropped", &api::Rule::dropped);
  add_if_counted("filtered", &api::Rule::filtered);
  add_if_counted("unreadable", &api::Rule::unreadable);
  return table(rows);
}

}  // namespace dunlin::commands
