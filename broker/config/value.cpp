#include "broker/config/value.hpp"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>
#include <arpa/inet.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <span>

#include "base/host_port.hpp"

namespace dunlin::configuration {

namespace {

struct suffix {
  std::string_view name;
  uint64_t factor;
};
// Sizes are read in any case: 10MB, 10mb.
constexpr suffix sizes[] = {{"", 1},
                            {"b", 1},
                            {"kb", 1'000},
                            {"mb", 1'000'000},
                            {"gb", 1'000'000'000},
                            {"tb", 1'000'000'000'000},
                            {"kib", 1ull << 10},
                            {"mib", 1ull << 20},
                            {"gib", 1ull << 30},
                            {"tib", 1ull << 40}};
constexpr suffix ms_times[] = {{"", 1},       {"ms", 1},       {"s", 1'000},     {"sec", 1'000},
                               {"m", 60'000}, {"min", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
constexpr suffix s_times[] = {{"", 1},     {"s", 1},     {"sec", 1},   {"m", 60},
                              {"min", 60}, {"h", 3'600}, {"d", 86'400}};
constexpr suffix none[] = {{"", 1}};

std::span<const suffix> suffixes(unit u) {
  switch (u) {
    case unit::bytes:
      return sizes;
    case unit::milliseconds:
      return ms_times;
    case unit::seconds:
      return s_times;
    case unit::plain:
      break;
  }
  return none;
}

bool same(std::string_view name, std::string_view given, unit u) {
  return std::equal(name.begin(), name.end(), given.begin(), given.end(), [u](char a, char b) {
    return a == b || (u == unit::bytes && a == (b | 0x20));
  });
}

// Takes a number with its suffix off the front of the text. Nothing when there is none that fits.
// `bare`: it had no suffix.
std::optional<uint64_t> take_number(std::string_view& text, unit u, bool& bare) {
  uint64_t n = 0;
  const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), n);
  if (ec != std::errc{}) return {};
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  if (text.starts_with(' ')) text.remove_prefix(1);
  const std::string_view given = text.substr(0, text.find_first_of("0123456789"));
  text.remove_prefix(given.size());
  bare |= given.empty();
  for (const auto& s : suffixes(u))
    if (same(s.name, given, u) && n <= std::numeric_limits<uint64_t>::max() / s.factor)
      return n * s.factor;
  return {};
}

}  // namespace

std::optional<uint64_t> parse_number(std::string_view text, unit u) {
  bool bare = false;
  const auto first = take_number(text, u, bare);
  if (!first || text.empty()) return first;
  const auto second = take_number(text, u, bare);  // 1h30m
  if (u == unit::bytes || bare || !second || !text.empty() || *second >= *first) return {};
  return *first + std::min(*second, std::numeric_limits<uint64_t>::max() - *first);
}

std::string_view form_of(unit u) {
  switch (u) {
    case unit::bytes:
      return "a size such as 256MiB, 64KiB or 1048576 (bytes)";
    case unit::milliseconds:
      return "a duration such as 500ms, 10s, 5m or 1000 (milliseconds)";
    case unit::seconds:
      return "a duration such as 30s, 5m, 2h, 7d or 3600 (seconds)";
    case unit::plain:
      break;
  }
  return "a whole number such as 100";
}

std::optional<address> parse_address(std::string_view text) {
  const auto parts = split_host_port(text);
  if (!parts) return {};
  const auto [host, port] = *parts;
  // An IPv6 address without brackets: where does it end?
  if (!text.starts_with('[') && host.find(':') != std::string_view::npos) return {};
  uint16_t n = 0;
  const auto [end, ec] = std::from_chars(port.data(), port.data() + port.size(), n);
  if (host.empty() || ec != std::errc{} || end != port.data() + port.size()) return {};
  for (const char c : host)
    if (static_cast<unsigned char>(c) <= ' ' || c == '/' || c == '[' || c == ']') return {};
  return address{std::string(host), n};
}

bool is_literal(const std::string& host) {
  unsigned char bytes[16];
  return host == "localhost" || inet_pton(AF_INET, host.c_str(), bytes) == 1 ||
         inet_pton(AF_INET6, host.c_str(), bytes) == 1;
}

bool only_this_machine(const std::string& host) {
  return host == "localhost" || host == "::1" || host.starts_with("127.");
}

std::optional<int64_t> parse_utc(std::string_view text) {
  // ParseTime() also takes a year of two digits, which could be meant as a day.
  if (text.find_first_not_of("0123456789") != 4) return {};
  if (text.ends_with(" UTC")) text.remove_suffix(4);
  std::string s(text);
  const size_t after_day = s.find_first_not_of("0123456789-");
  if (after_day != s.npos && s[after_day] == ' ') s[after_day] = 'T';
  // A space before an offset without a sign is a + that was not encoded in a URL's query.
  if (const size_t space = s.rfind(' '); space != s.npos && absl::ascii_isdigit(s[space + 1]))
    s[space] = '+';

  for (const char* format : {"%Y-%m-%d", "%Y-%m-%d%ET%H:%M", "%Y-%m-%d%ET%H:%M %Ez",
                             "%Y-%m-%d%ET%H:%M:%E*S", "%Y-%m-%d%ET%H:%M:%E*S %Ez"})
    if (absl::Time t; absl::ParseTime(format, s, &t, nullptr)) return absl::ToUnixMillis(t);
  return {};
}

}  // namespace dunlin::configuration
