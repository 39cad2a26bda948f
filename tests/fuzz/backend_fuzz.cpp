// Any bytes from a backend: as a compressed body, and as the properties of a message for an inbound
// rule, one NAME=VALUE per line. What the rule accepts must be valid in an MQTT PUBLISH.
//   bazel build --config=fuzz //tests/fuzz:backend_fuzz
#include <cstdint>
#include <sstream>
#include <string>
#include <variant>

#include "broker/mqtt/topic.hpp"
#include "rules/mapping.hpp"
#include "rules/rocketmq/inflate.hpp"
#include "tests/fuzz/require.hpp"

namespace dunlin::fuzz {
namespace {

void check_publishable(const rules::inbound_message& m) {
  require(m.qos <= 2 && mqtt::valid_topic_name(m.topic), "an invalid topic or QoS");
  for (const std::string& topic : {m.shown_topic, m.response_topic})
    require(topic.empty() || mqtt::valid_topic_name(topic), "an invalid optional topic");
  for (const std::string& text : {m.topic, m.shown_topic, m.response_topic, m.content_type})
    require(mqtt::valid_utf8(text), "an invalid string");
  for (const auto& [key, value] : m.user_properties)
    require(mqtt::valid_utf8(key) && mqtt::valid_utf8(value), "an invalid user property");
}

void read_from_backend(const std::string& bytes) {
  constexpr size_t body_bytes_max = 1000;
  const auto body = rules::inflate(bytes, body_bytes_max);
  require(!body || body->size() <= body_bytes_max, "a body exceeds its limit");
  rules::queue_message m;
  std::istringstream lines(bytes);
  for (std::string name, value; std::getline(lines, name, '=') && std::getline(lines, value);)
    m.properties.emplace_back(name, value);
  for (const char* parent : {"home", ""}) {  // a bridge has none
    const auto mapped = rules::from_queue(m, parent, 1);
    if (const auto* accepted = std::get_if<rules::inbound_message>(&mapped))
      check_publishable(*accepted);
  }
}

}  // namespace
}  // namespace dunlin::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  dunlin::fuzz::read_from_backend({reinterpret_cast<const char*>(data), size});
  return 0;
}
