// What the API's parameters `contains` and `ignoreCase` mean. The database has the same function.
#pragma once

#include <algorithm>
#include <string_view>

namespace dunlin::operate {

// Only the letters of ASCII have a case.
inline bool has_part(std::string_view text, std::string_view part, bool ignores_case) {
  if (!ignores_case || part.empty()) return text.find(part) != std::string_view::npos;
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  return !std::ranges::search(text, part, {}, lower, lower).empty();
}

}  // namespace dunlin::operate
