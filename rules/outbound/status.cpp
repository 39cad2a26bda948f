#include "rules/outbound/status.hpp"

#include "rules/json_text.hpp"
#include "rules/record.hpp"

namespace dunlin::rules {

std::string_view event_type(client_event_kind kind) {
  switch (kind) {
    case client_event_kind::connect:
      return "connect";
    case client_event_kind::disconnect:
      return "disconnect";
    case client_event_kind::tcpclean:
      return "tcpclean";
  }
  return "unknown";
}

std::string status_json(const client_event& e) {
  std::string json = "{\"clientId\":";
  append_json_string(json, e.client_id);
  json += ",\"channelId\":";
  append_json_string(json, e.channel_id);
  json += ",\"clientIp\":";
  append_json_string(json, e.client_ip);
  json += ",\"eventType\":";
  append_json_string(json, event_type(e.kind));
  if (e.sequence != 0) json += ",\"sequence\":" + std::to_string(e.sequence);
  if (!e.certificate_chain.empty()) {
    json += ",\"certificateChainSn\":";
    append_json_string(json, e.certificate_chain);
  }
  json += ",\"time\":" + std::to_string(e.time_ms) + '}';
  return json;
}

void append_status_record(const client_event& e, std::string& records) {
  const std::string body = status_json(e);
  device_message m;
  m.topic = event_type(e.kind);
  m.payload = body;
  m.client_id = e.client_id;
  m.born_ms = e.time_ms;
  append_record(m, records);
}

}  // namespace dunlin::rules
