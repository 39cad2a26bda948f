// The nodes of the cluster, as this one knows them: finds them by the configured seeds, accepts
// those that dial it, watches who is alive (cluster/membership.hpp), and keeps a peer (peer.hpp)
// for each.
//
// Each node has one. It runs on the first reactor's thread; the comments name the functions that
// any thread may call.
//
//   other_nodes n(system, node, std::move(options));  // other_nodes::options
//   n.start();  n.accept(connection);  n.is_ready();
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/peers/peer.hpp"
#include "broker/peers/roster.hpp"
#include "broker/peers/seed_probe.hpp"
#include "broker/routing/node_context.hpp"
#include "cluster/greeting.hpp"
#include "cluster/membership.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class other_nodes {
 public:
  struct options {
    proto::Cluster config;
    std::string name;          // of this node
    std::string address;       // where the others dial it; ":7946": at the address that they see
    uint64_t incarnation = 0;  // of this process
    dialler dial;
    seed_resolver resolve;
    api_server serve_api;
    // A later process has this node's name, so this one must end. If the later one has ended too,
    // this node starts again, with an incarnation that is later still.
    std::function<void(const proto::Member& later, bool has_ended)> replaced;
    uint64_t random_seed = 0;
    away_options away;
  };
  other_nodes(caf::actor_system& system, routing_context& n, options o);

  // -- with store.sessions: postgresql (registrations.cpp); any thread --
  struct database_link {
    std::string id;
    std::string process;  // of this node's row
    std::function<bool()> has_lease;
    std::function<void()> read_nodes;  // causes set_registered() soon
    // Some node has lost both its links to this one, and was refused when it dialed again.
    std::function<void(const std::string& name)> note_ended;
  };
  // Before start(): only nodes that write to this database belong to the cluster.
  void use_database(database_link d);
  // All nodes in the database. Those that it has not expelled are asked like seeds, but nobody
  // waits for one that does not respond. A dead node that is not among them is no longer dialed.
  void set_registered(std::vector<roster::row> nodes);

  const std::string& address() const { return options_.address; }

  // Calls `done`, on any thread, when the shards have every message that the responsive nodes have
  // for them by now. False: there is no other node, and `done` is not called.
  bool await_messages(std::function<void()> done);

  void start();
  // Another node has dialled this one.
  void accept(net::connection_ptr c);

  // -- before start(), while the node has not joined its database (joining.cpp); any thread --
  // The database does not respond. It may return empty, and the seeds then exit.
  void watch_seeds();
  struct found_database {
    std::string id;  // empty: no node has used it
    std::vector<roster::row> nodes;
    bool awaits_restore = false;  // this node does, and tells callers so
    bool is_first_reading = false;
  };
  using database_verdict = std::function<void(std::optional<seed_probe::verdict>)>;
  // Without a verdict, read the database and ask again. After this, accept() may be called.
  void ask_about_database(found_database found, database_verdict done);

  // -- when this node shuts down (farewell.cpp) --
  // Tells the others, so that they send no clients here. Calls `done` with the address where MQTT
  // clients reach a node that stays; empty if no node has told one. Any thread.
  void announce_leaving(std::function<void(std::string)> done);
  // A node that stays gets the delayed messages, and the wills that this one keeps for clients of
  // dead nodes. Calls `done` with false if there is no such node. Any thread.
  void hand_over_messages(std::function<void(bool)> done);
  // Calls `done` on another thread when the others have taken everything that this node has sent
  // them by now. Any thread.
  void flush(std::function<void()> done);
  // Says goodbye to the others.
  void leave();

  // Whether the node has asked its seeds, and the others have told it what their clients want. Any
  // thread.
  bool is_ready() const { return progress_ == progress::joined; }
  // Why it is not ready, for /readyz. Any thread.
  std::string why_not_ready() const;
  bool has_company() const { return company_; }  // another node may be alive; any thread

  // For operators. Any thread; answers within about a second, on another thread.
  void describe(std::function<void(operate::cluster_facts)> done);
  // Forgets a node that has died or left, here and at all others. Calls `done` with false if no
  // such node has the name. Any thread.
  void remove(const std::string& node, std::function<void(bool)> done);
  // Asks the HTTP API of another node. Any thread.
  void call(const std::string& node, proto::ApiCall c, api_answered done);
  // Tells all others that a ban was made or removed here. Any thread.
  void share(const guard::ban& b);
  // Sends it to this node, or with an empty name to all others. On the first reactor.
  void poke(const std::string& node, poke_peer p);
  // Any thread.
  void report(const std::string& node, report_expulsion e);

 private:
  static constexpr uint64_t tick_ms = 100;
  static constexpr uint64_t find_every_ms = 1000;
  // How long a new node waits for its seeds.
  static constexpr uint64_t patience_ms = 10'000;
  static constexpr uint64_t absent_patience_ms = 2'000;  // for seeds that refuse a connection

  struct entry {
    peer_actor actor;
    proto::Member process;
    bool alive = false, reachable = true;
    bool reached = false;             // this node has connected to it
    bool awaits_version = false;      // this node has then asked for its version
    bool is_too_old = false;          // it is older than 0.9
    bool serves = false;              // it was ready when this node asked it
    bool told = false;                // what its clients want
    bool asked = false;               // for what has waited on its disk
    bool caught_up = false;           // that has come
    bool may_be_alive = false;        // alive or suspected
    bool expelled = false;            // neither that, nor registered in the database
    report_expulsion last_expulsion;  // the database forgets it after an hour

    bool is_heard() const { return alive && reachable; }
  };

  void tick();
  void find();
  void ask_seed(const std::string& seed, const std::vector<std::string>& addresses);
  void ask_registered();
  void note_expelled(const absl::btree_set<std::string>& registered);
  bool is_expelled_seed(const std::string& address) const;
  void ask(const std::string& address, bool is_seed = true);
  void note_introduction(const std::string& address, const proto::Hello& theirs);
  void note_refusal(const std::string& address, const proto::Hello& theirs, std::string why);
  proto::Hello begin_hello() const;
  bool is_confirmed(const proto::Hello& h) const;
  void confirm(const proto::Hello& h, std::function<void(bool)> done);
  void settle_unconfirmed();
  void admit(net::connection_ptr c, const proto::Hello& theirs, proto::Hello ours);
  void note_early_stage(const std::string& address, const proto::Hello& theirs, bool is_seed);
  void learn_version(const std::string& name, const std::string& in_hello);
  void note_version(const std::string& name, const std::string& told);
  std::string refusal_hint() const;
  bool is_known(const std::string& address) const;
  void meet(const proto::Hello& h);
  void replaced_by(const proto::Member& later, bool has_ended);
  void join(net::connection_ptr c, const proto::Hello& theirs, proto::Hello ours);
  void act();
  void act_on(const cluster::membership_effects::change& c);
  void look_who_is_reachable();
  std::string tell_hindrance() const;
  void update_ready();
  peer_events make_events();
  bool has_asked_seeds() const;
  void ask_for_backlogs();
  static void after_fences(const std::vector<peer_actor>& of, const std::function<void()>& done);

  net::reactor& first() const { return *node_.reactors[0]; }
  uint64_t now_ms() const { return first().now_ms(); }

  caf::actor_system& system_;
  routing_context& node_;
  options options_;
  cluster::identity self_;
  cluster::membership membership_;
  const peer_events events_;
  absl::btree_map<std::string, entry> others_;  // by name
  absl::btree_set<std::string> absent_;         // addresses of seeds that did not answer
  std::vector<std::string> registered_, asked_registered_;
  bool knows_all_registered_ = false;  // false without a database
  size_t asking_ = 0;                  // questions to seeds without an answer
  uint64_t started_ms_ = 0, next_find_ms_ = 0;
  // By whose company a starting node may disregard a refusal.
  enum class outweighed : uint8_t { by_any_node, by_serving_node, never };
  struct refusal {
    uint64_t until_ms = 0;  // then it is asked again
    std::string why = {};   // empty: it is this node itself
    outweighed by = outweighed::by_any_node;
  };
  absl::btree_map<std::string, refusal> refusals_;                         // by address
  absl::btree_map<std::string, std::vector<std::string>> seed_addresses_;  // as last resolved
  std::optional<database_link> database_;
  roster roster_;
  // A greeting that waits until the database shows the other node.
  struct unconfirmed {
    proto::Hello hello;
    uint64_t until_ms = 0;
    std::function<void(bool)> done;
  };
  std::vector<unconfirmed> unconfirmed_;
  seed_probe probe_{first(), self_, options_.config, options_.dial, options_.resolve, roster_};
  std::optional<proto::Hello::Stage> early_stage_;  // only before start()
  bool found_database_empty_ = false;
  mutable std::mutex hint_mutex_;
  std::string hint_;  // why this node is not ready; empty: it only takes its time
  enum class progress : uint8_t { joining, refused, hindered, joined };
  std::atomic<progress> progress_{progress::joining};
  std::atomic<bool> company_{false};
  net::member_timer<&other_nodes::tick> timer_{*this};
};

}  // namespace dunlin
