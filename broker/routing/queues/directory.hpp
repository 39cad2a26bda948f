// What all reactors of a single `disk` node know about the queues of groups (group_queue.hpp).
// Thread-safe.
//
// A group's messages lie in the store under queue numbers: the group's own, and those of members
// that have handed their backlog over. Such a number outlives its session as a record of the form
// that a stored session has, with a client ID that begins with a zero byte.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "broker/core/session_state.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

struct group_name {
  core::filter_ptr filter;  // without "$share/name/"
  core::shared_text name;

  uint32_t share() const { return core::share_of(name.view(), filter.view()); }
  std::string text() const { return mqtt::shared_filter{name.view(), filter.view()}.text(); }
  size_t home_shard(const node_topology& n) const;  // one of those that have the group
};

class queue_directory {
 public:
  explicit queue_directory(routing_context& n) : node_(n) {}

  // -- the shard of each queue --
  // Calls are counted. False: another group with the same hash has a queue, so this one has none.
  bool open(const group_name& g);
  void close(uint32_t share);
  bool is_empty() const { return open_.load(std::memory_order_relaxed) == 0; }
  std::optional<size_t> shard_of(uint32_t share) const;

  // -- queue numbers of the store; calls are counted --
  void hold(uint64_t queue, const group_name& g);
  void release(uint64_t queue, const group_name& g);
  // Stores a held number that belongs to no session. `is_declared`: as in store::is_declared().
  void store_for_groups(uint64_t queue, bool is_declared, bool sets_rate = false);
  // Writes the request that deletes a session. If its number is held, that stays in the store.
  void end_session(store::request r);

 private:
  struct place {
    std::string text;
    size_t shard = 0, uses = 0;
  };
  struct holders {
    std::map<std::string, size_t> groups;  // by "$share/name/filter"
    bool has_session = true;
  };
  void add_records(holders& h, bool is_declared, bool sets_rate, store::request& to) const;

  routing_context& node_;
  std::atomic<size_t> open_{0};
  mutable std::mutex mutex_;  // also keeps the writes for one number in order
  absl::flat_hash_map<uint32_t, place> places_;
  absl::flat_hash_map<uint64_t, holders> held_;
};

}  // namespace dunlin
