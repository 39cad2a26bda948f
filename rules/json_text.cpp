#include "rules/json_text.hpp"

// Boost.JSON itself, which is used as a header-only library: only one file may include this.
#include <boost/json/src.hpp>

#include "base/json_limits.hpp"

namespace dunlin::rules {
namespace {

// A string of MQTT; nothing if the member is missing, is no string, or has U+0000, which MQTT
// forbids.
std::optional<std::string> text_of(const boost::json::object& o, std::string_view name) {
  const auto* member = o.if_contains({name.data(), name.size()});
  const auto* text = member ? member->if_string() : nullptr;
  if (!text || text->find('\0') != boost::json::string::npos) return {};
  return std::string(text->data(), text->size());
}

}  // namespace

std::optional<std::vector<std::pair<std::string, std::string>>> parse_user_properties(
    std::string_view json) {
  if (exceeded_json_limit(json, json_token_limits)) return {};
  boost::system::error_code fault;
  const auto list = boost::json::parse({json.data(), json.size()}, fault);
  if (fault || !list.is_array()) return {};
  std::vector<std::pair<std::string, std::string>> found;
  for (const auto& one : list.get_array()) {
    const auto* o = one.if_object();
    if (!o || o->size() != 2) return {};
    auto key = text_of(*o, "key"), value = text_of(*o, "value");
    if (!key || !value) return {};
    found.emplace_back(std::move(*key), std::move(*value));
  }
  return found;
}

}  // namespace dunlin::rules
