#include "broker/cli/client_file.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>

#include "base/control_characters.hpp"
#include "broker/cli/client_listing.hpp"
#include "broker/cli/csv.hpp"

namespace dunlin::commands {
namespace {

// Where the client IDs are.
struct id_column {
  char delimiter = ',';
  size_t index = 0, header_line = 0, header_cells = 1;
  csv_cell heading = {};
  bool is_listing = false;  // that a spreadsheet has divided into columns
};

bool is_id_heading(std::string_view text) {
  return std::ranges::count(id_headings, folded_heading(text)) > 0;
}

std::optional<id_column> find_id_column(std::string_view text, std::string_view heading,
                                        size_t row_max = csv_header::row_max) {
  const auto h = find_csv_header(
      text, [heading](const std::string& s) { return s == heading; }, row_max);
  if (!h) return {};
  const std::vector<csv_cell>& cells = h->record.cells;
  std::string headings;
  for (const csv_cell& cell : cells) headings.append(cell.value()).push_back(' ');
  return id_column{h->delimiter, h->key,        h->record.line,
                   cells.size(), cells[h->key], is_listing_header(headings)};
}

std::optional<id_column> choose_id_column(std::string_view text, const std::string& column) {
  if (!column.empty()) return find_id_column(text, folded_heading(column));
  for (const std::string_view heading : id_headings)
    if (const auto found = find_id_column(text, heading)) return found;
  if (const auto found = find_id_column(text, "client"); found && found->is_listing) return found;
  // Below the first row, these are client IDs. In a table, they may well mean something else.
  for (const char* heading : {"client", "clients", "device", "devices", "id"})
    if (const auto found = find_id_column(text, heading, 1); found && found->header_cells == 1)
      return found;
  return id_column{};
}

std::string_view id_in_row(const csv_record& r, const id_column& column) {
  return column.index < r.cells.size() ? r.cells[column.index].value() : "";
}

bool has_one_value(const csv_record& r) {
  return std::ranges::count_if(r.cells, [](const csv_cell& c) { return !c.value().empty(); }) == 1;
}

bool id_has_space(std::string_view id) { return id.find(' ') != id.npos; }
bool id_has_digit(std::string_view id) { return std::ranges::any_of(id, absl::ascii_isdigit); }

// "(2 rows)" of psql and sqlcmd, or "2 rows in set" of mysql.
bool is_row_count(std::string_view s) {
  if (s.starts_with('(')) s.remove_prefix(1);
  const size_t digits = s.find_first_not_of("0123456789");
  if (digits == 0 || digits == s.npos || !s.substr(digits).starts_with(" row")) return false;
  return s.ends_with(')') || s.ends_with(" selected.");
}

// "Total", or "Total: 12".
bool is_total_text(std::string_view s) {
  const std::string_view label = s.substr(0, s.find_last_not_of("0123456789") + 1);
  return is_total_label(std::string(label.ends_with(' ') ? label.substr(0, label.size() - 1) : s));
}

// "Subtotal,2" or "Oslo Count,2". The number cannot exceed the lines above it.
bool may_be_subtotal(const csv_record& r, std::string_view id) {
  const std::string_view label = r.first_text();
  size_t number = 0;
  return absl::SimpleAtoi(std::string(id), &number) && number < r.line &&
         is_total_label(std::string(label.substr(label.rfind(' ') + 1)));
}

// As after a stray quotation mark.
bool may_hide_rows(const csv_record& r, const id_column& column) {
  return std::ranges::any_of(r.cells, [&](const csv_cell& c) {
    return c.text.find(column.delimiter, c.text.find_first_of("\r\n")) != c.text.npos;
  });
}

bool resembles_heading(std::string_view text) {
  static constexpr std::string_view usual[] = {
      "client", "clients", "device",   "devices",      "deviceids", "devicename", "id",  "ids",
      "name",   "serial",  "serialno", "serialnumber", "sn",        "imei",       "mac", "uuid"};
  return is_id_heading(text) || std::ranges::count(usual, folded_heading(text)) > 0;
}

// Null: the row is not ambiguous.
const char* client_row_error(const csv_record& r, const id_column& column) {
  constexpr const char* ambiguous =
      "expected one client ID. Hint: give a table a header, and name its column with --column; put "
      "an ID with a comma, a semicolon or consecutive spaces in double quotes";
  if (r.has_text_from(column.header_cells)) return ambiguous;
  const std::string_view id = id_in_row(r, column);
  if (id.empty() || id.find('\0') != id.npos) return nullptr;  // client_ids::add() rejects these
  if (is_listing_header(id))
    return "each row of this listing is in one cell. Hint: use the listing as dunlin printed it";
  const auto is_heading = [](const csv_cell& c) { return is_id_heading(c.value()); };
  if (column.header_cells > 1 && std::ranges::any_of(r.cells, is_heading) && !is_id_heading(id))
    return "this header has other columns than the first. Hint: put each table in its own file";
  if (!r.cells[column.index].quoted) {
    if (column.header_cells == 1 && (id.find_first_of(";\t\"") != id.npos || id == "[" ||
                                     id.find("  ") != id.npos || id.find(" | ") != id.npos))
      return ambiguous;
    if (is_table_border(id))
      return "this is the border of a table with an unknown header. Hint: name the column with "
             "--column";
    if (is_rounded_number(id))
      return "a spreadsheet has rounded this client ID. Hint: format the column as text";
    if (may_be_subtotal(r, id))
      return "this may be a total or a client ID. Hint: delete a total, or put an ID in double "
             "quotes";
  }
  return has_control_character(id) ? "the client ID has a control character. Hint: remove it"
                                   : nullptr;
}

// Reads a plain list or a CSV table.
class client_rows {
 public:
  client_rows(std::string_view text, id_column column, client_ids& to)
      : text_(text), column_(std::move(column)), to_(to) {}

