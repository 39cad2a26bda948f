#include "broker/commands/record.hpp"

#include <absl/strings/str_cat.h>

#include <map>

#include "base/crypto.hpp"
#include "base/json_string.hpp"
#include "base/utf8.hpp"
#include "broker/mqtt/properties.hpp"

namespace dunlin::command {
namespace {

void add_text(std::string& json, std::string_view name, std::string_view value) {
  if (json.back() != '{') json += ',';
  append_json_string(json, name);
  json += ':';
  append_json_string(json, value);
}

void add_reply(std::string& json, const Reply& r) {
  json += R"(,"reply":{)";
  if (utf8_valid(r.payload()))
    add_text(json, "payload", r.payload());
  else
    add_text(json, "payloadBase64", crypto::to_base64(r.payload()));
  add_text(json, "contentType", mqtt::parse_forwarded(r.properties()).content_type.value_or(""));
  std::map<std::string_view, std::string_view> last_values;
  mqtt::for_each_user_property(r.properties(), [&](const mqtt::user_property& p) {
    const auto& [name, value] = p;
    last_values[name] = value;
  });
  json += R"(,"properties":{)";
  for (const auto& [name, value] : last_values) add_text(json, name, value);
  absl::StrAppend(&json, R"(},"truncated":)", r.truncated() ? "true}" : "false}");
}

}  // namespace

std::string_view name_of(Record::State s) {
  static constexpr std::string_view names[Record::State_ARRAYSIZE] = {
      "queued",  "sent",      "awaiting_reply", "acknowledged", "replied",     "rejected",
      "expired", "cancelled", "replaced",       "dropped",      "unconfirmed", "invalid"};
  return names[s];
}

int64_t stored_bytes(const Record& r) {
  constexpr int64_t index_bytes = 200;
  return index_bytes + static_cast<int64_t>(r.ByteSizeLong()) +
         (is_deliverable(r) ? r.content_bytes() : 0);
}

std::string to_json(const Record& r, bool with_reply) {
  std::string json = "{";
  add_text(json, r.id_is_refused() ? "refusedCommandId" : "commandId", r.id());
  add_text(json, "clientId", r.client_id());
  add_text(json, "topic", r.topic());
  add_text(json, "key", r.key());
  add_text(json, "state", name_of(r.state()));
  add_text(json, "reason", r.reason());
  absl::StrAppend(&json, R"(,"final":)", is_final(r) ? "true" : "false", R"(,"attempts":)",
                  r.attempts(), R"(,"createdMs":)", r.created_ms(), R"(,"expiresMs":)",
                  r.expires_ms(), R"(,"sentMs":)", r.sent_ms(), R"(,"finishedMs":)",
                  r.finished_ms());
  add_text(json, "replacedBy", r.replaced_by());
  if (with_reply && r.has_reply()) add_reply(json, r.reply());
  return json + '}';
}

std::string receipt_topic(const Record& r) {
  return "$SYS/receipts/" + std::string(name_of(r.state())) + '/' + r.topic();
}

}  // namespace dunlin::command
