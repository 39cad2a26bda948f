// The last requests that changed something at this node: who, from where, and what became of it.
//
// The router tells it each such request (router::on_change), GET /api/v1/audit shows it, and the
// log has a line for each. It has no queries, and of a body only the name, since tokens and secrets
// stand there.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>

#include "broker/api/http.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

class audit_log {
 public:
  static constexpr size_t entries_max = 1'000;

  void add(const request& r, int status, int64_t now_ms);
  Audit show() const;

 private:
  mutable std::mutex mutex_;
  std::deque<AuditEntry> entries_;  // the newest first
};

}  // namespace dunlin::api
