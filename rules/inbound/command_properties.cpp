#include "rules/inbound/command_properties.hpp"

#include <algorithm>

#include "base/control_characters.hpp"
#include "base/utf8.hpp"
#include "rules/mapping.hpp"
#include "rules/trace_context.hpp"

namespace dunlin::rules {
namespace {

constexpr std::string_view command_id_name = "dunlinCommandId",
                           command_key_name = "dunlinCommandKey";
constexpr size_t receipt_field_bytes_max = 4096;

std::optional<std::string> property_value(const queue_message& m, std::string_view name) {
  const auto at = std::ranges::find(m.properties, name, &property::first);
  return at == m.properties.end() ? std::nullopt : std::optional(at->second);
}

std::optional<std::string> addressee_of(std::string_view topic) {
  constexpr std::string_view p2p = "/p2p/";
  if (!second_topic(topic).starts_with(p2p)) return std::nullopt;
  return std::string(second_topic(topic).substr(p2p.size()));
}

// What made a command invalid must not make a backend reject its receipt.
std::string receipt_text(std::string_view given) {
  std::string text(given.substr(0, receipt_field_bytes_max));
  if (!utf8_valid(text) || has_control_character(text))
    std::ranges::replace_if(
        text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

}  // namespace

std::optional<inbound_command> to_command(const queue_message& m, const proto::Rule& r) {
  auto client_id = addressee_of(topic_from_queue(m, r.topic()));
  if (!client_id) return std::nullopt;
  inbound_command c{{},
                    std::move(*client_id),
                    property_value(m, command_id_name).value_or(m.message_id),
                    property_value(m, command_key_name).value_or(""),
                    property_value(m, "dunlinCommandRequires").value_or(""),
                    m.born_ms,
                    property_value(m, "dunlinCommandUser"),
                    property_value(m, "dunlinCommandAttemptsMax"),
                    m.unreadable};
  if (!c.fault.empty()) return c;
  queue_message copy = m;
  std::erase_if(copy.properties,
                [](const property& p) { return p.first == "qoslevel" || p.first == "mqttRetain"; });
  auto mapped = from_queue(std::move(copy), r.topic(), /*now_ms=*/m.born_ms);
  if (auto* wrong = std::get_if<unmappable>(&mapped))
    c.fault = std::move(wrong->reason);
  else
    c.message = std::move(std::get<inbound_message>(mapped));
  return c;
}

std::optional<failed_command> receipt_for(const queue_message& m, const proto::Rule& r,
                                          failed_command::kind what, std::string_view reason) {
  if (!r.commands()) return std::nullopt;
  const std::string topic = topic_from_queue(m, r.topic());
  const auto client_id = addressee_of(topic), id = property_value(m, command_id_name);
  if (!client_id && !id) return std::nullopt;
  using kind = failed_command::kind;
  // An earlier delivery may have reached a device.
  if (m.attempt > 1 && (what == kind::expired || what == kind::dropped)) {
    if (what == kind::expired) reason = "expired";
    what = kind::unconfirmed;
  }
  const std::string shown = property_value(m, "mqttRealTopic").value_or("");
  failed_command f{
      .what = what,
      .reason = receipt_text(reason),
      .client_id = receipt_text(client_id.value_or("")),
      .id = id.value_or(m.message_id).substr(0, receipt_field_bytes_max),
      .topic = receipt_text(shown.empty() ? topic : shown),
      .key = property_value(m, command_key_name).value_or("").substr(0, receipt_field_bytes_max),
      .born_ms = m.born_ms};
  std::ranges::replace_if(
      f.topic, [](char c) { return c == '+' || c == '#'; }, '?');
  for_each_trace_field(m.properties, [&f](std::string_view name, std::string_view value) {
    (name == "traceparent" ? f.traceparent : f.tracestate) = value;
  });
  return f;
}

}  // namespace dunlin::rules
