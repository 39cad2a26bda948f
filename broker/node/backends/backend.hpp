// The backend's side of a node: the message queue that is configured, and the rules bound to it.
//
// Used by serve.cpp on its main thread. The errors are the operator's: a data directory that cannot
// be used, a spool that cannot be opened.
//
//   backend b(config, node, system, ingress, commands, nullptr);
//   if (auto s = b.prepare(config); !s.ok()) return s;
//   b.put_in_force(config);                        // again at each reload
//   const auto all = co_await b.describe_rules();  // from any thread
#pragma once

#include <absl/status/statusor.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/http/task.hpp"
#include "broker/config/config.hpp"
#include "broker/node/backends/connector_set.hpp"
#include "broker/product/amqp/server.hpp"
#include "rules/queue/embedded_queue.hpp"
#include "rules/rocketmq/tls_files.hpp"
#include "rules/rule_set.hpp"

namespace dunlin {

class other_nodes;

// Makes the data directory when there is none, and proves that it can be written.
absl::Status prepare_data_dir(const std::string& path);

class backend {
 public:
  // `started`: what the node was started with. Sections that need a restart stay as they are there.
  // Without a `shared_spool`, the rules keep theirs in the data directory.
  backend(const config& started, node_context& n, caf::actor_system& system,
          rules::ingress_actor ingress, rules::command_sink commands,
          std::shared_ptr<rules::spool> shared_spool);

  // Opens what the rules of `wanted` need, and connects. An error changes nothing.
  absl::Status prepare(const config& wanted);
  // Must follow prepare() with the same configuration.
  void put_in_force(const config& wanted);
  // Ends the removed rules that have settled their messages, with their threads and connections.
  // Returns whether there were any.
  bool end_settled_rules();
  bool has_removed_rules() const { return rules_.has_removed(); }
  // Whether the files of rocketmq.tls or of a connector have changed since the rules connected.
  bool certificates_changed(const config& now) const;
  // From here on inbound rules take messages for the clients of this node. `others`: null outside a
  // cluster.
  void serve_clients(other_nodes* others) {
    others_ = others;
    rules_.serve(true);
  }
  // Takes a connection of an AMQP listener; false: it came to another one. On its reactor.
  bool serve(const net::connection_ptr& c, const listener_ptr& l) { return amqp_.serve(c, l); }
  // Inbound rules take nothing more. Waits until the clients' sessions have what they took.
  void end_commands(std::chrono::steady_clock::time_point until);
  // Waits until the rules have sent what they have stored. Nobody waits for a rule that cannot
  // send.
  void empty_spools(std::chrono::steady_clock::time_point until) const;
  // Tells every rule to finish what is in flight, waits for their end, and closes the queue.
  void stop(std::chrono::milliseconds at_most);

  // The rest from any thread.

  caf::actor_system& system() const { return system_; }
  std::vector<rules::running_rule> rules() const { return rules_.all(); }
  // The embedded queue; null when the node was started with RocketMQ. When the rules change
  // to RocketMQ, backends can still fetch what is left in it.
  std::shared_ptr<rules::embedded_queue> embedded_queue() const { return embedded_; }
  std::shared_ptr<rules::spool> spool() const { return rules_.store(); }  // may be null
  // Asks every rule about itself, and ends within describe_timeout. A rule that does not respond is
  // shown as "unresponsive".
  api::task<std::vector<rules::rule_status>> describe_rules() const;

  static constexpr std::chrono::milliseconds describe_timeout{2000};

 private:
  using is_busy = bool (*)(const rules::rule_status&);
  void wait_while_any(is_busy busy, std::chrono::steady_clock::time_point until) const;
  // What a connection to RocketMQ is made of.
  struct connection {
    std::string options;  // the section `rocketmq`
    rules::tls_files files;
    bool operator==(const connection&) const = default;
  };
  static connection connection_of(const config& c);
  absl::Status prepare_embedded_queue();
  connector_set::host connector_host();
  void release_unused_queues();

  const config& started_;
  caf::actor_system& system_;
  std::atomic<other_nodes*> others_{nullptr};
  amqp::server amqp_;
  rules::rule_set rules_;
  connector_set connectors_, next_connectors_;
  std::shared_ptr<rules::message_queue> queue_, next_queue_;
  connection connection_, next_connection_;  // of the two queues; empty: the embedded queue
  std::shared_ptr<rules::embedded_queue> embedded_;
};

}  // namespace dunlin
