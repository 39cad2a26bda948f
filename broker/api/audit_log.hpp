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
#include <functional>
#include <mutex>
#include <string>

#include "broker/api/http/message.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

struct audit_query {
  std::string kind = {}, contains = {};  // empty: any
  std::string before = {};               // an entry's ID; empty: from the newest
  size_t most = 100;
  bool ignores_case = false;  // of `contains`

  bool matches(const AuditEntry& e) const;
};
// What audit_query::contains searches.
std::string searched_text(const AuditEntry& e);
// Version 0.4 recorded neither the node nor an ID. `all` is the whole log of that node.
void identify_entries(const std::string& node, Audit& all);

class audit_log {
 public:
  static constexpr size_t entries_max = 1'000;  // of each kind, that show() returns
  // Of a file. Over: it replaces the former one, KIND.jsonl.1.
  static constexpr uint64_t file_bytes_max = 32 << 20;

  // Reads what the directory has, and from now on appends to its files.
  void open(const std::string& directory, const std::string& node);
  // `f` gets the entries in memory, and then each new one. Call it before the first request.
  void copy_to(std::function<void(const AuditEntry&)> f);

  void add(const request& r, int status, int64_t now_ms);
  // For a successful import of users, whose subject only its handler knows.
  void add(const request& r, int status, int64_t now_ms, const std::string& about);
  Audit show() const;

 private:
  void append(const std::string& kind, const AuditEntry& e) const;

  mutable std::mutex mutex_;
  std::string node_;
  int64_t last_serial_ = 0;  // in the last ID
  std::function<void(const AuditEntry&)> copy_;
  std::string directory_;                          // empty: in memory only
  std::array<std::deque<AuditEntry>, 3> entries_;  // by kind, the newest first
};

}  // namespace dunlin::api
