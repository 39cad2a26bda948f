// The requests at this node that changed something, read a secret or made a token: who, from where,
// and what became of it. Each of these kinds has its own files and limits, so that the tokens that
// backends request all the time do not displace changes.
//
// The router tells it each such request (router::on_change), GET /api/v1/audit shows it, and the
// log has a line for each. It has no queries, and of a body only the name, since tokens and secrets
// stand there.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>

#include "broker/api/http/message.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

class audit_log {
 public:
  static constexpr size_t entries_max = 1'000;  // of each kind, that show() returns
  // Of a file. Over: it replaces the former one, KIND.jsonl.1.
  static constexpr uint64_t file_bytes_max = 32 << 20;

  // Reads what the directory has, and from now on appends to its files.
  void open(const std::string& directory);

  void add(const request& r, int status, int64_t now_ms);
  // For a successful import of users, whose subject only its handler knows.
  void add(const request& r, int status, int64_t now_ms, const std::string& about);
  Audit show() const;

 private:
  void append(const std::string& kind, const AuditEntry& e) const;

  mutable std::mutex mutex_;
  std::string directory_;                          // empty: in memory only
  std::array<std::deque<AuditEntry>, 3> entries_;  // by kind, the newest first
};

}  // namespace dunlin::api
