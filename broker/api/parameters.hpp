// Reads the fields of a query with their types and ranges. Pure.
//
//   parameters q(request);
//   const auto n = q.number("max", 32, 1, 1000);   // 32 when the query has no "max"
//   q.nothing_else();
//   if (q.wrong()) return done(error_response(400, *q.wrong()));
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "broker/api/http/message.hpp"

namespace dunlin::api {

class parameters {
 public:
  explicit parameters(const request& r) : query_(r.query) {}

  std::string name(const std::string& field);  // a required field
  std::string text(const std::string& field);  // any; empty when the query has no such field
  std::optional<bool> truth(const std::string& field);  // "true" or "false"
  uint64_t number(const std::string& field, uint64_t otherwise, uint64_t least, uint64_t most);
  // "1500", "1500ms", "10s", "5m", "1h30m"
  uint64_t duration_ms(const std::string& field, uint64_t otherwise, uint64_t least, uint64_t most);
  // The field "wait", in which a bare number up to 60 means seconds.
  uint64_t wait_ms(uint64_t most);
  // Call it last: it reports a field that nobody has read.
  void nothing_else();

  // Says that a field is wrong. The first fault stays.
  void fault(std::string what);
  const std::optional<std::string>& wrong() const { return wrong_; }

 private:
  const std::string* find(const std::string& field);

  const std::map<std::string, std::string>& query_;
  std::set<std::string> asked_;
  std::optional<std::string> wrong_;
};

// What topics and groups of queues may be called: up to 127 of A-Z a-z 0-9 _ - %.
bool good_name(std::string_view s);

}  // namespace dunlin::api