  absl::Status read() {
    to_.file.header_line = column_.header_line;
    sample();
    csv_reader reader(text_, column_.delimiter);
    while (const auto r = reader.next())
      if (auto taken = take(*r); !taken.ok()) return taken;
    return absl::OkStatus();
  }

 private:
  void sample() {
    constexpr size_t sample_rows = 100;
    csv_reader reader(text_, column_.delimiter);
    for (auto r = reader.next(); r && sampled_ < sample_rows; r = reader.next()) {
      if (r->first_text().empty()) {
        has_gap_ |= r->line + 1 == column_.header_line;
      } else if (!is_comment(*r) && r->line > column_.header_line) {
        ++sampled_;
        with_space_ += id_has_space(id_in_row(*r, column_));
        with_digit_ += id_has_digit(id_in_row(*r, column_));
      }
    }
  }

  bool is_usual(size_t rows) const { return 2 * rows > sampled_; }

  // In a table, another column's value may begin with #.
  bool is_comment(const csv_record& r) const {
    return r.is_comment() && (column_.index == 0 || r.cells.size() < column_.header_cells ||
                              r.line < column_.header_line);
  }

  // For a row above the header. False: it may be a client that sorting has put there.
  bool is_title(const csv_record& r) const {
    const std::string_view id = id_in_row(r, column_);
    if (id.empty() || id.starts_with("sep=") || is_table_border(id) ||
        r.has_text_from(column_.header_cells) || r.first_text().ends_with(':') ||
        (r.cells[column_.index].spaced && !column_.heading.spaced))
      return true;

    const bool is_first = to_.file.other_skipped == 0;
    const bool resembles_id = id_has_digit(id) && !id_has_space(id);
    if (has_gap_) return is_first || !resembles_id;  // sorting leaves no empty line
    if (resembles_id) return false;
    if (column_.header_cells > 1) return has_one_value(r) || r.cells.size() < column_.header_cells;
    return id_has_space(id) ? !is_usual(with_space_) : is_first && is_usual(with_digit_);
  }

  // What an export has added to its data. Null: the row is data.
  const char* why_skipped(const csv_record& r) const {
    const std::string_view id = id_in_row(r, column_), first = r.first_text();
    const bool is_quoted = !id.empty() && r.cells[column_.index].quoted;
    const bool is_note = !is_quoted && (id.empty() || id == first);
    if (is_note && is_row_count(first)) return "a row count";
    if (is_note && is_empty_listing(first)) return "an empty listing";
    if (column_.header_line == 0 || (is_quoted && !column_.heading.quoted)) return nullptr;

    if (column_.is_listing && id.starts_with("rule ") &&
        (r.cells.size() < column_.header_cells || r.cells.back().value().empty()))
      return "a row without a client";
    if (id == column_.heading.value() || is_id_heading(id)) return "a repeated header";
    if (is_quoted) return nullptr;
    if (is_placeholder(std::string(id)) || is_spreadsheet_error(id)) return "a missing value";
    if (is_table_border(id.empty() ? first : id)) return "a border";
    const size_t rows = to_.file.ids.size() + to_.file.duplicates;
    if (is_total_text(first) && (id.empty() || id == first || id == std::to_string(rows)))
      return "a total";
    return nullptr;
  }

