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

// Copying and concatenating also leave no-break spaces, zero-width spaces and byte order marks.
std::string_view unpadded(const csv_cell& cell) {
  std::string_view s = cell.text;
  for (size_t before = 0; !cell.quoted && before != s.size();) {
    before = s.size();
    for (const std::string_view space : {" ", "\t", "\u00A0", "\u200B", "\u3000", "\uFEFF"}) {
      if (s.starts_with(space)) s.remove_prefix(space.size());
      if (s.ends_with(space)) s.remove_suffix(space.size());
    }
  }
  return s;
}

bool has_cell_text(const csv_cell& cell) { return !unpadded(cell).empty(); }

bool is_comment_row(const csv_record& r) {
  return !r.cells[0].quoted && unpadded(r.cells[0]).starts_with('#');
}

bool is_id_heading(std::string_view text) {
  return std::ranges::count(id_headings, folded_heading(text)) > 0;
}

bool is_listing_header_row(const csv_record& r) {
  std::string headings;
  for (const csv_cell& cell : r.cells) headings.append(unpadded(cell)).push_back(' ');
  return is_listing_header(headings);
}

// Titles may precede a header. A row with one cell counts only if no delimiter divides it.
std::optional<id_column> find_id_column(std::string_view text, std::string_view heading,
                                        size_t rows_max) {
  for (const char delimiter : {'\t', ';', '|', ','}) {
    csv_reader reader(text, delimiter);
    for (size_t rows = 0; rows < rows_max;) {
      const auto r = reader.next();
      if (!r) break;
      const auto at = std::ranges::find_if(
          r->cells, [&](const csv_cell& c) { return folded_heading(unpadded(c)) == heading; });
      if (at != r->cells.end() && r->error.empty() && (r->cells.size() > 1 || delimiter == ','))
        return id_column{delimiter, static_cast<size_t>(at - r->cells.begin()),
                         r->line,   r->cells.size(),
                         *at,       is_listing_header_row(*r)};
      if (!is_comment_row(*r) && std::ranges::any_of(r->cells, has_cell_text)) ++rows;
    }
  }
  return {};
}

std::optional<id_column> choose_id_column(std::string_view text, const std::string& column) {
  constexpr size_t header_row_max = client_file::header_row_max;
  if (!column.empty()) return find_id_column(text, folded_heading(column), header_row_max);
  for (const std::string_view heading : id_headings)
    if (const auto found = find_id_column(text, heading, header_row_max)) return found;
  if (const auto found = find_id_column(text, "client", header_row_max); found && found->is_listing)
    return found;
  // Below the first row, these are client IDs. In a table, they may well mean something else.
  for (const char* heading : {"client", "clients", "device", "devices", "id"})
    if (const auto found = find_id_column(text, heading, 1); found && found->header_cells == 1)
      return found;
  return id_column{};
}

std::string_view id_in_row(const csv_record& r, const id_column& column) {
  return column.index < r.cells.size() ? unpadded(r.cells[column.index]) : "";
}

// Empty: the row is empty.
std::string_view first_text_in_row(const csv_record& r) {
  const auto first = std::ranges::find_if(r.cells, has_cell_text);
  return first == r.cells.end() ? "" : unpadded(*first);
}

bool exceeds_header(const csv_record& r, const id_column& column) {
  for (size_t i = column.header_cells; i < r.cells.size(); ++i)
    if (has_cell_text(r.cells[i])) return true;
  return false;
}

// What distinguishes titles and notes from the rows of a table.
enum class row_form : uint8_t { data, phrase, word, lone_cell, lone_phrase, short_row, other };

row_form form_of_row(const csv_record& r, const id_column& column) {
  const std::string_view id = id_in_row(r, column);
  if (id.empty() || id.starts_with("sep=") || is_table_border(id) || exceeds_header(r, column))
    return row_form::other;
  const bool is_phrase = id.find(' ') != id.npos || first_text_in_row(r).ends_with(':') ||
                         (r.cells[column.index].spaced && !column.heading.spaced);
  if (column.header_cells > 1 && std::ranges::count_if(r.cells, has_cell_text) == 1)
    return is_phrase ? row_form::lone_phrase : row_form::lone_cell;
  if (r.cells.size() < column.header_cells) return row_form::short_row;
  if (is_phrase) return row_form::phrase;
  const bool is_word =
      !absl::ascii_islower(id[0]) && id.find_first_of("0123456789-_@/.:") == id.npos;
  return is_word ? row_form::word : row_form::data;
}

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
  const std::string_view label = first_text_in_row(r);
  size_t number = 0;
  return absl::SimpleAtoi(std::string(id), &number) && number < r.line &&
         is_total_label(std::string(label.substr(label.rfind(' ') + 1)));
}

// "8.61234E+14". Scripts write a small e.
bool is_rounded_number(std::string_view s) {
  const bool has_exponent =
      s.find("E+") != s.npos || (s.find("e+") != s.npos && s.find('.') != s.npos);
  return has_exponent && s.find_first_not_of("0123456789.,Ee+") == s.npos;
}

