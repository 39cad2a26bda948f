#include "broker/cli/csv.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <iconv.h>

#include <algorithm>

namespace dunlin::commands {
namespace {

// Calls `at_formula(rest)` wherever a cell could begin with apostrophes and a formula sign.
template <class F>
std::string rewrite_formulas(std::string_view text, F at_formula) {
  std::string out;
  bool at_start = true;
  while (!text.empty()) {
    const size_t sign = text.find_first_not_of('\'');
    if (at_start && sign != text.npos && std::string_view("=+-@").find(text[sign]) != text.npos)
      at_formula(text, out);
    const char c = text[0];
    at_start =
        std::string_view(",;\t\r\n").find(c) != text.npos || (at_start && (c == ' ' || c == '"'));
    out += c;
    text.remove_prefix(1);
  }
  return out;
}

bool is_one_of(const std::string& text, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, absl::AsciiStrToLower(text)) != words.end();
}

}  // namespace

std::string_view unpadded(std::string_view text) {
  for (size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view space :
         {" ", "\t", "\r", "\n", "\u00A0", "\u200B", "\u3000", "\uFEFF"}) {
      if (text.starts_with(space)) text.remove_prefix(space.size());
      if (text.ends_with(space)) text.remove_suffix(space.size());
    }
  }
  return text;
}

std::string_view csv_cell::value() const {
  return quoted ? std::string_view(text) : unpadded(text);
}

std::string_view csv_record::first_text() const {
  for (const csv_cell& c : cells)
    if (!c.value().empty()) return c.value();
  return {};
}

bool csv_record::is_comment() const {
  return !cells[0].quoted && cells[0].value().starts_with('#');
}

bool csv_record::has_text_from(size_t cell) const {
  for (; cell < cells.size(); ++cell)
    if (!cells[cell].value().empty()) return true;
  return false;
}

bool csv_record::has_spaced_delimiters() const {
  return std::all_of(cells.begin() + 1, cells.end(),
                     [](const csv_cell& c) { return c.spaced || c.text.empty(); });
}

void csv_reader::read_quoted(csv_cell& cell, csv_record& record) {
  cell.quoted = true;
  for (bool goes_on = true; goes_on;) {
    const size_t end = rest_.find('"', 1);
    if (end == rest_.npos) {
      record.error = "a quotation mark is not closed";
      rest_ = {};
      return;
    }
    cell.text += rest_.substr(1, end - 1);
    rest_.remove_prefix(end + 1);
    goes_on = rest_.starts_with('"');
    if (goes_on) cell.text += '"';
  }
  line_ += static_cast<size_t>(std::ranges::count(cell.text, '\n'));
}

std::optional<csv_record> csv_reader::next() {
  if (rest_.empty()) return {};
  csv_record record{line_};
  for (;;) {
    if (record.cells.size() == csv_record::cells_max) {
      record.error = "more than " + std::to_string(csv_record::cells_max) + " cells";
      record.cells.pop_back();
    }
    csv_cell& cell = record.cells.emplace_back();
    cell.spaced = record.cells.size() > 1 && rest_.starts_with(' ');
    if (const size_t first = rest_.find_first_not_of(' ');
        first != rest_.npos && rest_[first] == '"') {
      rest_.remove_prefix(first);
      read_quoted(cell, record);
    }
    const auto ends_cell = [this](char c) { return c == delimiter_ || c == '\n' || c == '\r'; };
    const auto end = static_cast<size_t>(std::ranges::find_if(rest_, ends_cell) - rest_.begin());
    if (!cell.quoted)
      cell.text = rest_.substr(0, end);
    else if (rest_.substr(0, end).find_first_not_of(' ') != rest_.npos)
      record.error = "text follows a closing quotation mark";
    rest_.remove_prefix(end);
    if (!rest_.starts_with(delimiter_)) break;
    rest_.remove_prefix(1);
  }
  rest_.remove_prefix(rest_.starts_with("\r\n") ? 2 : std::min<size_t>(rest_.size(), 1));
  ++line_;
  return record;
}

