#include "rules/remoting/json.hpp"

#include <boost/json/parse.hpp>
#include <utility>

#include "base/json_limits.hpp"

namespace dunlin::rules::remoting {
namespace {

constexpr json_limits server_json_limits{.bytes_max = 4 << 20, .values_max = 100'000};

std::string quote_numeric_keys(std::string_view text) {
  std::string out;
  for (size_t at = 0, end = 0; at < text.size(); at = end) {
    bool key = false;
    end = at + 1;
    if (text[at] == '"') {
      while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2 : 1;
      ++end;
    } else if (text[at] >= '0' && text[at] <= '9') {
      end = text.find_first_not_of("0123456789", at);
      key = end < text.size() && text[end] == ':';
    }
    if (key) out += '"';
    out += text.substr(at, end - at);
    if (key) out += '"';
  }
  return out;
}

}  // namespace

std::optional<boost::json::value> parse_json(std::string_view text) {
  if (exceeded_json_limit(text, server_json_limits)) return std::nullopt;
  boost::system::error_code error;
  auto value = boost::json::parse({text.data(), text.size()}, error);
  if (error) value = boost::json::parse(quote_numeric_keys(text), error);
  if (error || !value.is_object()) return std::nullopt;
  return {std::move(value)};
}

const boost::json::value& member_in(const boost::json::value& object, std::string_view name) {
  static const boost::json::value none;
  const auto* members = object.if_object();
  const auto* found = members ? members->if_contains({name.data(), name.size()}) : nullptr;
  return found ? *found : none;
}

const boost::json::array& list_in(const boost::json::value& object, std::string_view name) {
  static const boost::json::array none;
  const auto* list = member_in(object, name).if_array();
  return list ? *list : none;
}

std::string text_in(const boost::json::value& object, std::string_view name) {
  const auto* text = member_in(object, name).if_string();
  return text ? std::string(text->data(), text->size()) : std::string();
}

std::optional<int32_t> number_in(const boost::json::value& object, std::string_view name) {
  const int64_t* number = member_in(object, name).if_int64();
  if (number == nullptr || !std::in_range<int32_t>(*number)) return std::nullopt;
  return static_cast<int32_t>(*number);
}

}  // namespace dunlin::rules::remoting
