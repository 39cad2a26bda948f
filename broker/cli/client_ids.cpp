#include "broker/cli/client_ids.hpp"

#include "base/utf8.hpp"

namespace dunlin::commands {
namespace {

std::string skipped_text(const char* what, std::string_view text) {
  constexpr size_t shown_max = 80;
  return std::string("skipped ") + what + ": " + std::string(text.substr(0, shown_max)) +
         (text.size() > shown_max ? "..." : "");
}

}  // namespace

absl::Status client_ids::add(size_t line, std::string_view id) {
  if (id.empty())
    return client_file_error(line, "the client ID is missing. Hint: add it, or delete the row");
  if (!utf8_valid(id) || id.find('\0') != id.npos)
    return client_file_error(line,
                             "this is not UTF-8 text. Hint: save the file as text or CSV in UTF-8");
  if (id.size() > UINT16_MAX)
    return client_file_error(line, "the client ID is longer than 65,535 bytes");

  if (seen.emplace(id).second) {
    file.ids.emplace_back(id);
  } else {
    ++file.duplicates;
    report(line, skipped_text("a duplicate", id));
  }
  return absl::OkStatus();
}

void client_ids::skip(size_t line, const char* what, std::string_view text) {
  ++file.other_skipped;
  report(line, skipped_text(what, text));
}

void client_ids::skip_comment(size_t line, std::string_view text) {
  ++file.comments;
  report(line, skipped_text("a comment", text));
}

absl::Status client_file_error(size_t line, const std::string& what) {
  return absl::InvalidArgumentError(std::to_string(line) + ": " + what);
}

absl::Status row_above_header(size_t line, size_t header_line) {
  return client_file_error(
      line, "this may be a client, but it is above the header in line " +
                std::to_string(header_line) +
                ", as in a sorted file. Hint: move the header to the top, or begin a title with #");
}

bool is_table_border(std::string_view text) {
  if (text.starts_with("```")) return true;
  return text.find_first_not_of("-=+|: ") == text.npos &&
         (text.find("---") != text.npos || text.find("===") != text.npos);
}

}  // namespace dunlin::commands
