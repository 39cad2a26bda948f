#include "broker/mqtt/added_properties.hpp"

#include "broker/mqtt/message_id.hpp"
#include "broker/mqtt/properties.hpp"

namespace dunlin::mqtt {

message_ptr without_added_property(const message& m) {
  std::string kept;
  if (has_message_id(m.properties())) {
    append_forwarded_without(message_id_key, m.properties(), kept);
  } else if (may_omit_trace_context) {
    std::string without_state;
    append_forwarded_without("tracestate", m.properties(), without_state);
    append_forwarded_without("traceparent", without_state, kept);
  } else {
    return {};
  }
  if (kept.size() == m.properties().size()) return {};
  return message::make(std::string(m.v3_body()) + kept,
                       {static_cast<uint32_t>(kept.size()), m.qos(), m.retain(), m.expires_ms()});
}

}  // namespace dunlin::mqtt
