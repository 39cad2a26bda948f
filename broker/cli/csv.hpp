// CSV as spreadsheets write it (RFC 4180, with any delimiter and any line ending). Pure.
//
//   csv_reader r("name;role\r\nann;reader\r\n", ';');
//   while (const auto record = r.next()) use(record->cells);
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::commands {

struct csv_cell {
  std::string text = {};
  bool quoted = false;
  bool spaced = false;  // a space follows the delimiter before it; in `text` unless quoted
};
struct csv_record {
  static constexpr size_t cells_max = 16'384;  // as in spreadsheets; over: an error
  size_t line = 0;                             // on which it begins
  std::vector<csv_cell> cells = {};
  std::string error = {};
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

// Without a byte order mark, and converted from UTF-16 if the mark says so.
std::string to_utf8(std::string bytes);

// What databases and scripts write for a missing value.
bool is_placeholder(const std::string& text);
// The label of a spreadsheet's row of sums.
bool is_total_label(const std::string& text);

std::string csv_quoted(std::string_view text);
// Puts an apostrophe before whatever a spreadsheet could take for a formula, also if it splits the
// line at another delimiter. unescape_formulas() is its exact inverse.
std::string escape_formulas(std::string_view text);
std::string unescape_formulas(std::string_view text);

}  // namespace dunlin::commands
