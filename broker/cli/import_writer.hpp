// Writes what a disk-mode node has stored into PostgreSQL
// (broker/modes/postgresql/sql/functions/import.sql), in transactions that each hold whole
// sessions. After an error it writes nothing more.
//
//   import_writer w(config);
//   w.begin();  w.add_store(*inspection);  if (!w.status().ok()) ...
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/status/status.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "broker/core/route_table.hpp"
#include "broker/modes/disk/store/inspection.hpp"
#include "broker/modes/postgresql/admin/shared_items.hpp"
#include "broker/modes/postgresql/client/connection.hpp"
#include "broker/modes/postgresql/commands/database_store.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"
#include "proto/config.pb.h"

namespace dunlin::commands {

struct import_counts {
  uint64_t sessions = 0, subscriptions = 0, messages = 0, wills = 0, retained = 0, delayed = 0;
  uint64_t bans = 0, catalog_items = 0, commands = 0;
  uint64_t sessions_known = 0;  // the database has, or has had, the same or a newer one
  uint64_t expired = 0;         // sessions and messages
  uint64_t unreadable = 0;      // messages
};

class import_writer {
 public:
  explicit import_writer(const proto::Config& c);

  // Creates the schema. Fails if the database is another cluster's, or if a node is using it.
  void begin();
  void add_store(store::inspection& from);
  void add_items(shared_items::family f, const std::vector<shared_items::item>& all);
  void add_commands(const std::vector<command::entry>& all);

  // Of all messages in the database, as store.postgresql.bytes_max counts them.
  void flush();  // makes all commits so far durable, whatever synchronous_commit says
  uint64_t queued_bytes();

  const absl::Status& status() const { return status_; }
  import_counts take_counts() { return std::exchange(counts_, {}); }

 private:
  using subscription_batch = std::vector<inbox::subscription_change>;
  struct chunk_batch;
  // A message of the present store: by its address if it is in memory, else by its number.
  struct shared_message {
    size_t sessions = 0;
    int64_t body = 0;  // 0: not stored yet
    size_t body_size = 0;
  };
  // Null unless the message is worth storing once for all its sessions.
  const shared_message* share(const mqtt::message& m);
  postgresql::rows execute(const std::string& sql, const postgresql::parameters& p = {});
  postgresql::rows call(const char* function, const postgresql::parameters& p);
  void refuse_running_nodes();
  void add_sessions(store::inspection& from, std::span<const store::stored_session* const> all);
  void add_subscriptions(const store::stored_session& s, int64_t queue, subscription_batch& to);
  void add_queue(store::inspection& from, const store::stored_session& s, int64_t queue,
                 chunk_batch& to);
  void add_to_group(store::inspection& from, const store::stored_session& s,
                    const std::string& text);
  void write(chunk_batch& b);
  void add_wills(const store::kept_messages& kept);
  struct kept_row;
  void add_kept(const store::kept_messages& kept);
  void write(std::vector<kept_row>& all);

  const proto::Config& config_;
  const std::string schema_ = postgresql::function_schema();
  postgresql::connection connection_;
  const int64_t now_ms_;
  core::route_table routes_;
  absl::flat_hash_map<uint64_t, shared_message> shared_;  // by their numbers in the store
  import_counts counts_;
  absl::Status status_;
};

}  // namespace dunlin::commands
