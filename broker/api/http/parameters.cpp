#include "broker/api/http/parameters.hpp"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "broker/config/value.hpp"

namespace dunlin::api {
namespace param {
namespace {

using configuration::unit;
using parse_error = std::optional<std::string>;

auto number_parser(unit in, uint64_t least, uint64_t most) {
  return [=](argument& a) -> parse_error {
    const auto n = configuration::parse_number(a.text, in);
    if (!n || *n < least || *n > most)
      return "must be from " + std::to_string(least) + " to " + std::to_string(most) +
             (in == unit::milliseconds ? " ms; it may be written 500ms, 10s, 5m" : "");
    a.number = *n;
    return {};
  };
}

// Generators copy a maximum into code, where it must fit the type.
std::string range_schema(uint64_t least, uint64_t most) {
  return absl::StrCat(R"({"type":"integer","minimum":)", least,
                      most <= INT32_MAX ? absl::StrCat(R"(,"maximum":)", most) : "", "}");
}

std::string duration_form(uint64_t least, uint64_t most) {
  return absl::StrCat("A duration such as 1500ms or 10s, from ", least, " to ", most, " ms.");
}

}  // namespace

query_parameter text(std::string name) { return {.name = std::move(name)}; }

query_parameter required_text(std::string name, bool (*is_valid)(std::string_view),
                              const char* error) {
  const auto parse = [=](const argument& a) { return is_valid(a.text) ? parse_error() : error; };
  return {.name = std::move(name), .required = true, .parse = parse};
}

query_parameter required_name(std::string name) {
  const auto parse = [](const argument& a) -> parse_error {
    if (good_name(a.text)) return {};
    return a.is_given ? "is not a name: up to 127 of A-Z a-z 0-9 _ - %" : "is missing";
  };
  return {.name = std::move(name), .required = true, .parse = parse};
}

query_parameter boolean(std::string name) {
  const auto parse = [](const argument& a) {
    return a.text == "true" || a.text == "false" ? parse_error() : "must be true or false";
  };
  return {.name = std::move(name), .schema = R"({"type":"boolean"})", .parse = parse};
}

query_parameter ignore_case() {
  return boolean("ignoreCase").about("Ignores the case of ASCII letters in contains.");
}

query_parameter number(std::string name, uint64_t otherwise, uint64_t least, uint64_t most) {
  return {.name = std::move(name),
          .schema = range_schema(least, most),
          .description = otherwise <= most ? absl::StrCat("Default: ", otherwise, ".") : "",
          .default_number = otherwise,
          .parse = number_parser(unit::plain, least, most)};
}

query_parameter page_size(uint64_t otherwise) {
  return number("max", otherwise, 1, 1000).about("The maximum number of entries.");
}

query_parameter cursor() {
  return text("from").about(
      "The value of next in the previous response. Omit it for the first page.");
}

query_parameter whole_cluster() { return boolean("cluster").about("Includes all nodes."); }

query_parameter position(std::string name, uint64_t otherwise, uint64_t most) {
  query_parameter p = number(std::move(name), otherwise, 0, most);
  p.schema = R"({"type":"integer","format":"int64","minimum":0})";
  return p;
}

query_parameter timestamp_ms(std::string name, uint64_t otherwise) {
  query_parameter p = position(std::move(name), otherwise, INT64_MAX);
  p.description =
      "In milliseconds since the epoch. A time such as 2027-01-31T12:00:00Z also works.";
  p.parse = [parse_number = p.parse](argument& a) {
    if (const auto ms = configuration::parse_utc(a.text))
      a.text = std::to_string(std::max<int64_t>(*ms, 0));
    return parse_number(a);
  };
  return p;
}

query_parameter duration_ms(std::string name, uint64_t otherwise, uint64_t least, uint64_t most) {
  const auto parse = number_parser(unit::milliseconds, least, most);
  return {.name = std::move(name),
          .description = duration_form(least, most),
          .default_number = otherwise,
          .parse = parse};
}

// "wait=30" has always been meant as seconds. A wait of less than a tenth of a second would only make
// the caller ask again and again.
query_parameter wait_ms(uint64_t most) {
  const auto parse = [most](argument& a) {
    constexpr uint64_t seconds_max = 60;
    parse_error error = number_parser(unit::milliseconds, 0, most)(a);
    const bool is_bare = a.text.find_first_not_of("0123456789") == std::string::npos;
    if (is_bare && a.number <= seconds_max) a.number = std::min(a.number * 1000, most);
    return error;
  };
  return {.name = "wait",
          .description = "How long to wait for a result. " + duration_form(0, most) +
                         " A bare number up to 60 means seconds. Default: 0.",
          .parse = parse};
}

}  // namespace param

query_parameter query_parameter::about(const char* meaning) const {
  query_parameter p = *this;
  p.description = absl::StrCat(meaning, description.empty() ? "" : " ", description);
  return p;
}

bool good_name(std::string_view s) {
  return !s.empty() && s.size() <= 127 && std::all_of(s.begin(), s.end(), [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' ||
           c == '-' || c == '%';
  });
}

}  // namespace dunlin::api
