// Reads the client IDs in the output of `dunlin clients list`, `commands list`, `devices list`,
// `subscribers` and `slow`, as text or JSON. For client_file.hpp. Pure.
#pragma once

#include <optional>

#include "broker/cli/client_ids.hpp"

namespace dunlin::commands {

// Whether a listing prints this line in place of an empty table.
bool is_empty_listing(std::string_view line);

// Whether these are the headings of a listing, separated by spaces.
bool is_listing_header(std::string_view headings);

// Nothing: the text is not a listing, and `to` is unchanged.
std::optional<absl::Status> read_client_listing(const std::string& text, const std::string& column,
                                                client_ids& to);

}  // namespace dunlin::commands
