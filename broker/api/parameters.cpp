#include "broker/api/parameters.hpp"

#include <algorithm>
#include <utility>

#include "broker/config/value.hpp"

namespace dunlin::api {

const std::string* parameters::find(const std::string& field) {
  asked_.insert(field);
  const auto it = query_.find(field);
  return it == query_.end() ? nullptr : &it->second;
}

void parameters::fault(std::string what) {
  if (!wrong_) wrong_ = std::move(what);
}

std::string parameters::name(const std::string& field) {
  const auto* text = find(field);
  if (text == nullptr)
    fault(field + " is missing");
  else if (!good_name(*text))
    fault(field + " is not a name: up to 127 of A-Z a-z 0-9 _ - %");
  else
    return *text;
  return {};
}

std::string parameters::text(const std::string& field) {
  const auto* text = find(field);
  return text == nullptr ? "" : *text;
}

std::optional<bool> parameters::truth(const std::string& field) {
  const auto* text = find(field);
  if (text == nullptr) return {};
  if (*text != "true" && *text != "false") fault(field + " must be true or false");
  return *text == "true";
}

uint64_t parameters::number(const std::string& field, uint64_t otherwise, uint64_t least,
                            uint64_t most) {
  const auto* text = find(field);
  if (text == nullptr) return otherwise;
  const auto n = configuration::parse_number(*text, configuration::unit::plain);
  if (n && *n >= least && *n <= most) return *n;
  fault(field + " must be from " + std::to_string(least) + " to " + std::to_string(most));
  return otherwise;
}

uint64_t parameters::duration_ms(const std::string& field, uint64_t otherwise, uint64_t least,
                                 uint64_t most) {
  const auto* text = find(field);
  if (text == nullptr) return otherwise;
  const auto n = configuration::parse_number(*text, configuration::unit::milliseconds);
  if (n && *n >= least && *n <= most) return *n;
  fault(field + " must be from " + std::to_string(least) + " to " + std::to_string(most) +
        " ms; it may be written 500ms, 10s, 5m");
  return otherwise;
}

void parameters::nothing_else() {
  for (const auto& [field, value] : query_)
    if (!asked_.contains(field)) fault("there is no parameter " + field);
}

// "wait=30" has always been meant as seconds. A wait of less than a tenth of a second would only make
// the caller ask again and again.
uint64_t parameters::wait_ms(uint64_t most) {
  constexpr uint64_t seconds_max = 60;
  const auto* text = find("wait");
  const bool bare = text != nullptr && text->find_first_not_of("0123456789") == text->npos;
  const uint64_t n = duration_ms("wait", 0, 0, most);
  return bare && n <= seconds_max ? std::min(n * 1000, most) : n;
}

bool good_name(std::string_view s) {
  return !s.empty() && s.size() <= 127 && std::all_of(s.begin(), s.end(), [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' ||
           c == '-' || c == '%';
  });
}

}  // namespace dunlin::api
