#include "broker/peers/shared_bans.hpp"

#include <charconv>

#include "broker/guard/ban_file.hpp"

namespace dunlin {
namespace {

// Begins the last line. A line with a ban begins with a number.
constexpr std::string_view clock_line = "\nclock\t";
constexpr int64_t long_ago = 1;

}  // namespace

std::string to_text(const std::vector<guard::ban>& bans, int64_t now_ms) {
  std::string out = guard::write_bans(bans);
  out.pop_back();  // the end of its last line
  return out.append(clock_line) + std::to_string(now_ms) + '\n';
}

std::vector<guard::ban> from_text(std::string_view text, int64_t now_ms) {
  std::vector<guard::ban> out = guard::read_bans(text).bans;
  const size_t at = text.rfind(clock_line);
  if (at == std::string_view::npos) return out;
  int64_t written_ms = now_ms;  // by the clock of the other node
  std::from_chars(text.data() + at + clock_line.size(), text.data() + text.size(), written_ms);
  for (guard::ban& b : out)
    if (b.until_ms != 0)
      b.until_ms = b.over(written_ms) ? long_ago : b.until_ms + now_ms - written_ms;
  return out;
}

}  // namespace dunlin
