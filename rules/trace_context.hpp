// Copies the W3C trace context between MQTT user properties and the headers or properties of HTTP,
// Kafka and RocketMQ. Both functions do nothing without opentelemetry.endpoint.
//
//   copy_trace_context(request.headers, message.user_properties);
#pragma once

#include <atomic>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/control_characters.hpp"
#include "base/utf8.hpp"

namespace dunlin::rules {

inline std::atomic<bool> copies_trace_context{false};  // set when the node starts

// Calls add(name, value) for the first traceparent and tracestate that every protocol can carry.
template <class Pairs, class Add>
void for_each_trace_field(const Pairs& from, const Add& add) {
  constexpr size_t value_bytes_max = 1024;
  if (!copies_trace_context.load(std::memory_order_relaxed)) return;
  for (const std::string_view wanted : {"traceparent", "tracestate"})
    for (const auto& [name, value] : from) {
      if (name != wanted) continue;
      if (!value.empty() && value.size() <= value_bytes_max && !has_control_character(value) &&
          utf8_valid(value))
        add(wanted, std::string_view(value));
      break;
    }
}

// A context that the user properties already have stays.
template <class Pairs>
void copy_trace_context(const Pairs& from, std::vector<std::pair<std::string, std::string>>& to) {
  bool has_own = false;
  for_each_trace_field(
      to, [&](std::string_view name, std::string_view) { has_own |= name == "traceparent"; });
  if (has_own) return;
  for_each_trace_field(
      from, [&](std::string_view name, std::string_view value) { to.emplace_back(name, value); });
}

}  // namespace dunlin::rules
