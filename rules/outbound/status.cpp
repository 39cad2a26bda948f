#include "rules/outbound/status.hpp"

#include "rules/json_text.hpp"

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
  json += ",\"time\":" + std::to_string(e.time_ms) + '}';
  return json;
}

}  // namespace dunlin::rules
