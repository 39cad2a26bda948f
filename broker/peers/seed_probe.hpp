// What the seeds say about a database before this node writes to it (joining.cpp has the rule). The
// probe only reads the first Hello of each seed, so the seed logs nothing.
//
// other_nodes uses it before the node has a database. It runs on one reactor's thread.
//   probe.begin();  while (!(verdict = probe.decide(read_database()))) ...;  probe.stop();
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/peers/link.hpp"
#include "broker/peers/roster.hpp"
#include "broker/peers/too_old.hpp"
#include "proto/config.pb.h"

namespace dunlin {

// Looks up a seed: calls back on the same thread, with no address when there is none.
using seed_resolver = std::function<void(const std::string& seed,
                                         std::function<void(const std::vector<std::string>&)>)>;

class seed_probe {
 public:
  // The arguments must outlive it.
  seed_probe(net::reactor& r, const cluster::identity& self, const proto::Cluster& config,
             const dialler& dial, const seed_resolver& resolve, const roster& nodes)
      : reactor_(r), self_(self), config_(config), dial_(dial), resolve_(resolve), nodes_(nodes) {}

  // What a seed does, as the rest of a sentence.
  static constexpr char awaits_restore_text[] = "waits for a restore";
  static constexpr char other_database_text[] = "does not use the same database";
  static constexpr char copy_text[] =
      "has no heartbeat in this node's database, which may be a copy";

  struct objection {
    std::string address;
    const char* why;

    bool is_too_old() const { return why == &too_old_text[0]; }
  };
  struct verdict {
    std::vector<objection> objections = {};  // those of nodes that have a database come first
    bool awaits_restore = false;             // seeds object, and all of them wait for a restore
    bool nobody_serves = false;              // that is known, and not only possible
  };

  // Asks the seeds once a second from here on.
  void watch();
  // Begins a decision, for which earlier consent does not count.
  void begin();
  // Call it after each reading of the database; `database_id` is empty if no node has used that.
  // There is a verdict when all have consented, or after less than two seconds.
  std::optional<verdict> decide(const std::string& database_id);
  const std::vector<objection>& objections() const { return objections_; }  // of the last verdict
  void stop();

 private:
  struct contact {
    bool is_seed = false;
    bool is_asked = false;
    bool is_fresh = false;  // a greeting has ended since begin()
    bool is_gone = false;   // it has refused the last connection
    proto::Hello said;
    uint64_t said_until_ms = 0;
  };

  void tick();
  void ask_all();
  void look_up(const std::string& seed);
  void ask(const std::string& address, bool is_seed);
  const char* objection_of(const contact& c, const std::string& database_id) const;
  verdict tally(const std::string& database_id) const;

  net::reactor& reactor_;
  const cluster::identity& self_;
  const proto::Cluster& config_;
  const dialler& dial_;
  const seed_resolver& resolve_;
  const roster& nodes_;
  absl::btree_map<std::string, std::vector<std::string>> addresses_;  // by seed
  absl::btree_map<std::string, contact> contacts_;                    // by address
  std::vector<objection> objections_;
  size_t lookups_ = 0;  // without a response
  bool watches_ = false;
  uint64_t deciding_since_ms_ = 0, asked_ms_ = 0;
  net::member_timer<&seed_probe::tick> timer_{*this};
};

}  // namespace dunlin
