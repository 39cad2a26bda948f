// The rules of a node: their spool, and an actor for each rule. A reload adds, changes and removes
// rules while the others go on.
//
// Used by the node (broker/node/backends/backend.cpp) and by tests.
//
//   rule_set rules(system, {.data_dir = "data"}, ingress);
//   if (auto s = rules.prepare(config.rules()); !s.ok()) return s;
//   rules.put_in_force(config.rules(), queue);
//   for (const running_rule& r : rules.all()) std::cout << r.config.id() << '\n';
//
// The actor of a removed rule stays until end_settled() finds that it has nothing left to do.
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "proto/config.pb.h"
#include "rules/command_sink.hpp"
#include "rules/interfaces.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/rule_load.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

using rule_list = google::protobuf::RepeatedPtrField<proto::Rule>;

struct running_rule {
  proto::Rule config;
  bool removed = false;          // the configuration does not have it any more
  std::shared_ptr<spool> store;  // shared by all rules; closed when the last reference goes
  // The rule's actor: one of the three is set, as config.type() says.
  outbound_actor outbound;
  status_actor status;
  inbound_actor inbound;
  std::shared_ptr<message_queue> queue = {};
  // Of a removed rule that stays for its dead letters: the number of the oldest one when the rule
  // last gave up its connections. A retry changes that number.
  std::optional<uint64_t> idle_at_letter = {};
  std::shared_ptr<const rules::condition> condition = {};  // of `config`; null: it has none
  std::shared_ptr<filtered_counts> filtered = {};          // null: it never had a condition
};

class rule_set {
 public:
  struct options {
    std::string data_dir;
    proto::Store sync = {};
    std::shared_ptr<spool> shared = {};  // used instead of a spool in data_dir
    command_sink commands = {};
    std::function<bool()> is_cut_off = {};                               // as in inbound_config
    std::function<std::shared_ptr<load_observer>()> make_observer = {};  // for an outbound rule
  };
  // Inbound rules give their messages to `ingress`.
  rule_set(caf::actor_system& system, options o, ingress_actor ingress)
      : system_(system),
        options_(std::move(o)),
        ingress_(std::move(ingress)),
        store_(options_.shared) {}

  // Reads from the disk what new rules have there. An error says what to do, and then nothing has
  // changed. Blocks.
  absl::Status prepare(const rule_list& wanted);
  // Must follow prepare() with the same rules. Every rule sends to `queue` or receives from it.
  void put_in_force(const rule_list& wanted, const std::shared_ptr<message_queue>& queue);
  // The same with a queue for each rule. A removed rule for which it gives null keeps its queue.
  using backends = std::function<std::shared_ptr<message_queue>(const proto::Rule&)>;
  void put_in_force(const rule_list& wanted, const backends& backend_of);

  // Ends the removed rules that have settled all their messages, and returns how many. A rule with
  // dead letters stays, so that they can be retried. It gets a queue from `unconnected` in place of
  // its own, and ends if that is null. Blocks.
  size_t end_settled(const backends& unconnected);
  bool has_removed() const;

  // Inbound rules take messages only while the node serves clients, so not before the first
  // serve(true): until then nobody could get them.
  void serve(bool clients);

  // Lets go of the spool, which is closed when all rules have ended.
  void close();

  // These three from any thread.
  std::shared_ptr<spool> store() const;   // null: there was no rule yet
  std::vector<running_rule> all() const;  // as in the configuration, removed ones last
  // Spools with messages of rules that the configuration does not have, and that had none when the
  // node started.
  std::vector<rule_status> left_on_disk() const;

 private:
  absl::Status open_spool();
  running_rule* find(const std::string& id);
  void start(running_rule& r, const spool_state& state);
  void change(running_rule& r);

  caf::actor_system& system_;
  const options options_;
  const ingress_actor ingress_;
  std::shared_ptr<spool> store_;  // null: there was no rule yet
  bool serving_ = false;

  mutable std::mutex mutex_;  // of the two below
  std::vector<running_rule> rules_;
  std::map<std::string, spool_state> unused_;  // what the spool has of other rules
};

}  // namespace dunlin::rules
