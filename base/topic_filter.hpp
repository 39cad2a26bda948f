// Matching of MQTT topic filters, for the libraries below the broker. The broker itself uses
// mqtt::matches(), which describes it.
#pragma once

#include <cstddef>
#include <string_view>

namespace dunlin {

inline bool filter_matches(std::string_view filter, std::string_view topic) {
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

}  // namespace dunlin