std::optional<csv_header> find_csv_header(std::string_view text,
                                          const std::function<bool(const std::string&)>& is_key,
                                          size_t row_max) {
  std::optional<csv_header> first;
  for (const char delimiter : {'\t', ';', '|', ','}) {
    csv_reader reader(text, delimiter);
    for (size_t rows = 0; rows < row_max;) {
      const auto r = reader.next();
      if (!r || (first && r->line >= first->record.line)) break;
      const auto at = std::ranges::find_if(
          r->cells, [&](const csv_cell& c) { return is_key(folded_heading(c.text)); });
      // A row with one cell counts only if no delimiter divides it.
      if (at != r->cells.end() && r->error.empty() && (r->cells.size() > 1 || delimiter == ','))
        first = csv_header{delimiter, *r, static_cast<size_t>(at - r->cells.begin())};
      if (!r->is_comment() && !r->first_text().empty()) ++rows;
    }
  }
  return first;
}

std::string folded_heading(std::string_view text) {
  return absl::StrReplaceAll(absl::AsciiStrToLower(std::string(unpadded(text))),
                             {{" ", ""}, {"_", ""}, {"-", ""}, {"\u00A0", ""}});
}

std::string to_utf8(std::string bytes) {
  if (bytes.starts_with("\xEF\xBB\xBF")) bytes.erase(0, 3);
  if (!bytes.starts_with("\xFF\xFE") && !bytes.starts_with("\xFE\xFF")) return bytes;
  std::string out(bytes.size() * 2, '\0');
  char *from = bytes.data(), *to = out.data();
  size_t from_left = bytes.size(), to_left = out.size();
  iconv_t converter = iconv_open("UTF-8", "UTF-16");
  // If it fails, the caller finds that the text is not UTF-8.
  if (reinterpret_cast<intptr_t>(converter) == -1) return bytes;
  iconv(converter, &from, &from_left, &to, &to_left);
  iconv_close(converter);
  out.resize(out.size() - to_left);
  return from_left == 0 ? out : bytes;
}

bool is_placeholder(const std::string& text) {
  return is_one_of(
      text, {"null", "\\n", "(null)", "<null>", "none", "nil", "nan", "n/a", "undefined", "false"});
}

bool is_rounded_number(std::string_view text) {
  // Scripts write a small e.
  const size_t e =
      text.find('.') == text.npos ? text.find("E+") : std::min(text.find("E+"), text.find("e+"));
  return e != text.npos && e > 0 && e + 2 < text.size() &&
         text.find_first_not_of("0123456789.,") == e &&
         text.find_first_not_of("0123456789", e + 2) == text.npos;
}

bool is_spreadsheet_error(std::string_view text) {
  constexpr std::string_view errors[] = {"#N/A",   "#REF!", "#VALUE!", "#DIV/0!",
                                         "#NAME?", "#NUM!", "#NULL!"};
  return std::ranges::count(errors, text) > 0;
}

bool is_total_label(const std::string& text) {
  return is_one_of(text, {"total", "total:", "totals", "subtotal", "grand total", "sum", "count"});
}

std::string csv_quoted(std::string_view text) {
  if (text.find_first_of("\",;\t\r\n ") == text.npos && unpadded(text) == text)
    return std::string(text);
  std::string out = "\"";
  for (const char c : text) out.append(c == '"' ? 2 : 1, c);
  return out + '"';
}

std::string escape_formulas(std::string_view text) {
  return rewrite_formulas(text, [](std::string_view&, std::string& out) { out += '\''; });
}

std::string unescape_formulas(std::string_view text) {
  return rewrite_formulas(text, [](std::string_view& rest, std::string&) {
    if (rest.starts_with('\'')) rest.remove_prefix(1);
  });
}

}  // namespace dunlin::commands
