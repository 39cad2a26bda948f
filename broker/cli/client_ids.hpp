// Collects the client IDs of a file, for client_file.hpp and client_listing.hpp. Pure.
#pragma once

#include <absl/status/status.h>

#include <functional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace dunlin::commands {

struct client_file {
  static constexpr size_t bytes_max = 256 << 20;

  std::vector<std::string> ids = {};  // each once, in the order of the file
  size_t header_line = 0;             // 0: there is no header
  size_t duplicates = 0, comments = 0, other_skipped = 0;
};

// Gets each skipped line that is not empty, and each warning.
using line_reporter = std::function<void(size_t line, const std::string& what)>;

struct client_ids {
  absl::Status add(size_t line, std::string_view id);
  void skip(size_t line, const char* what, std::string_view text);
  void skip_comment(size_t line, std::string_view text);

  line_reporter report;
  client_file file = {};
  std::unordered_set<std::string> seen = {};
};

absl::Status client_file_error(size_t line, const std::string& what);
absl::Status row_above_header(size_t line, size_t header_line);

// The folded headings that can only mean client IDs, the preferred one first.
inline constexpr std::string_view id_headings[] = {"clientid", "clientids", "deviceid"};

// A line such as "----+----", or a code fence of Markdown.
bool is_table_border(std::string_view text);

}  // namespace dunlin::commands
