#include "broker/cli/password_file.hpp"

#include <string_view>

namespace dunlin::commands {
namespace {

std::string_view without_blanks(std::string_view s) {
  constexpr std::string_view blanks = " \t\r\v\f";
  const size_t first = s.find_first_not_of(blanks);
  if (first == s.npos) return {};
  return s.substr(first, s.find_last_not_of(blanks) - first + 1);
}

}  // namespace

password_file read_password_file(std::istream& in) {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
  password_file out;
  size_t number = 0;
  for (std::string text; std::getline(in, text);) {
    ++number;
    if (text.starts_with(byte_order_mark)) text.erase(0, byte_order_mark.size());
    const std::string_view line = without_blanks(text);
    if (line.empty() || line.starts_with('#')) continue;
    const size_t colon = line.find(':');
    if (colon == line.npos) {
      out.skipped_lines.push_back(number);
      continue;
    }
    const std::string_view rest = line.substr(colon + 1);
    out.entries.push_back({number, std::string(without_blanks(line.substr(0, colon))),
                           std::string(without_blanks(rest.substr(0, rest.find(':'))))});
  }
  return out;
}

}  // namespace dunlin::commands
