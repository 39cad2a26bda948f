#include "broker/access/catalog/emqx_reply.hpp"

#include <jansson.h>

#include <memory>
#include <utility>

#include "base/json_limits.hpp"
#include "broker/access/catalog/emqx_acl.hpp"
#include "broker/access/web_tokens.hpp"

namespace dunlin::catalog {
namespace {

// Null also if the value is null.
const json_t* emqx_field(const json_t* object, const char* name) {
  const json_t* value = json_object_get(object, name);
  return json_is_null(value) ? nullptr : value;
}

bool is_emqx_superuser(const json_t* value) {
  const std::string_view text = json_is_string(value) ? json_string_value(value) : "";
  return json_is_true(value) || json_number_value(value) >= 1 || text == "true" || text == "1";
}

service_reply read_emqx_admission(const json_t* given, const emqx_login& l, uint64_t now_ms) {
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
  if (is_emqx_superuser(emqx_field(given, "is_superuser")))
    r.decision.answer.set_role(l.superuser_role);
  // EMQX ignores the acl of a superuser, and goes on to its other sources after an empty list.
  const json_t* acl = emqx_field(given, "acl");
  if (!acl || !r.decision.answer.role().empty() || access::json_text(acl) == "[]") return r;
  auto topics = read_emqx_acl(access::json_text(acl), l.who);
  if (!topics.ok()) return {service_reply::invalid, {}, std::string(topics.status().message())};
  *r.decision.answer.mutable_topics() = *std::move(topics);
  r.decision.has_acl = true;
  return r;
}

}  // namespace

bool is_emqx_refusal(int status) { return status / 100 == 4 && status != 408 && status != 429; }

service_reply read_emqx_reply(int status, std::string_view body, const emqx_login& l,
                              uint64_t now_ms) {
  if (status == 204) return read_emqx_admission(nullptr, l, now_ms);
  if (is_emqx_refusal(status)) return {};
  if (status != 200) return {service_reply::outage, {}, "status " + std::to_string(status)};
  if (exceeded_json_limit(body, json_token_limits)) return {};
  const std::unique_ptr<json_t, void (*)(json_t*)> given(
      json_loadb(body.data(), body.size(), JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL,
                 nullptr),
      json_decref);
  const char* result = json_string_value(emqx_field(given.get(), "result"));
  if (!result || std::string_view(result) != "allow") return {};
  return read_emqx_admission(given.get(), l, now_ms);
}

}  // namespace dunlin::catalog
