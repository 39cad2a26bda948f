#include "rules/inbound/commands.hpp"

#include <algorithm>

#include "rules/mapping.hpp"

namespace dunlin::rules {
namespace {

std::optional<inbound_command> to_command(const queue_message& m, const proto::Rule& r) {
  constexpr std::string_view p2p = "/p2p/";
  if (!m.unreadable.empty() ||
      std::ranges::count(m.properties, unreadable_property, &property::first) > 0)
    return std::nullopt;
  queue_message copy = m;
  std::erase_if(copy.properties,
                [](const property& p) { return p.first == "qoslevel" || p.first == "mqttRetain"; });
  auto mapped = from_queue(std::move(copy), r.topic(), /*now_ms=*/m.born_ms);
  auto* message = std::get_if<inbound_message>(&mapped);
  if (!message || !second_topic(message->topic).starts_with(p2p)) return std::nullopt;
  const auto value_of = [&m](std::string_view name) {
    const auto at = std::ranges::find(m.properties, name, &property::first);
    return at == m.properties.end() ? std::nullopt : std::optional(at->second);
  };
  std::string client_id(second_topic(message->topic).substr(p2p.size()));
  return inbound_command{std::move(*message),
                         std::move(client_id),
                         value_of("dunlinCommandId").value_or(m.message_id),
                         value_of("dunlinCommandKey").value_or(""),
                         value_of("dunlinCommandRequires").value_or(""),
                         m.born_ms,
                         value_of("dunlinCommandUser"),
                         value_of("dunlinCommandAttemptsMax")};
}

}  // namespace

command_batch take_commands(std::vector<queue_message>& messages, const proto::Rule& r) {
  command_batch b;
  if (!r.commands()) return b;
  for (queue_message& m : std::exchange(messages, {})) {
    auto c = to_command(m, r);
    (c ? b.deliveries : messages).push_back(std::move(m));
    if (c) b.commands.push_back(std::move(*c));
  }
  return b;
}

verdict settle(command_batch& b, const std::vector<command_result>& results, const proto::Rule& r,
               int64_t now_ms) {
  verdict v;
  command_batch all = std::exchange(b, {});
  for (size_t i = 0; i < results.size(); ++i) {
    queue_message& m = all.deliveries[i];
    switch (results[i].what) {
      case command_result::kind::stored:
        ++v.met;
        v.ack.push_back(std::move(m));
        break;
      case command_result::kind::rejected:
        v.dead.push_back(as_dead_letter(std::move(m), r, results[i].error, now_ms));
        break;
      case command_result::kind::deferred:
        b.commands.push_back(std::move(all.commands[i]));
        b.deliveries.push_back(std::move(m));
        if (!b.error.empty()) break;
        b.error = results[i].error;
        b.device_backlog = results[i].device_backlog;
    }
  }
  return v;
}

}  // namespace dunlin::rules
