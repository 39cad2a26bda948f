#include "broker/cli/text.hpp"

#include <absl/time/time.h>

#include <algorithm>
#include <cstdio>

#include "base/control_characters.hpp"
#include "base/utf8.hpp"

namespace dunlin::commands {
namespace {

// How many characters a terminal shows for UTF-8 text.
size_t width(const std::string& s) {
  return static_cast<size_t>(
      std::count_if(s.begin(), s.end(), [](char c) { return (c & 0xC0) != 0x80; }));
}

}  // namespace

std::string printable(std::string_view s) {
  std::string out;
  while (!s.empty()) {
    const size_t n = utf8_sequence(s);
    if (n == 0 || has_control_character(s.substr(0, n)) || turns_text(s.substr(0, n)))
      out += '.';
    else
      out += s.substr(0, n);
    s.remove_prefix(std::max<size_t>(n, 1));
  }
  return out;
}

std::string with_unit(const char* format, double n, const char* unit) {
  char text[32];
  std::snprintf(text, sizeof text, format, n);
  return text + std::string(" ") + unit;
}

std::string duration(double ms) {
  constexpr double minute = 60'000, hour = 60 * minute, day = 24 * hour;
  ms = std::max(ms, 0.0);
  if (ms < 2 * minute) return with_unit("%.0f", ms / 1000, "s");
  if (ms < 2 * hour) return with_unit("%.0f", ms / minute, "min");
  if (ms < 2 * day) return with_unit("%.0f", ms / hour, "h");
  return with_unit("%.0f", ms / day, "days");
}

std::string bytes(double n) {
  if (n < 1e3) return with_unit("%.0f", n, "B");
  if (n < 1e6) return with_unit("%.1f", n / 1e3, "kB");
  if (n < 1e9) return with_unit("%.1f", n / 1e6, "MB");
  return with_unit("%.1f", n / 1e9, "GB");
}

std::string number(double n) { return std::to_string(static_cast<int64_t>(n)); }

std::string utc(double at_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(static_cast<int64_t>(at_ms)),
                          absl::UTCTimeZone());
}

std::string table(const std::vector<row>& rows) {
  std::vector<size_t> widths;
  for (const row& r : rows)
    for (size_t i = 0; i < r.size(); ++i) {
      if (i == widths.size()) widths.push_back(0);
      widths[i] = std::max(widths[i], width(r[i]));
    }
  std::string out;
  for (const row& r : rows) {
    for (size_t i = 0; i + 1 < r.size(); ++i)
      out += r[i] + std::string(widths[i] - width(r[i]) + 2, ' ');
    out += r.back() + '\n';
  }
  return out;
}

}  // namespace dunlin::commands