  // A plain list has no rows to skip: devices do call themselves "null".
  bool is_doubtful(const csv_record& r) const {
    const std::string id(id_in_row(r, column_));
    if (id.empty() || (r.cells[column_.index].quoted && !column_.heading.quoted)) return false;
    return is_placeholder(id) || is_total_text(id) || resembles_heading(id) ||
           (id_has_space(id) && !is_usual(with_space_));
  }

  absl::Status take(const csv_record& r) {
    if (r.line > column_.header_line && !r.error.empty()) return client_file_error(r.line, r.error);
    const std::string_view id = id_in_row(r, column_), first = r.first_text();
    if (first.empty() || r.line == column_.header_line) return absl::OkStatus();
    if (is_comment(r)) {
      to_.skip_comment(r.line, first);
    } else if (r.line < column_.header_line) {
      if (!is_title(r)) return row_above_header(r.line, column_.header_line);
      to_.skip(r.line, is_table_border(first) ? "a border" : "a title", first);
    } else if (const char* what = why_skipped(r)) {
      to_.skip(r.line, what, id.empty() ? first : id);
    } else {
      return add(r);
    }
    return absl::OkStatus();
  }

  absl::Status add(const csv_record& r) {
    const std::string id(id_in_row(r, column_));
    if (const char* error = client_row_error(r, column_)) return client_file_error(r.line, error);
    if (first_id_line_ == 0) first_id_line_ = r.line;
    if (column_.header_line == 0 && is_id_heading(id))
      return row_above_header(first_id_line_, r.line);
    if (is_doubtful(r)) {
      if (column_.header_cells > 1 && has_one_value(r) && id_has_space(id) &&
          !r.cells[column_.index].quoted)
        return client_file_error(r.line,
                                 "this may be a note or a client ID. Hint: delete a note, or put "
                                 "an ID in double quotes");
      to_.report(r.line, "warning: \"" + id +
                             "\" is taken as a client ID. Hint: if it is not one, delete the line");
    }
    if (may_hide_rows(r, column_))
      to_.report(r.line,
                 "warning: a quoted cell continues on the next lines, so they are not read as "
                 "rows. Hint: if they are rows, remove the quotation marks");
    return to_.add(r.line, id);
  }

  const std::string_view text_;
  const id_column column_;
  client_ids& to_;
  size_t sampled_ = 0, with_space_ = 0, with_digit_ = 0;  // of the first IDs below the header
  size_t first_id_line_ = 0;
  bool has_gap_ = false;  // the line above the header is empty
};

}  // namespace

absl::StatusOr<client_file> read_client_file(std::string bytes, const std::string& column,
                                             const line_reporter& report) {
  if (bytes.starts_with("PK\3\4"))
    return client_file_error(1, "this is a workbook or an archive. Hint: save it as CSV in UTF-8");
  const std::string text = to_utf8(std::move(bytes));
  client_ids found{report};
  auto status = read_client_listing(text, column, found);
  if (!status) {
    const auto where = choose_id_column(text, column);
    if (!where) return client_file_error(1, "no header has the column \"" + column + '"');
    status = client_rows(text, *where, found).read();
  }
  if (!status->ok()) return *status;
  if (found.file.ids.empty()) return client_file_error(1, "the file has no client IDs");
  return std::move(found.file);
}

std::string client_file_line(const std::string& id) {
  const csv_record row{.cells = {csv_cell{id}}};
  if (id.find(',') == id.npos && row.cells[0].value() == id && !row.is_comment() &&
      !client_row_error(row, {}))
    return id;
  const std::string quoted = csv_quoted(id);
  return quoted == id ? '"' + id + '"' : quoted;
}

}  // namespace dunlin::commands
