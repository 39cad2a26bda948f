// What routers need to send messages to the inboxes in the database
// (broker/modes/postgresql/inbox/). A node has one in the postgresql mode only.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/locked_ptr.hpp"
#include "broker/core/route_table.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

using inbox_writer_actor = caf::typed_actor<caf::reacts_to<publish_batch>>;

// A retained message, or with `delay_s` a delayed one.
struct kept_message {
  mqtt::message_ptr msg;
  uint32_t delay_s = 0;
  core::publisher from = {};
};

struct inbox_gate {
  inbox_writer_actor writer;  // responds with `accepted`, as a shard does
  locked_ptr<const core::route_table> routes{std::make_shared<const core::route_table>()};
  // Set after `routes`, whose load() takes a lock. Routers only compare it with their copies.
  std::atomic<const core::route_table*> latest_routes{routes.load().get()};
  // Without a lease the routes may be stale, and nothing is acknowledged. From any thread.
  std::function<bool()> has_lease;
  std::function<void()> on_poke;  // another node has written something for this one
  std::function<void(std::string appended)> on_append;  // the same, with the messages
  std::function<void(int32_t node)> on_expulsion;       // another node reports it
  // Writes them to the database. `done` may be empty, and runs on any thread.
  std::function<void(std::vector<kept_message>, std::function<void(bool stored)> done)> keep;
  std::atomic<bool> has_routes{false}, has_retained{false};  // loaded since the node started
  std::atomic<int64_t> reachable_peers{0};
  // Of the cluster, as last counted. The limits apply to these.
  std::atomic<uint64_t> offline_sessions{0}, delayed_messages{0}, delayed_bytes{0};
  std::atomic<uint64_t> unfinished{0};  // claims and writes that an orderly stop waits for
};

}  // namespace dunlin
