// What routers need to send messages to the inboxes in the database (broker/inbox/). A node has one
// in the postgresql mode only.
#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "broker/core/route_table.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

using inbox_writer_actor = caf::typed_actor<caf::reacts_to<publish_batch>>;

struct inbox_gate {
  inbox_writer_actor writer;  // responds with `accepted`, as a shard does
  std::atomic<std::shared_ptr<const core::route_table>> routes{
      std::make_shared<const core::route_table>()};
  // Without a lease the routes may be stale, and nothing is acknowledged. From any thread.
  std::function<bool()> has_lease;
  std::function<void()> on_poke;  // another node has written something for this one
  std::atomic<bool> has_routes{false};
  std::atomic<uint64_t> sessions_held{0};  // claimed and not released yet
};

}  // namespace dunlin