bool is_formula_error(std::string_view s) {
  return s == "#N/A" || s == "#REF!" || s == "#VALUE!" || s == "#NAME?";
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

bool has_column_gap(std::string_view s) {
  return s.find("  ") != s.npos || s.find(" | ") != s.npos;
}

// Null: the row is not ambiguous. `is_aligned`: most rows have a gap, as those of a listing do.
const char* client_row_error(const csv_record& r, const id_column& column, bool is_aligned) {
  constexpr const char* ambiguous =
      "expected one client ID. Hint: give a table a header, and name its column with --column; put "
      "an ID with a comma, a semicolon or consecutive spaces in double quotes";
  if (exceeds_header(r, column)) return ambiguous;
  const std::string_view id = id_in_row(r, column);
  if (id.empty() || id.find('\0') != id.npos) return nullptr;  // client_ids::add() rejects these
  if (is_listing_header(id))
    return "each row of this listing is in one cell. Hint: use the listing as dunlin printed it";
  const auto is_heading = [](const csv_cell& c) { return is_id_heading(unpadded(c)); };
  if (column.header_cells > 1 && std::ranges::any_of(r.cells, is_heading) && !is_id_heading(id))
    return "this header has other columns than the first. Hint: put each table in its own file";
  if (!r.cells[column.index].quoted) {
    if (column.header_cells == 1 &&
        (id.find_first_of(";\t\"") != id.npos || id == "[" || (is_aligned && has_column_gap(id))))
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
    for (auto r = reader.next(); r && forms_.size() < sample_rows; r = reader.next()) {
      if (first_text_in_row(*r).empty()) {
        has_gap_ |= r->line + 1 == column_.header_line;
      } else if (!is_comment(*r) && r->line != column_.header_line) {
        const row_form form = form_of_row(*r, column_);
        if (r->line > column_.header_line) {
          forms_.push_back(form);
          if (has_column_gap(id_in_row(*r, column_))) ++aligned_rows_;
        } else if (form == row_form::data) {
          ++data_rows_above_;
        } else if (form == row_form::word) {
          ++words_above_;
        } else if (is_incomplete_row(*r)) {
          ++incomplete_rows_above_;
        }
      }
    }
  }

  // It has what looks like an ID, but lacks other cells.
  bool is_incomplete_row(const csv_record& r) const {
    const row_form form = form_of_row(r, column_);
    const std::string_view id = id_in_row(r, column_);
    return (form == row_form::lone_cell || form == row_form::short_row) &&
           id.find(' ') == id.npos && std::ranges::any_of(id, absl::ascii_isdigit);
  }

  bool is_usual(row_form form) const {
    return form != row_form::other && 2 * std::ranges::count(forms_, form) > std::ssize(forms_);
  }

  // In a table, another column's value may begin with #.
  bool is_comment(const csv_record& r) const {
    return is_comment_row(r) && (column_.index == 0 || r.cells.size() < column_.header_cells ||
                                 r.line < column_.header_line);
  }

  // Sorting leaves no empty line above the header.
  bool is_title(const csv_record& r) const {
    const row_form form = form_of_row(r, column_);
    if (has_gap_) return form != row_form::data || data_rows_above_ == 1;
    if (incomplete_rows_above_ > 1 && is_incomplete_row(r)) return false;
    const bool is_prose =
        first_text_in_row(r).ends_with(':') || std::ranges::any_of(r.cells, &csv_cell::spaced);
    const bool fills_columns =
        column_.header_cells > 1 && (form == row_form::word || form == row_form::phrase);
    if ((fills_columns && !is_prose) || (form == row_form::word && words_above_ > 1)) return false;
    return form != row_form::data && !is_usual(form);
  }

  // What an export has added to its data. Null: the row is data.
  const char* why_skipped(const csv_record& r) const {
    const std::string_view id = id_in_row(r, column_), first = first_text_in_row(r);
    const bool is_quoted = !id.empty() && r.cells[column_.index].quoted;
    const bool is_note = !is_quoted && (id.empty() || id == first);
    if (is_note && is_row_count(first)) return "a row count";
    if (is_note && is_empty_listing(first)) return "an empty listing";
    if (column_.header_line == 0 || (is_quoted && !column_.heading.quoted)) return nullptr;

    if (column_.is_listing && id.starts_with("rule ") &&
        (r.cells.size() < column_.header_cells || !has_cell_text(r.cells.back())))
      return "a row without a client";
    if (id == unpadded(column_.heading) || is_id_heading(id)) return "a repeated header";
    if (is_quoted) return nullptr;
    if (is_placeholder(std::string(id)) || is_formula_error(id)) return "a missing value";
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
    const row_form form = form_of_row(r, column_);
    return is_placeholder(id) || is_total_text(id) || resembles_heading(id) ||
           (id.find(' ') != id.npos && !is_usual(form));
  }

  absl::Status take(const csv_record& r) {
    if (r.line > column_.header_line && !r.error.empty()) return client_file_error(r.line, r.error);
    const std::string_view id = id_in_row(r, column_), first = first_text_in_row(r);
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
    if (const char* error = client_row_error(r, column_, 2 * aligned_rows_ > forms_.size()))
      return client_file_error(r.line, error);
    if (first_id_line_ == 0) first_id_line_ = r.line;
    if (column_.header_line == 0 && is_id_heading(id))
      return row_above_header(first_id_line_, r.line);
    if (is_doubtful(r)) {
      if (form_of_row(r, column_) == row_form::lone_phrase && !r.cells[column_.index].quoted)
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
  std::vector<row_form> forms_;  // of the first rows below the header
  size_t data_rows_above_ = 0, words_above_ = 0, incomplete_rows_above_ = 0;
  size_t aligned_rows_ = 0, first_id_line_ = 0;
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
  if (id.find(',') == id.npos && unpadded(row.cells[0]) == id && !is_comment_row(row) &&
      !client_row_error(row, {}, true))
    return id;
  const std::string quoted = csv_quoted(id);
  return quoted == id ? '"' + id + '"' : quoted;
}

}  // namespace dunlin::commands
