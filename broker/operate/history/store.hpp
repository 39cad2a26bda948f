// The events of the durable history, and the interface to where they are kept: the node's disk
// (disk_history.cpp) or PostgreSQL. Only the thread of history_recorder uses a store.
#pragma once

#include <absl/status/statusor.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/config.pb.h"

namespace dunlin::operate {

// The first half of the SHA-256 of a client ID or message ID, like the key of a session's row.
using history_key = std::array<uint8_t, 16>;
history_key history_key_of(std::string_view id);

// Each level of a client has its own range of keys, so many messages do not slow other queries.
enum class history_level : uint8_t { connection, session, message };

struct history_event {
  int64_t at_us = 0;  // since the epoch
  history_level level = history_level::message;
  std::string what = {}, reason = {}, detail = {};
  std::string client_id = {}, message_id = {}, topic = {};
  std::string node = {}, channel_id = {};
  uint64_t count = 0;                       // of messages_dropped
  std::optional<history_key> session = {};  // stands for client_id until the store has found it
};
// Cuts long texts.
std::string encode_history_event(const history_event& e);
history_event decode_history_event(std::string_view bytes);

struct history_query {
  std::string client_id = {}, message_id = {};   // one of them
  history_level level = history_level::message;  // of a client: this one and those before it
  int64_t since_us = 0, before_us = INT64_MAX;
  size_t most = 0;
};

class history_store {
 public:
  virtual ~history_store() = default;
  // Whether all nodes write to it.
  virtual bool is_shared() const { return false; }
  // Sets client_id where `session` is set and still exists.
  virtual absl::Status find_clients(std::vector<history_event>&) { return absl::OkStatus(); }
  // Appends what the database has dropped for the sessions that resume in these events.
  virtual absl::Status take_stored_drops(std::vector<history_event>&) { return absl::OkStatus(); }
  // An event replaces the one with the same client, level and time.
  virtual absl::Status write(const std::vector<history_event>& events) = 0;
  // Deletes some of the oldest events, if they are too old or too many. True: call it again.
  virtual absl::StatusOr<bool> trim(int64_t before_us, uint64_t bytes_max) = 0;
  // At least the last `most` that match, in any order.
  virtual absl::StatusOr<std::vector<history_event>> read(const history_query& q) = 0;
};

// It opens the database on first use, so a damaged history does not keep a node from starting.
std::unique_ptr<history_store> make_disk_history(std::string path, const proto::Store& settings);

}  // namespace dunlin::operate
