#include "broker/api/troubles.hpp"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/recent_troubles.hpp"
#include "broker/access/role_changes.hpp"
#include "broker/api/http/proto_json.hpp"
#include "runtime/rule_refusals.hpp"
#include "storage/open_writes.hpp"

namespace dunlin::api {
namespace {

constexpr const char* full_spool_hint =
    "resume the rule or fix its backend, or raise its spool_bytes_max; with PostgreSQL, "
    "store.postgresql.bytes_max also limits it";

void add(Troubles& to, const std::string& subject, const std::string& what,
         const std::string& hint) {
  Trouble& t = *to.add_troubles();
  t.set_subject(subject);
  t.set_what(what);
  t.set_hint(hint);
}

void look_at(const Node& n, Troubles& to) {
  for (const std::string& r : n.reasons()) add(to, "node", "the node is not ready: " + r, "");
  if (n.store_refuses())
    add(to, "node",
        "the disk is full or failing: the node rejects messages that it would have to store",
        "free some space on the volume of node.data_dir, and see the log");
  if (n.configuration_refused())
    add(to, "node", "the last reload was refused: the node runs with the previous configuration",
        "`dunlin check` lists the errors; fix them before the node restarts");
  if (n.login_service_fails())
    add(to, "node",
        "the authentication service (access.http) is failing: new clients cannot connect",
        "see login_service_failed in the log");
  if (!n.jwt_keys().empty())
    add(to, "node",
        n.jwt_keys() == "missing"
            ? "access.jwt has no keys: every token is refused"
            : "the keys of access.jwt cannot be refreshed: tokens with a new key are refused",
        "see jwt_keys_not_refreshed in the log, and check that the key set is not empty");
  const auto& o = n.overload();
  if (!o.state().empty() && o.state() != "normal")
    add(to, "node", "the node is overloaded (" + o.state() + ", cause: " + o.cause() + ")",
        o.cause() == "memory" ? "look for clients with long queues, or give the node more memory"
                              : "move clients to other nodes, or give the node more cores");
}

void look_at_durability(const Database& d, Troubles& to) {
  const auto is_about_standbys = [](const std::string& setting) {
    return setting.starts_with("synchronous_standby_names");
  };
  if (d.has_synchronous_standby() && !d.synchronous_standby() &&
      std::ranges::none_of(d.unsafe_settings(), is_about_standbys))
    add(to, "database",
        "the database has no synchronous standby: acknowledged messages are on one disk only",
        "add standbys, and set synchronous_standby_names");
  for (const std::string& setting : d.unsafe_settings())
    if (is_about_standbys(setting))
      add(to, "database",
          "a failover can lose acknowledged messages, because a logical subscriber or a WAL "
          "archiver can count as a standby: " +
              setting,
          "replace * with the names of the standbys");
    else
      add(to, "database", "a crash of the database can lose acknowledged messages: " + setting,
          "restore PostgreSQL's default");
}

// k8s/monitoring/alerts.yaml has the same thresholds.
void look_at(const Database& d, Troubles& to) {
  constexpr double slow_heartbeat_ms = 500, old_snapshot_s = 300, old_snapshot_transactions = 1e6;
  const auto whole = [](double n) { return std::to_string(static_cast<uint64_t>(n)); };
  if (!d.lease())
    add(to, "database", "the node has no lease on the database: CONNECTs and acknowledgements wait",
        d.error().empty() ? "PostgreSQL has not responded yet" : d.error());
  else if (!d.error().empty())
    add(to, "database", "calls to the database fail and are being retried", d.error());
  else if (is_heartbeat_overdue(d))
    add(to, "database", "the database does not respond: CONNECTs and acknowledgements wait",
        "check the network, the server's load, and that a synchronous standby is connected");
  else if (d.heartbeat_ms() > slow_heartbeat_ms)
    add(to, "database", "the database is slow: a commit took " + whole(d.heartbeat_ms()) + " ms",
        "check the load and the disks of the primary and its standbys");
  if (d.bytes_max() > 0 && d.queued_bytes() >= d.bytes_max())
    add(to, "database", "the database is full: messages for persistent sessions are rejected",
        "drain or end sessions with long queues, or raise store.postgresql.bytes_max");
  else if (d.bytes_max() > 0 && d.queued_bytes() >= d.bytes_max() * 3 / 4)
    add(to, "database", "the database is nearly full: the longest queues get no more messages",
        "drain the spools of rules, drain or end sessions with long queues, or raise "
        "store.postgresql.bytes_max");
  look_at_durability(d, to);
  for (const FailedSession& s : d.failed_sessions())
    add(to, "database", "the session of " + s.name() + " has failed in the database: " + s.error(),
        "repair the database, or discard the session with `dunlin clients end`");
  if (d.oldest_snapshot_s() > old_snapshot_s ||
      d.oldest_snapshot_transactions() > old_snapshot_transactions)
    add(to, "database", "an old snapshot blocks vacuum in the database, which slows every queue",
        "find the long transaction, pg_dump or replication slot in pg_stat_activity and "
        "pg_replication_slots, and end it");
}

void look_at(const Rule& r, Troubles& to) {
  if (const auto n = static_cast<uint64_t>(r.dead_letters_kept()))
    add(to, "rule " + r.id(), "rule " + r.id() + " has dead letters: " + std::to_string(n),
        "`dunlin dead-letters` or the rule's page in the console shows why, and lets you retry or "
        "delete them");
  if (r.dropping())
    add(to, "rule " + r.id(), "rule " + r.id() + " drops messages: its spool is full",
        full_spool_hint);
  if (r.state() == "running" || r.state() == "paused" || r.state() == "standby") return;
  if (r.state() == "removed" && r.lag() == 0) return;  // it has only dead letters
  const std::string why = r.last_error().empty() ? "" : ": " + r.last_error();
  add(to, "rule " + r.id(), "rule " + r.id() + " is " + r.state() + why, "");
}

void look_at(const Cluster& c, Troubles& to) {
  if (c.others().empty() && !c.absent_seeds().empty())
    add(to, "cluster", "this node is alone: no other node responds", "see `dunlin cluster status`");
  for (const auto& n : c.others())
    if (n.standing() != "left" && (n.standing() != "alive" || !n.reachable()))
      add(to, "node " + n.name(),
          "node " + n.name() +
              (n.standing() == "alive" ? " cannot be reached" : " is " + n.standing()),
          "see `dunlin cluster status`");
  for (const auto& n : c.unlinked())
    add(to, "node " + n.name(),
        "node " + n.name() + " uses the database, but has no link to this node",
        "check that " + n.address() +
            " is its address (cluster.advertise), and see `dunlin cluster status`");
  for (const auto& n : c.others()) {
    const auto differs = [&](const std::string& what, const std::string& key) {
      add(to, "node " + n.name(), "node " + n.name() + " has different " + what + " than this node",
          "give all nodes the same " + key + ", and reload them");
    };
    if (n.other_roles()) differs("roles", "access.roles");
    if (n.other_rules()) differs("rules", "rules");
    if (n.other_groups()) differs("groups", "topics.shared_groups");
  }
}

}  // namespace

Troubles find_troubles(const Node& node, const Rules& rules, const Cluster* cluster) {
  Troubles all;
  look_at(node, all);
  if (node.has_database()) look_at(node.database(), all);
  for (const auto& r : rules.rules()) look_at(r, all);
  if (cluster != nullptr) look_at(*cluster, all);
  return all;
}

bool is_heartbeat_overdue(const Database& d) {
  constexpr double overdue_ms = 1000;  // the longest pause between two, and a slow commit
  return d.heartbeat_age_ms() > overdue_ms;
}

// k8s/monitoring/alerts.yaml has the same threshold.
void add_session_troubles(uint64_t offline, uint64_t offline_max, Troubles& to) {
  if (offline_max == 0 || offline * 4 < offline_max * 3) return;
  add(to, "sessions",
      offline < offline_max ? "offline sessions have reached 75% of limits.offline_sessions_max"
                            : "offline sessions have reached limits.offline_sessions_max: each "
                              "further one ends a session",
      "raise the limit, or lower limits.session_expiry_max_s");
}

// k8s/monitoring/alerts.yaml has the same threshold.
void add_command_troubles(int64_t bytes, uint64_t bytes_max, Troubles& to) {
  if (std::cmp_less(bytes, bytes_max / 4 * 3)) return;
  add(to, "commands",
      std::cmp_less(bytes, bytes_max)
          ? "the command store is nearly full: it has reached 75% of commands.bytes_max"
          : "the command store is full: new commands are rejected",
      "raise commands.bytes_max; a lower commands.retention_s applies only to commands that end "
      "later");
}

static std::string gate_figures(const metrics::lasting_wait& w) {
  return std::to_string(w.waiting) + " wait, the longest for " +
         std::to_string(w.oldest_ms / 1000) + " s, and " + std::to_string(w.admitted_per_s) +
         " messages a second are admitted; ";
}

void add_wait_troubles(const std::vector<metrics::lasting_wait>& all, Troubles& to) {
  using metrics::wait_cause;
  for (const metrics::lasting_wait& w : all) switch (w.cause) {
      case wait_cause::subscriber:
        add(to, "waits", "publishers wait for the long queue of subscriber " + w.subscriber,
            gate_figures(w) + "make the subscriber faster, or see limits.back_pressure");
        break;
      case wait_cause::rule:
        add(to, "waits", "publishers wait for rule " + w.subscriber,
            gate_figures(w) + "check the rule's backend, or see rules[].when_blocked");
        break;
      case wait_cause::tls:
        add(to, "waits", "CONNECTs wait for TLS handshakes",
            "add cores, or use an ECDSA certificate");
        break;
      case wait_cause::password:
        add(to, "waits", "CONNECTs wait for password checks", "add cores, or use cheaper hashes");
        break;
      case wait_cause::login_service:
        add(to, "waits", "CONNECTs wait for the authentication service (access.http)",
            "make the service faster, or raise access.http.connections_max");
        break;
      case wait_cause::session:
        add(to, "waits", "CONNECTs wait for their sessions in the database",
            "check the load and the disks of the primary");
    }
}

void add_disk_troubles(std::chrono::nanoseconds waited, Troubles& to) {
  if (waited < storage::open_write::stalled_after) return;
  const auto seconds = std::chrono::floor<std::chrono::seconds>(waited).count();
  add(to, "node",
      "the disk is stalled: a write has not finished in " + std::to_string(seconds) +
          " s, and acknowledgements wait for it",
      "check the volume of node.data_dir, and the kernel log");
}

void add_refusal_troubles(const std::string& rule, const std::string& cause, Troubles& to) {
  if (cause.empty()) return;
  const auto tell = [&](const std::string& why, const std::string& hint) {
    add(to, "rule " + rule, "rule " + rule + " rejects messages: " + why, hint);
  };
  if (cause == "spool_full")
    tell("its spool is full", full_spool_hint);
  else if (cause == "overloaded")
    tell("they arrive faster than its spool is written", "check the disk or the database");
  else if (cause == "store_failed")
    tell("its spool cannot be written", "`dunlin rules` shows the error");
  else if (cause == metrics::rule_timeout_cause)
    tell(cause, "check the disk or the database, and with `acknowledge: delivered` the backend");
  else
    tell(cause, "see rule_refusing in the log");
}

void add_backlog_troubles(const Backlogs& all, Troubles& to) {
  for (const Backlog& b : all.backlogs()) {
    const std::string queue = "the queue of " + b.name();
    const std::string remedy =
        b.connected() ? "make the receiver faster" : "start the receiver, or remove it";
    const std::string loss =
        b.blocks() ? "its publishers are refused or wait" : "it drops acknowledged messages";
    if (b.warning() == "full")
      add(to, "backlogs", absl::StrCat(queue, " is full: ", loss),
          remedy + ", or give it more room");
    else if (b.warning() == "filling")
      add(to, "backlogs", absl::StrCat(queue, " is filling up, and then ", loss),
          remedy + ", or give it more room");
    else if (b.warning() == "expiring" && b.kind() == "queue")
      add(to, "backlogs", "the embedded queue will delete unread messages of " + b.name(),
          "start their consumer. If embedded_queue.retention_s is set, raise or remove it");
    else if (b.warning() == "expiring")
      add(to, "backlogs", "the session of " + b.name() + " will expire with a long queue",
          "connect the client before its deadline");
  }
}

void add_recent_troubles(Troubles& to) {
  for (const recent_trouble& t : recent_troubles())
    add(to, clean(t.subject), clean(t.what) + " in the last 10 minutes", clean(t.hint));
  for (const access::new_denial& d : access::new_denials())
    add(to, "access",
        clean("since a change of the roles, role " + d.role + " has denied messages, such as one " +
              "of client " + d.client_id + " to " + d.topic),
        "if that is a mistake, correct access.roles and reload; MQTT 3.x clients do not notice a "
        "denial, unless their role has denied: disconnect");
  for (const recent_trouble& t : held_troubles())
    add(to, clean(t.subject), clean(t.what), clean(t.hint));
}

void add_amqp_dead_letters(Troubles& to) {
  add(to, "amqp", "messages for AMQP backends became dead letters in the last 10 minutes",
      "see amqp_dead_letter in the log; the runbook DunlinAmqpDeadLetters replays them");
}

void add_amqp_repeated_returns(Troubles& to) {
  add(to, "amqp", "a message keeps returning, because AMQP backends disconnect while they hold it",
      "see amqp_message_keeps_returning in the log; fix the program, or set "
      "product.amqp_count_disconnects: true");
}

void add_troubles_of(const std::string& node, const Troubles& found, Troubles& to) {
  const std::string name = "node " + node;
  for (Trouble t : found.troubles()) {
    if (t.subject() == "node") t.set_subject(name);
    t.set_what(absl::StrReplaceAll(t.what(), {{"the node ", name + ' '}, {"this node", name}}));
    auto& all = *to.mutable_troubles();
    const auto same = std::find_if(all.begin(), all.end(), [&](const Trouble& known) {
      return known.subject() == t.subject() && known.what() == t.what();
    });
    t.clear_nodes();
    (same != all.end() ? *same : *to.add_troubles() = std::move(t)).add_nodes(node);
  }
}

void add_silent_node(const std::string& node, Troubles& to) {
  to.add_not_heard(node);
  const std::string name = "node " + node;
  if (std::ranges::find(to.troubles(), name, &Trouble::subject) == to.troubles().end())
    add(to, name, name + " did not respond, so its problems are unknown",
        "see `dunlin cluster status`");
}

}  // namespace dunlin::api
