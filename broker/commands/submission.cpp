#include "broker/commands/submission.hpp"

#include <absl/strings/str_cat.h>

#include "base/crypto.hpp"
#include "broker/mqtt/control_characters.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::command {
namespace {

constexpr std::string_view id_property = "dunlinCommandId";

bool is_text(std::string_view s, size_t bytes_max = UINT16_MAX) {
  return s.size() <= bytes_max && mqtt::valid_utf8(s);
}

bool is_topic(std::string_view s) {
  constexpr size_t receipt_prefix_bytes = 32;
  return is_text(s, UINT16_MAX - receipt_prefix_bytes) && mqtt::valid_topic_name(s) &&
         !s.starts_with('$');
}

std::optional<requirement> parse_requirement(std::string_view s) {
  if (s.empty() || s == "session") return requirement::session;
  if (s == "connection") return requirement::connection;
  if (s == "nothing") return requirement::nothing;
  return std::nullopt;
}

// Null: the request is valid.
const char* error_in(const request& r) {
  constexpr size_t id_bytes_max = 320;
  if (r.client_id.empty() || !is_text(r.client_id)) return "clientId is not a valid client ID";
  if (r.id.empty() || !is_text(r.id, id_bytes_max))
    return "commandId must be 1 to 320 bytes of UTF-8 text";
  if (!is_text(r.key, id_bytes_max)) return "key must be 1 to 320 bytes of UTF-8 text";
  if (!is_topic(r.topic)) return "topic is not a valid topic name, or begins with $";
  if (mqtt::find_control_character(r.topic)) return "topic has a control character";
  if (!r.response_topic.empty() && !is_topic(r.response_topic))
    return "responseTopic is not a valid topic name, or begins with $";
  if (r.attempts_max == 0u) return "attemptsMax must be a whole number of at least 1";
  if (r.user && (r.user->empty() || !is_text(*r.user))) return "user is not a valid user name";
  if (!is_text(r.content_type)) return "contentType is not a valid MQTT string";
  for (const auto& [name, value] : r.properties) {
    if (!is_text(name) || !is_text(value))
      return "properties has a name or value that is not a valid MQTT string";
    if (name == id_property) return "properties must not contain dunlinCommandId: the node sets it";
  }
  if (!parse_requirement(r.requirement)) return "requires must be session, connection or nothing";
  return nullptr;
}

// Without the trace context, which differs between the attempts of one request.
std::string digest_of(const request& r, requirement needs) {
  constexpr size_t digest_bytes = 16;
  std::string all = absl::StrCat(r.expiry_s, ",", static_cast<int>(needs));
  const auto add = [&all](const std::string& s) { absl::StrAppend(&all, ",", s.size(), ":", s); };
  for (const std::string* s :
       {&r.topic, &r.route, &r.payload, &r.content_type, &r.key, &r.response_topic})
    add(*s);
  add(r.correlation_data.value_or(r.id));
  for (const auto& [name, value] : r.properties) {
    if (name == "traceparent" || name == "tracestate") continue;
    add(name);
    add(value);
  }
  // A request without these two has the same digest as in version 0.5.
  if (r.attempts_max) absl::StrAppend(&all, ";attempts=", *r.attempts_max);
  if (r.user) absl::StrAppend(&all, ";user=", *r.user);
  return crypto::sha256(all).substr(0, digest_bytes);
}

std::string encode_properties(const request& r) {
  std::string out;
  if (!r.content_type.empty()) mqtt::append_content_type(r.content_type, out);
  if (!r.response_topic.empty()) mqtt::append_response_topic(r.response_topic, out);
  if (!r.response_topic.empty() || r.correlation_data)
    mqtt::append_correlation_data(r.correlation_data.value_or(r.id), out);
  for (const auto& [name, value] : r.properties) mqtt::append_user_property({name, value}, out);
  mqtt::append_user_property({id_property, r.id}, out);
  return out;
}

}  // namespace

absl::StatusOr<submission> prepare(request r, const proto::Commands& settings,
                                   const proto::Limits& limits) {
  const char* error = r.fault && !r.fault->empty() ? r.fault->c_str() : error_in(r);
  // It has no digest, so it conflicts with any record.
  if (error && r.fault) return submission{.born_ms = r.born_ms, .fault = error};
  if (error) return absl::InvalidArgumentError(error);
  const requirement needs = *parse_requirement(r.requirement);

  submission s{.needs = needs,
               .expiry_s = r.expiry_s != 0 ? r.expiry_s : settings.expiry_s(),
               .born_ms = r.born_ms,
               .can_wait = r.can_wait};
  s.record.set_client_id(r.client_id);
  s.record.set_id(r.id);
  s.record.set_topic(r.topic);
  s.record.set_digest(digest_of(r, needs));
  if (!r.key.empty()) s.record.set_key(r.key);
  if (!r.response_topic.empty()) s.record.set_wants_reply(true);
  if (r.attempts_max) s.record.set_attempts_max(*r.attempts_max);
  if (r.keep_until_deadline) s.record.set_keep_until_deadline(true);
  if (r.user) {
    s.record.set_user(*r.user);
    s.record.set_user_is_named(true);
  }
  for (const auto& [name, value] : r.properties) {
    if (name == "traceparent") s.record.set_traceparent(value);
    if (name == "tracestate") s.record.set_tracestate(value);
  }
  Content content;
  content.set_properties(encode_properties(r));
  content.set_payload(std::move(r.payload));
  if (!r.route.empty()) content.set_route(r.route);
  s.content = content.SerializeAsString();
  s.record.set_content_bytes(static_cast<uint32_t>(s.content.size()));

  if (s.expiry_s > settings.expiry_max_s())
    s.fault = absl::StrCat("expiryS is over commands.expiry_max_s (", settings.expiry_max_s(), ")");
  else if (std::max(r.topic.size(), r.response_topic.size()) > limits.topic_bytes_max())
    s.fault = "topic or responseTopic is over limits.topic_bytes_max";
  else if (s.content.size() + r.topic.size() > limits.packet_bytes_max())
    s.fault = "payload and properties are over limits.packet_bytes_max";
  return s;
}

}  // namespace dunlin::command
