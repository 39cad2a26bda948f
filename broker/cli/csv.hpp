// CSV as spreadsheets write it (RFC 4180, with any delimiter and any line ending). The one reader
// of tables, for users, client lists and the credentials of dunlin-load. Pure.
//
//   const auto header = find_csv_header(text, [](const std::string& h) { return h == "name"; });
//   csv_reader r(text, header->delimiter);
//   while (const auto row = r.next()) if (row->line > header->record.line) use(row->cells);
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::commands {

struct csv_cell {
  std::string text = {};
  bool quoted = false;
  bool spaced = false;  // a space follows the delimiter before it; in `text` unless quoted

  std::string_view value() const;  // without padding, unless it is quoted
};
struct csv_record {
  static constexpr size_t cells_max = 16'384;  // as in spreadsheets; over: an error
  size_t line = 0;                             // on which it begins
  std::vector<csv_cell> cells = {};
  std::string error = {};

  std::string_view first_text() const;  // empty: the row is empty
  bool is_comment() const;
  bool has_text_from(size_t cell) const;
  // "name, password, role": a space follows each delimiter, except before an empty cell.
  bool has_spaced_delimiters() const;
};

class csv_reader {
 public:
  csv_reader(std::string_view text, char delimiter) : rest_(text), delimiter_(delimiter) {}
  std::optional<csv_record> next();

 private:
  void read_quoted(csv_cell& cell, csv_record& record);

  std::string_view rest_;
  char delimiter_;
  size_t line_ = 1;
};

struct csv_header {
  static constexpr size_t row_max = 20;  // without empty rows and comments
  char delimiter = ',';
  csv_record record = {};
  size_t key = 0;  // the cell by which it was found
};
// The first row with a cell whose folded heading `is_key` accepts. It also decides the delimiter.
std::optional<csv_header> find_csv_header(std::string_view text,
                                          const std::function<bool(const std::string&)>& is_key,
                                          size_t row_max = csv_header::row_max);
// "Client ID" and "client_id" become "clientid".
std::string folded_heading(std::string_view text);
// Copying and concatenating also leave no-break spaces, zero-width spaces and byte order marks.
std::string_view unpadded(std::string_view text);

// Without a byte order mark, and converted from UTF-16 if the mark says so.
std::string to_utf8(std::string bytes);

// What databases and scripts write for a missing value.
bool is_placeholder(const std::string& text);
// "1.23E+11": a spreadsheet has taken the text for a number, and its digits are lost.
bool is_rounded_number(std::string_view text);
bool is_spreadsheet_error(std::string_view text);  // "#N/A"
// The label of a spreadsheet's row of sums.
bool is_total_label(const std::string& text);

std::string csv_quoted(std::string_view text);
// Puts an apostrophe before whatever a spreadsheet could take for a formula, also if it splits the
// line at another delimiter. unescape_formulas() is its exact inverse.
std::string escape_formulas(std::string_view text);
std::string unescape_formulas(std::string_view text);

}  // namespace dunlin::commands
