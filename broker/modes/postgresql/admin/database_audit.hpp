// Copies the node's audit log to PostgreSQL (sql/functions/audit.sql), and reads that of all nodes.
// No request waits for the copy: operators must be able to act during an outage. Thread-safe.
#pragma once

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <string>

#include "broker/api/audit_log.hpp"
#include "broker/modes/postgresql/admin/queries.hpp"

namespace dunlin {

class database_audit {
 public:
  // Both count entries of each kind.
  static constexpr size_t waiting_max = 10'000;  // over: a new entry is only in the node's file
  static constexpr int32_t kept_max = 100'000;   // over: the oldest are deleted

  explicit database_audit(database_queries& queries) : queries_(queries) {}

  void add(const api::AuditEntry& e);
  // Writes what is waiting. Call it periodically, to retry after a failure.
  void write();
  // Returns when nothing is waiting, a write has failed, or after two seconds.
  void await_written();
  api::task<api::Audit> read(api::audit_query what);  // as database_provider::audit()

 private:
  void written(size_t count, bool has_trimmed, bool ok);

  static constexpr size_t batch_max = 1'000, trim_every = 1'000;

  database_queries& queries_;
  std::mutex mutex_;
  std::condition_variable idle_;
  std::deque<api::AuditEntry> waiting_;
  std::map<std::string, size_t> waiting_by_kind_;
  size_t since_trim_ = trim_every;
  bool is_writing_ = false, has_failed_ = false;
};

}  // namespace dunlin
