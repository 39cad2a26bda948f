// dunlin status, health, reload, drain, cluster.
#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <iostream>
#include <limits>
#include <thread>
#include <utility>

#include "broker/cli/cluster_text.hpp"
#include "broker/cli/command_line.hpp"
#include "broker/cli/rebalance.hpp"
#include "broker/cli/status_text.hpp"
#include "broker/config/last_run.hpp"

namespace dunlin::commands {
namespace {

void print_changes(const google::protobuf::RepeatedPtrField<api::Change>& changes) {
  for (const auto& c : changes)
    std::cout << "  " << c.key() << ": " << (c.from().empty() ? "(none)" : c.from()) << " -> "
              << (c.to().empty() ? "(none)" : c.to()) << "  (" << c.in_force() << ")\n";
}

bool denies_key(const std::optional<api::http_reply>& r) {
  return r && (r->status == 401 || r->status == 403);
}

int print_reload(const node_command& c, const std::optional<api::http_reply>& reply) {
  if (!reply) return failed;
  if (c.json && (reply->status == 200 || reply->status == 422)) {
    std::cout << reply->body;
    return reply->status == 200 ? ok : wrong_configuration;
  }
  if (reply->status == 422) {
    api::Faults f;
    api::from_answer(reply->body, f);
    for (const auto& line : f.faults()) std::cerr << line << '\n';
    std::cerr << f.error() << '\n';
    return wrong_configuration;
  }
  api::Reloaded r;
  if (reply->status != 200 || api::from_answer(reply->body, r)) return refused(*reply);
  for (const auto& w : r.warnings()) std::cerr << "warning: " << w << '\n';
  std::cout << (r.file().empty() ? "reloaded" : "reloaded " + r.file()) << ": " << r.changed_size()
            << " changed, " << r.needs_restart_size() << " need a restart of the node\n";
  print_changes(r.changed());
  print_changes(r.needs_restart());
  return ok;
}

// A signal has no response, so this checks the file first.
int signal_reload(command_line& line, pid_t pid) {
  const auto loaded = line.load();
  const auto errors = loaded.ok() ? configuration::objections(*loaded)
                                  : std::vector{std::string(loaded.status().message())};
  for (const std::string& error : errors) std::cerr << error << '\n';
  if (!errors.empty()) return wrong_configuration;
  if (::kill(pid, SIGHUP) != 0) {
    std::perror("--pid: cannot send SIGHUP");
    return failed;
  }
  std::cerr
      << "the node does not accept the key yet, so it was sent SIGHUP; its log lists the changes\n";
  return ok;
}

// The command logs in with the keys of the new file, which the node may not have yet. `pid`: 0 if
// it is unknown.
int reload_node(command_line& line, const node_command& c, pid_t pid) {
  if (c.guessed && pid != 0) return signal_reload(line, pid);  // prints the errors of the file
  const auto request = [&c] { return ask(c, "POST", "/api/v1/reload"); };
  auto reply = request();
  if (denies_key(reply) && pid != 0) {
    if (const int code = signal_reload(line, pid); code != ok) return code;
    // A second reload confirms the first, and reports what needs a restart.
    constexpr std::chrono::seconds pause_max{7};
    for (std::chrono::milliseconds pause{100}; denies_key(reply) && pause < pause_max; pause *= 2) {
      std::this_thread::sleep_for(pause);
      reply = request();
    }
  }
  const int code = print_reload(c, reply);
  if (denies_key(reply))
    std::cerr << (pid == 0 ? "If http.keys has changed, add --pid PID or send the node SIGHUP\n"
                           : "The reload is not confirmed: see the node's log\n");
  return code;
}

bool has_company(const node_command& c) {
  api::Cluster cluster;
  const auto reply =
      api::call(c.url, "GET", "/api/v1/cluster", {}, std::chrono::seconds(5), c.key, c.trust);
  return reply.ok() && !api::from_answer(reply->body, cluster) &&
         std::any_of(cluster.others().begin(), cluster.others().end(),
                     [](const api::ClusterNode& n) { return n.standing() == "alive"; });
}

// Only such a node has the metrics of a store.
bool has_disk_store(const node_command& c) {
  const auto reply = try_to_ask(c, "GET", "/metrics");
  return reply.ok() && reply->body.find("\ndunlin_store_refuses ") != std::string::npos;
}

// Before the next look at a task of the node. It grows, so a short task is seen to end soon.
void pause_for_progress(std::chrono::steady_clock::time_point began) {
  using namespace std::chrono_literals;
  std::this_thread::sleep_for(std::clamp<std::chrono::nanoseconds>(
      (std::chrono::steady_clock::now() - began) / 4, 5ms, 500ms));
}

// Returns when the node has ended, and tells now and then how far it is.
int drain_node(const node_command& c) {
  api::Node before;
  if (!understood(ask(c, "GET", "/api/v1/node"), before)) return failed;
  const bool alone = !has_company(c);
  const bool keeps_sessions = alone && has_disk_store(c);
  const auto accepted = ask(c, "POST", "/api/v1/drain");
  if (!accepted) return failed;
  if (accepted->status != 202) return refused(*accepted);
  const auto began = std::chrono::steady_clock::now();
  for (auto tell_at = began;; pause_for_progress(began)) {
    const auto reply =
        api::call(c.url, "GET", "/api/v1/node", {}, std::chrono::seconds(5), c.key, c.trust);
    api::Node n;
    if (!reply.ok() || api::from_answer(reply->body, n)) break;
    if (n.state() == "ready") break;  // it has started again
    if (std::chrono::steady_clock::now() < tell_at) continue;
    tell_at = std::chrono::steady_clock::now() + std::chrono::seconds(1);
    if (c.json)
      std::cout << reply->body << std::flush;
    else
      std::cout << number(n.connections()) << " clients and " << number(n.sessions())
                << " sessions are left" << std::endl;
  }
  if (c.json) return ok;
  if (before.has_database())
    std::cout << "the node has stopped, and its sessions are in the database\n";
  else if (keeps_sessions)
    std::cout << "the node has stopped, and its sessions are on its disk\n";
  else if (!alone)
    std::cout << "the node has stopped, and the other nodes have its sessions, unless its log says "
                 "sessions_lost\n";
  else if (before.sessions() + before.retained_messages() > 0)
    std::cout << "the node has stopped. Lost, because there was no other node to take them: "
              << number(before.sessions()) << " sessions, " << number(before.retained_messages())
              << " retained messages\n";
  else
    std::cout << "the node has stopped\n";
  return ok;
}

// Done when the node takes clients.
int show_health(const node_command& c) {
  const auto reply = ask(c, "GET", "/readyz");
  if (!reply) return failed;
  api::Health h;
  if (api::from_answer(reply->body, h)) return refused(*reply);
  if (c.json)
    std::cout << reply->body;
  else
    std::cout << h.status() << '\n';
  for (const auto& reason : h.reasons()) std::cerr << printable(reason) << '\n';
  return reply->status == 200 ? ok : failed;
}

int show_status(const node_command& c) {
  const auto reply = ask(c, "GET", "/api/v1/node?cluster=true");
  node_status s;
  if (!understood(reply, s.node)) return failed;
  if (c.json) {
    std::cout << reply->body;
    return ok;
  }
  if (!understood(ask(c, "GET", "/api/v1/rules"), s.rules)) return failed;
  const auto cluster = ask(c, "GET", "/api/v1/cluster");
  if (!cluster) return failed;
  if (cluster->status != 404 && !understood(cluster, s.cluster.emplace())) return failed;
  if (!understood(ask(c, "GET", "/api/v1/troubles"), s.of_all_nodes)) return failed;
  if (!understood(ask(c, "GET", "/api/v1/backlogs"), s.backlogs)) return failed;
  const auto metrics = ask(c, "GET", "/metrics");
  if (!metrics) return failed;
  s.forgotten = total_of(metrics->body, "dunlin_messages_forgotten_total");
  std::cout << status_text(s);
  return ok;
}

int empty_node(const node_command& c, const std::string& path) {
  const auto began = std::chrono::steady_clock::now();
  for (std::string told;; pause_for_progress(began)) {
    api::Health h;
    if (!understood(ask(c, "POST", path + "/empty"), h)) return failed;
    if (h.status() == "empty") break;
    std::string left;
    for (const auto& reason : h.reasons()) left += (left.empty() ? "" : ", ") + printable(reason);
    if (std::exchange(told, left) != left) std::cerr << "it still has " << left << '\n';
  }
  return report_done(c, "it is empty and accepts no clients: stop it now");
}

int remove_node(const node_command& c, const std::string& name) {
  const std::string path = "/api/v1/cluster/nodes/" + api::percent_encode(name);
  api::Cluster cluster;
  if (!understood(ask(c, "GET", "/api/v1/cluster"), cluster)) return failed;
  const auto is_gone = [&name](const api::ClusterNode& n) {
    return n.name() == name && (n.standing() == "dead" || n.standing() == "left");
  };
  const auto gone = std::ranges::find_if(cluster.others(), is_gone);
  if (gone == cluster.others().end()) return empty_node(c, path);
  const auto reply = ask(c, "DELETE", path);
  if (!reply) return failed;
  if (reply->status != 200) return refused(*reply);
  report_done(c, "removed");
  if (const auto waited = static_cast<uint64_t>(gone->link().backlog_messages()))
    std::cerr << "deleted: " << waited
              << " messages in this node's backlog for it, and the backlogs on the other nodes\n";
  return ok;
}
int show_cluster(const node_command& c) { return show(c, "/api/v1/cluster", cluster_text); }

}  // namespace

void add_node_commands(command_line& c) {
  c.ask(c.top(), "status",
        "show the node at a glance (clients, message rates, memory, rules), and the totals of its "
        "cluster",
        show_status);
  c.ask(c.top(), "health",
        "check whether a running node accepts clients; the exit code is 1 if it does not",
        show_health);
  add_rule_commands(c);
  add_dead_letter_commands(c);
  const auto pid = std::make_shared<pid_t>(0);
  c.ask(c.top(), "reload",
        "make a running node reload its configuration file, and print what changed",
        [&c, pid](const node_command& n) { return reload_node(c, n, *pid); })
      .add_option("--pid", *pid,
                  "the node's process ID; it is sent SIGHUP if it does not accept the API key yet")
      ->check(CLI::Range(1, std::numeric_limits<pid_t>::max()));
  c.ask(c.top(), "drain",
        "shut a running node down after moving its clients and sessions to the other nodes. "
        "Without another node, sessions stay on its disk",
        drain_node);
  CLI::App& cluster = c.group("cluster", "inspect and manage the cluster that a node belongs to");
  c.ask(cluster, "status", "list the cluster's nodes and links, as seen from the contacted node",
        show_cluster);
  const auto rate = std::make_shared<uint32_t>(1000);
  c.ask(cluster, "rebalance",
        "disconnect some clients of the busiest nodes, so that they reconnect to others; their "
        "sessions follow them",
        [rate](const node_command& node) { return rebalance(node, *rate); })
      .add_option("--rate", *rate, "the most clients to disconnect per second (default 1000)")
      ->check(CLI::Range(1, 1'000'000));
  const auto name = std::make_shared<std::string>();
  c.ask(cluster, "remove",
        "remove a node permanently: a running node hands all its sessions to the others; a dead "
        "node is evicted, and its backlog is deleted",
        [name](const node_command& n) { return remove_node(n, *name); })
      .add_option("NAME", *name, "the name of the node")
      ->required();
}

}  // namespace dunlin::commands
