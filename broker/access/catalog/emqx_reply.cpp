#include "broker/access/catalog/emqx_reply.hpp"

#include <jansson.h>

#include <memory>

#include "base/json_limits.hpp"

namespace dunlin::catalog {
namespace {

// Null also if the value is null.
const json_t* emqx_field(const json_t* object, const char* name) {
  const json_t* value = json_object_get(object, name);
  return json_is_null(value) ? nullptr : value;
}

bool is_empty_acl(const json_t* acl) {
  return !acl || (json_is_array(acl) && json_array_size(acl) == 0) ||
         (json_is_object(acl) && json_object_size(acl) == 0);
}

service_reply read_emqx_admission(const json_t* given, const std::string& superuser_role,
                                  uint64_t now_ms) {
  if (!is_empty_acl(emqx_field(given, "acl")))
    return {service_reply::invalid, {}, "the response has an acl, which the node cannot apply"};
  service_reply r;
  if (const json_t* expire_at = emqx_field(given, "expire_at")) {
    constexpr double seconds_max = 1e11;  // a time in milliseconds is larger, and would never come
    const double seconds = json_number_value(expire_at);
    if (!json_is_number(expire_at) || seconds > seconds_max)
      return {service_reply::invalid, {}, "expire_at is not a Unix time in seconds"};
    if (seconds * 1000 < static_cast<double>(now_ms + 1)) return {};
    r.decision.expires_ms = static_cast<uint64_t>(seconds * 1000);
  }
  r.decision.answer.set_allow(true);
  if (json_is_true(emqx_field(given, "is_superuser"))) r.decision.answer.set_role(superuser_role);
  return r;
}

}  // namespace

bool is_emqx_refusal(int status) { return status / 100 == 4 && status != 408 && status != 429; }

service_reply read_emqx_reply(int status, std::string_view body, const std::string& superuser_role,
                              uint64_t now_ms) {
  if (status == 204) return read_emqx_admission(nullptr, superuser_role, now_ms);
  if (is_emqx_refusal(status)) return {};
  if (status != 200) return {service_reply::outage, {}, "status " + std::to_string(status)};
  if (exceeded_json_limit(body, json_token_limits)) return {};
  const std::unique_ptr<json_t, void (*)(json_t*)> given(
      json_loadb(body.data(), body.size(), JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL,
                 nullptr),
      json_decref);
  const char* result = json_string_value(emqx_field(given.get(), "result"));
  if (!result || std::string_view(result) != "allow") return {};
  return read_emqx_admission(given.get(), superuser_role, now_ms);
}

}  // namespace dunlin::catalog
