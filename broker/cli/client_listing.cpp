#include "broker/cli/client_listing.hpp"

#include <algorithm>

#include "broker/api/http/proto_json.hpp"
#include "broker/cli/csv.hpp"
#include "proto/api.pb.h"
#include "proto/catalog.pb.h"

namespace dunlin::commands {
namespace {

std::string_view without_trailing_blanks(std::string_view s) {
  return s.substr(0, s.find_last_not_of(" \t") + 1);
}

// Visits the lines that are not empty.
struct listing_lines {
  bool next() {
    for (text = {}; text.empty() && !rest.empty(); ++number) {
      const size_t end = std::min(rest.find_first_of("\r\n"), rest.size());
      text = without_trailing_blanks(rest.substr(0, end));
      if (text.starts_with("\uFEFF")) text.remove_prefix(3);  // of an appended file
      rest.remove_prefix(end);
      rest.remove_prefix(rest.starts_with("\r\n") ? 2 : std::min<size_t>(rest.size(), 1));
    }
    return !text.empty();
  }

  std::string_view rest, text = {};
  size_t number = 0;
};

// table() aligns by characters, and not by bytes.
bool begins_character(char c) { return (c & 0xC0) != 0x80; }

size_t offset_of_character(std::string_view s, size_t n) {
  for (size_t i = 0; i < s.size(); ++i)
    if (begins_character(s[i]) && n-- == 0) return i;
  return s.npos;
}

// Positions decide, because a client ID can contain any number of spaces.
struct aligned_column {
  // Nothing: the line is not aligned with the header.
  std::optional<std::string_view> cell_of(std::string_view line) const {
    const auto follows_gap = [line](size_t at) {
      return at != line.npos && line.substr(0, at).ends_with("  ");
    };
    const size_t from = offset_of_character(line, starts[index]);
    if (from == line.npos || (index > 0 && !follows_gap(from))) return {};
    if (index + 1 == starts.size()) return line.substr(from);
    const size_t to = offset_of_character(line, starts[index + 1]);
    if (!follows_gap(to) || line[to] == ' ') return {};
    return without_trailing_blanks(line.substr(from, to - from));
  }
  bool ends_early(std::string_view line) const {
    return offset_of_character(line, starts.back()) == line.npos;
  }

