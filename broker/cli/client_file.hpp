// The file of `dunlin commands send --clients`: a client ID on each line, a table with a header,
// or one of our listings. Pure.
//
//   read_client_file("site;Client ID\r\nOslo;lamp-1\r\n", "", report)->ids   // {"lamp-1"}
#pragma once

#include <absl/status/statusor.h>

#include <string>

#include "broker/cli/client_ids.hpp"

namespace dunlin::commands {

// `column` is the heading of the IDs; empty: a usual one, or none. An error begins with its line.
absl::StatusOr<client_file> read_client_file(std::string bytes, const std::string& column,
                                             const line_reporter& report);

// The ID as a line of a plain list, in double quotes if it needs them.
std::string client_file_line(const std::string& id);

}  // namespace dunlin::commands
