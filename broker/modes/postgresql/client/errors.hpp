// What PostgreSQL's errors mean to a caller, and what an operator can do about them.
// connection.hpp lists the status codes.
#pragma once

#include <absl/status/status.h>

#include <string>
#include <string_view>

struct pg_result;

namespace dunlin::postgresql {

absl::Status status_of(const pg_result* failed);

// Adds a hint to libpq's reason for a failed connection, which has no SQLSTATE.
absl::Status connection_error(std::string_view why);

std::string one_line(std::string_view message);

}  // namespace dunlin::postgresql
