// Writes subscriptions, keeps the node's routes current, and holds SUBACK until every node uses the
// route of the subscription. A part of the coordinator.
//
// A node reports the version of its routes in its beat. The barrier has passed when each node that
// is not expelled has reported the version that the write has returned.
//
// The database decides whether a route is new, because unused ones are removed at any time.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin::inbox {

// Whether the database has to find a session or its group by this subscription. With QoS 0 it only
// adds to the deliveries of an overlapping one. A session that is not `stored` needs a route only
// for a group that is configured to have a queue.
bool needs_route(std::string_view filter, const core::subscription& s, bool stored,
                 const topic_settings& topics);

class subscriptions {
 public:
  explicit subscriptions(coordinator& c) : co_(c) {}

  // `stored`: the session is.
  void change(subscription_change c, bool stored);
  // Writes the declared groups of topics.shared_groups. Only an operator removes a declaration.
  void declare_groups();
  // Runs `f` when all changes so far have committed.
  void when_written(std::function<void()> f);
  // The same, and when messages of every node find them.
  void when_effective(std::function<void()> f);

  void warn_of_route_limit();
  void version_exists(int64_t version);
  void tick();
  void flush();

 private:
  static constexpr size_t batch_max = 1000;
  static constexpr uint64_t prune_interval_ms = 10'000, warning_interval_ms = 60'000;
  static constexpr uint64_t beat_delay_ms_max = 64;
  // An operator may remove a group at a node that does not have its declaration yet.
  static constexpr uint64_t declare_interval_ms = 10'000;
  struct batch {
    std::vector<subscription_change> changes = {};
    std::vector<std::function<void()>> written = {}, effective = {};
  };
  struct barrier {
    int64_t version = 0;
    std::vector<std::function<void()>> effective = {};
    bool requests_beats = false;
  };

  void send_batch();
  void send_load();
  void beat_after(uint64_t delay_ms);
  int64_t version_everywhere() const;

  coordinator& co_;
  std::deque<batch> batches_;  // the first one is under way if `writing_`
  std::deque<barrier> barriers_;
  uint64_t barriers_passed_ = 0;
  core::route_table loaded_;
  core::route_table planned_;  // also has the routes that this node is writing
  int64_t loaded_version_ = -1, newest_version_ = 0;
  uint64_t next_prune_ms_ = 0, next_warning_ms_ = 0, next_declare_ms_ = 0;
  bool writing_ = false, loading_ = false, pruning_ = false;
  size_t declaring_ = 0;  // calls of declare_groups() that have not committed
};

}  // namespace dunlin::inbox
