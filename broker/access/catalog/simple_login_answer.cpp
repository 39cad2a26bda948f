#include "broker/access/catalog/simple_login_answer.hpp"

#include <jansson.h>

#include <memory>
#include <utility>

#include "base/json_limits.hpp"

namespace dunlin::catalog {

std::optional<LoginAnswer> read_simple_login_answer(std::string_view body) {
  if (exceeded_json_limit(body, json_token_limits)) return std::nullopt;
  const std::unique_ptr<json_t, void (*)(json_t*)> object(
      json_loadb(body.data(), body.size(), JSON_REJECT_DUPLICATES, nullptr), json_decref);
  int allow = 0;
  const char* role = "";
  json_int_t cache_s = 0;
  if (json_unpack(object.get(), "{s:b, s?s, s?I !}", "allow", &allow, "role", &role, "cacheS",
                  &cache_s) != 0 ||
      allow == 0 || !std::in_range<uint32_t>(cache_s))
    return std::nullopt;
  LoginAnswer answer;
  answer.set_allow(true);
  answer.set_role(role);
  answer.set_cache_s(static_cast<uint32_t>(cache_s));
  return answer;
}

}  // namespace dunlin::catalog
