// Everything that a node's store has beside the sessions: retained and delayed messages and wills,
// and the messages that wait on the disk alone.
//
//   for (auto& m : node.disk->kept().retained) ...
#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/long_queue.hpp"
#include "broker/core/publisher.hpp"
#include "broker/routing/store/session_store.hpp"

namespace dunlin {
class backlog;
}

namespace dunlin::store {

inline constexpr const char* folder_name = "sessions";  // in node.data_dir

// More families of the database.
inline constexpr family messages_family{3}, kept_family{4};
// In the family `meta`. The channel ID follows.
inline constexpr std::string_view connection_prefix = "connection/";

struct delayed_message {
  uint64_t number = 0;  // of its record
  int64_t due_ms = 0;   // wall clock
  core::publisher from = {};
  mqtt::message_ptr msg = {};
};
struct kept_will {
  std::string client_id;
  core::will what;
  std::string key;        // of its record
  int64_t due_ms = 0;     // wall clock; 0: its delay has not begun
  bool was_lost = false;  // its connection had ended before the node did
};
// What was stored when the process began. Whoever goes on with a list takes it.
struct kept_messages {
  std::vector<core::long_queue::stored> waiting;  // each stored_session points to its part
  std::vector<mqtt::message_ptr> retained;        // without a payload: it was removed
  std::vector<delayed_message> delayed;
  std::vector<kept_will> wills;
  std::vector<change> connections;  // modes/disk/session/stored_connections.hpp
  int64_t alive_ms = 0;  // wall clock: the node was alive then, and at most a minute longer
};

class node_store : public session_store {
 public:
  static constexpr size_t reactors_max = 256;  // as in the configuration

  virtual kept_messages& kept() = 0;
  // Reads messages, in this order, and calls back on a thread of the store. Null: the message is
  // not there any more, or damaged. While the disk fails, the answer waits.
  using found = std::function<void(std::vector<mqtt::message_ptr>)>;
  virtual void read(std::vector<uint64_t> numbers, found f) = 0;
  // By so much a queue may exceed its base (core/queue_room.hpp): a quarter of what store.bytes_max
  // leaves. So there is always room for short queues. Any thread.
  uint64_t queue_bytes_max() const {
    const uint64_t most = bytes_max_.load(std::memory_order_relaxed);
    return (most - std::min(most, count_.waiting_bytes.load(std::memory_order_relaxed))) / 4;
  }
  // What long queues share: store.bytes_max, or less if the volume lacks that space. Any thread.
  uint64_t space_max() const { return space_max_.load(std::memory_order_relaxed); }

  // Those of the sessions on one reactor, whose thread alone uses them; by queue.
  using queues = absl::flat_hash_map<uint64_t, std::shared_ptr<backlog>>;
  queues& long_queues(size_t reactor) { return long_queues_[reactor]; }
  // Likewise, the sessions whose whole queue is long enough to interest an operator.
  struct listed_backlog {
    core::shared_text client_id;
    uint64_t bytes = 0;
  };
  using listed = absl::flat_hash_map<uint64_t, listed_backlog>;
  listed& listed_backlogs(size_t reactor) { return listed_backlogs_[reactor]; }
  // The wall clock when a message came. Only in the answer to a write().
  virtual int64_t arrival_ms(uint64_t number) const = 0;
  // Likewise: all messages that the store has got have lower numbers.
  virtual uint64_t next_number() const = 0;

 protected:
  std::atomic<uint64_t> bytes_max_{core::unlimited.bytes}, space_max_{core::unlimited.bytes};

 private:
  std::array<queues, reactors_max> long_queues_;
  std::array<listed, reactors_max> listed_backlogs_;
};

}  // namespace dunlin::store