  std::vector<size_t> starts = {};  // of all columns
  size_t index = 0;
};

std::optional<aligned_column> parse_aligned_header(std::string_view line,
                                                   const std::string& column) {
  constexpr size_t header_bytes_max = 1 << 20;
  if (line.size() > header_bytes_max || line.starts_with('#') ||
      line.find_first_of(",;|\t\"") != line.npos)
    return {};
  aligned_column found;
  std::vector<std::string> headings;
  for (size_t at = 0, characters = 0;;) {
    const size_t from = line.find_first_not_of(' ', at);
    if (from == line.npos) break;
    const std::string_view heading = line.substr(from, line.find("  ", from) - from);
    found.starts.push_back(characters + from - at);
    headings.push_back(folded_heading(heading));
    characters =
        found.starts.back() + static_cast<size_t>(std::ranges::count_if(heading, begins_character));
    at = from + heading.size();
  }
  const auto has = [&](std::string_view heading) {
    found.index = static_cast<size_t>(std::ranges::find(headings, heading) - headings.begin());
    return headings.size() > 1 && found.index < headings.size();
  };
  // With two columns, "client" begins the output of `dunlin clients show`.
  const bool is_header = column.empty() ? std::ranges::any_of(id_headings, has) ||
                                              (headings.size() > 2 && has("client"))
                                        : has(folded_heading(column));
  if (!is_header) return {};
  return found;
}

// In `dunlin slow`, a group has "-" for its address, which follows its name.
bool is_group_row(std::string_view line, std::string_view id, aligned_column where) {
  ++where.index;
  return id.starts_with("$share/") && where.index < where.starts.size() &&
         where.cell_of(line) == "-";
}

absl::Status read_aligned_rows(std::string_view text, const listing_lines& header,
                               aligned_column where, const std::string& column, client_ids& to) {
  to.file.header_line = header.number;
  const std::string headings = folded_heading(header.text);
  // Another kind of listing may be appended. The row of a client called "client" has a number.
  const auto is_header = [&](std::string_view s) {
    return folded_heading(s) == headings ||
           (s.find_first_of("0123456789") == s.npos && parse_aligned_header(s, column));
  };
  for (listing_lines line{text}; line.next();) {
    if (line.number == header.number) continue;
    const auto id = where.cell_of(line.text);
    if (!id && line.text.starts_with('#')) {
      to.skip_comment(line.number, line.text);
    } else if (is_table_border(line.text)) {
      to.skip(line.number, "a border", line.text);
    } else if (!id && is_empty_listing(line.text)) {
      to.skip(line.number, "an empty listing", line.text);
    } else if (line.number < header.number) {
      if (id) return row_above_header(line.number, header.number);
      to.skip(line.number, "a title", line.text);
    } else if (is_header(line.text)) {
      where = parse_aligned_header(line.text, column).value_or(where);
      to.skip(line.number, "a repeated header", line.text);
    } else if (!id) {
      return client_file_error(line.number,
                               "this row is not aligned with its header. Hint: save the listing "
                               "again, or delete the row");
    } else if ((where.index > 0 && *id == "-") || is_group_row(line.text, *id, where) ||
               (id->starts_with("rule ") && where.ends_early(line.text))) {
      to.skip(line.number, "a row without a client", line.text);
    } else if (auto added = to.add(line.number, *id); !added.ok()) {
      return added;
    }
  }
  return absl::OkStatus();
}

// `dunlin devices list` prints "ID  key KEY", without a header.
std::optional<absl::Status> read_device_lines(std::string_view text, client_ids& to) {
  constexpr std::string_view label = "  key ";
  for (listing_lines line{text}; line.next();)
    if (line.text.find(label) == text.npos || line.text.ends_with('"')) return {};
  for (listing_lines line{text}; line.next();)
    if (auto added = to.add(line.number, line.text.substr(0, line.text.rfind(label))); !added.ok())
      return added;
  return absl::OkStatus();
}

absl::Status read_json_listing(const std::string& text, client_ids& to) {
  const auto add_all = [&to](const auto& entries, bool is_complete) {
    if (!is_complete)
      to.report(1,
                "warning: this listing may be incomplete. Hint: list again, with a higher --max");
    for (const auto& entry : entries)
      if (auto added = to.add(1, entry.client_id()); !added.ok()) return added;
    return absl::OkStatus();
  };
  if (api::CommandList all; !api::from_answer(text, all) && !all.commands().empty())
    return add_all(all.commands(), all.next().empty());
  if (api::Clients all; !api::from_answer(text, all) && !all.clients().empty())
    return add_all(all.clients(), all.next().empty() && all.not_heard().empty());
  if (api::SlowSubscribers all; !api::from_answer(text, all) && !all.subscribers().empty()) {
    std::vector<api::SlowSubscriber> clients(all.subscribers().begin(), all.subscribers().end());
    std::erase_if(clients, [](const api::SlowSubscriber& s) { return s.is_group(); });
    return add_all(clients, all.not_heard().empty());
  }
  if (catalog::Devices all; !api::from_answer(text, all) && !all.devices().empty())
    return add_all(all.devices(), all.next().empty());
  return client_file_error(1,
                           "found no client IDs in this JSON. Hint: use the whole output of one "
                           "listing, such as dunlin clients list --json");
}

// A client ID can be a GUID in braces.
bool begins_as_json(std::string_view text) {
  const size_t first = text.find_first_not_of(" \t\r\n"),
               name = text.find_first_not_of("{[ \t\r\n");
  return name != text.npos && first < name && text[name] == '"';
}

}  // namespace

bool is_empty_listing(std::string_view line) {
  return line == "there are no commands" || line.starts_with("no client has a session") ||
         line == "no client or rule receives messages on this topic" ||
         line == "no subscriber is behind";
}

bool is_listing_header(std::string_view headings) {
  if (!headings.starts_with("client ")) return false;
  const std::string s = folded_heading(headings);
  return s.starts_with("clientnodeconnected") || s.starts_with("clientcommandstate") ||
         s.starts_with("clientfilterqos") || s.starts_with("clientaddressunsent");
}

std::optional<absl::Status> read_client_listing(const std::string& text, const std::string& column,
                                                client_ids& to) {
  if (begins_as_json(text))
    return column.empty() ? read_json_listing(text, to)
                          : client_file_error(1, "JSON has no columns. Hint: omit --column");
  listing_lines line{text};
  for (size_t rows = 0; rows < csv_header::row_max && line.next(); ++rows)
    if (const auto where = parse_aligned_header(line.text, column))
      return read_aligned_rows(text, line, *where, column, to);
  return column.empty() ? read_device_lines(text, to) : std::nullopt;
}

}  // namespace dunlin::commands
