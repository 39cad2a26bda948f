// Takes over what expelled nodes have left for rules.
//
// 1. The transaction that takes a connected session from an expelled node notes the connection. Any
//    node with status rules replaces such notes by a spool of tcpclean events, in one transaction.
// 2. A spool that no live node sends is adopted by the first node that has its rule.
//
// Nothing is in a node's memory alone, so the node can die at any point, and another one goes on.
//
//   takeover t(db, spool, [&] { return rules.all(); });
//   db.observe_work([&](const due_work& due) { t.poll(due); });
#pragma once

#include <atomic>
#include <functional>
#include <vector>

#include "broker/modes/postgresql/spool/database_spool.hpp"
#include "rules/rule_set.hpp"

namespace dunlin::spool {

class takeover {
 public:
  using rule_source = std::function<std::vector<rules::running_rule>()>;  // thread-safe

  takeover(postgresql::database& db, database_spool& s, rule_source running)
      : db_(db), spool_(s), running_(std::move(running)) {}

  // Returns at once. Does nothing while the former poll is under way.
  void poll(const postgresql::due_work& due);

 private:
  void load_lost_connections();
  void spool_events(const postgresql::rows& lost);
  void survey();
  void adopt(std::vector<rules::running_rule> heirs);

  postgresql::database& db_;
  database_spool& spool_;
  const rule_source running_;
  std::atomic<bool> polling_{false};
  // Of the dead letters, if the last survey has left nothing to do. Belongs to the poll.
  postgresql::due_work::version surveyed_;
};

}  // namespace dunlin::spool
