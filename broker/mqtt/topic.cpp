#include "broker/mqtt/topic.hpp"

#include <bit>
#include <cstdint>

#include "base/utf8.hpp"
#include "broker/mqtt/ascii.hpp"

namespace dunlin::mqtt {

namespace {

constexpr std::string_view share_prefix = "$share/";

bool valid_plain_filter(std::string_view filter) {
  if (filter.empty()) return false;
  for (size_t i = 0; i < filter.size(); ++i) {
    char c = filter[i];
    if (c == '\0') return false;
    if (c != '+' && c != '#') continue;
    bool level_begins = i == 0 || filter[i - 1] == '/';
    bool last = i + 1 == filter.size();
    bool level_ends = last || (c == '+' && filter[i + 1] == '/');
    if (!level_begins || !level_ends) return false;
  }
  return true;
}

}  // namespace

bool valid_utf8(std::string_view s) {
  if (ascii_text(s)) return true;
  const char* p = s.data();
  const char* end = p + s.size();
  while (p < end) {
    if (end - p >= 8) {  // to the first byte that is not plain, which the lowest hit is
      auto word = ascii_detail::load<uint64_t>(p);
      uint64_t hits = ascii_detail::hits<false>(word);
      p += hits == 0 ? 8 : std::countr_zero(hits) / 8;
      if (hits == 0) continue;
    }
    if (*p == 0) return false;
    const size_t length = utf8_sequence({p, static_cast<size_t>(end - p)});
    if (length == 0) return false;
    p += length;
  }
  return true;
}

bool valid_topic_name(std::string_view topic) {
  if (topic.empty()) return false;
  if (ascii_topic(topic)) return true;
  for (char c : topic) {
    if (c == '+' || c == '#' || c == '\0') return false;
  }
  return true;
}

bool valid_topic_filter(std::string_view filter) {
  if (!filter.starts_with(share_prefix)) return valid_plain_filter(filter);
  auto shared = parse_shared(filter);
  // A shared filter within a shared filter has no meaning.
  return shared && !shared->filter.starts_with(share_prefix) && valid_plain_filter(shared->filter);
}

bool has_wildcard(std::string_view filter) {
  return filter.find_first_of("+#") != std::string_view::npos;
}

std::string shared_filter::text() const {
  return std::string(share_prefix).append(group).append("/").append(filter);
}

std::optional<shared_filter> parse_shared(std::string_view filter) {
  if (!filter.starts_with(share_prefix)) return std::nullopt;
  filter.remove_prefix(share_prefix.size());
  size_t slash = filter.find('/');
  if (slash == std::string_view::npos || slash == 0 || slash + 1 == filter.size()) {
    return std::nullopt;
  }
  shared_filter parts{filter.substr(0, slash), filter.substr(slash + 1)};
  if (has_wildcard(parts.group) || parts.group.find('\0') != std::string_view::npos) {
    return std::nullopt;
  }
  return parts;
}

bool is_reserved_for_server(std::string_view topic, std::string_view client_id) {
  return topic.starts_with("$SYS/") &&
         (client_id.empty() || topic != std::string(gateway_prefix).append(client_id) + "/state");
}

bool matches(std::string_view filter, std::string_view topic) {
  if (filter.empty() || topic.empty()) return false;
  if (topic[0] == '$' && (filter[0] == '+' || filter[0] == '#')) return false;
  size_t f = 0;
  size_t t = 0;
  for (;;) {  // both stand at the beginning of a level
    if (f < filter.size() && filter[f] == '#') return true;
    if (f < filter.size() && filter[f] == '+') {
      ++f;
      while (t < topic.size() && topic[t] != '/') ++t;
    } else {
      while (f < filter.size() && filter[f] != '/') {
        if (t == topic.size() || topic[t] != filter[f]) return false;
        ++f;
        ++t;
      }
    }
    // Both must stand at the end of a level now.
    if (f < filter.size() && filter[f] != '/') return false;
    if (t == topic.size()) return f == filter.size() || filter.substr(f) == "/#";
    if (topic[t] != '/' || f == filter.size()) return false;
    ++f;
    ++t;
  }
}

}  // namespace dunlin::mqtt
