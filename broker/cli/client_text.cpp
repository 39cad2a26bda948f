#include "broker/cli/client_text.hpp"

#include <algorithm>

#include "broker/cli/text.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::commands {
namespace {

std::string or_none(const std::string& s) { return s.empty() ? "-" : printable(s); }

std::string expiry(double s) {
  constexpr double never = 4'294'967'295.0;
  if (s >= never) return "never expires";
  return s <= 0 ? "ends with its connection"
                : "ends " + duration(s * 1000) + " after its connection";
}

// Of a Client or ClientEvents.
template <class Message>
std::string drops_text(const Message& m) {
  std::string count = number(m.dropped()) + " messages";
  if (!m.has_last_drop_reason()) return count;
  return count + ", last: " + printable(m.last_drop_reason()) + " at " + utc(m.last_drop_at_ms());
}

std::string options(const api::Subscription& s) {
  std::string out;
  const auto add = [&](const std::string& what) { out += (out.empty() ? "" : ", ") + what; };
  if (s.no_local()) add("no local");
  if (s.retain_as_published()) add("retain as published");
  if (s.retain_handling() == 1) add("retained messages only for a new subscription");
  if (s.retain_handling() == 2) add("no retained messages");
  if (s.id()) add("ID " + std::to_string(s.id()));
  return out.empty() ? "-" : out;
}

// What keeps messages from the client, or the client from sending.
std::string state(const api::Client& c) {
  std::string out = c.connected() ? "connected" : "offline";
  if (c.slow()) out += ", slow";
  if (c.holds_publishers()) out += ", causes back-pressure on its publishers";
  if (c.held()) out += ", paused by back-pressure";
  return out;
}

void sort(std::vector<api::Client>& all) {
  std::sort(all.begin(), all.end(), [](const api::Client& a, const api::Client& b) {
    return a.client_id() < b.client_id();
  });
}

std::string why_events_are_missing(const std::string& source) {
  if (source == "(history)") return "the history is unavailable: events may be missing\n";
  if (source == "(history limit)")
    return "the history reached a limit in this period: events may be missing. Hint: the log event "
           "history_events_dropped\n";
  if (source == "(database)")
    return "the database is unavailable: the session's dropped messages may be missing\n";
  return "node " + printable(source) + " did not respond: its events are missing\n";
}

std::string missing_events(const api::ClientEvents& all) {
  std::string out = all.has_next() ? "there are older events. Hint: --max\n" : "";
  for (const auto& source : all.not_heard()) out += why_events_are_missing(source);
  return out;
}

}  // namespace

std::string client_text(const api::Client& c) {
  std::vector<row> rows{{"client", printable(c.client_id())}, {"state", state(c)}};
  const auto add = [&](const char* name, std::string value) {
    rows.push_back({name, std::move(value)});
  };
  add("node", or_none(c.node()));
  if (c.connected()) add("address", printable(c.address()) + ", listener " + or_none(c.listener()));
  add("user", or_none(c.user_name()));
  if (!c.version().empty())  // the database does not keep it
    add("protocol", "MQTT " + c.version() +
                        (c.connected() ? c.keep_alive_s() > 0
                                             ? ", keep-alive " + number(c.keep_alive_s()) + " s"
                                             : ", no keep-alive"
                                       : ""));
  add("session", expiry(c.session_expiry_s()));
  add("queued", number(c.queued_messages()) + " messages (" + bytes(c.queued_bytes()) + ")");
  add("in flight", number(c.in_flight()) + " messages");
  add("unsent", bytes(c.unsent_bytes()));
  if (c.dropped() > 0)
    add("dropped", drops_text(c) + " (dunlin clients events " + printable(c.client_id()) + ")");
  add("subscriptions", number(c.subscriptions()));
  if (c.filters().empty()) return table(rows);
  std::vector<row> filters;
  for (const auto& s : c.filters())
    filters.push_back({printable(s.filter()), std::to_string(s.qos()), options(s)});
  std::sort(filters.begin(), filters.end());
  filters.insert(filters.begin(), {"filter", "QoS", "options"});
  return table(rows) + '\n' + table(filters);
}

std::string events_text(const api::ClientEvents& all) {
  const std::string missing = missing_events(all);
  std::string summary = all.has_last_seen_ms()
                            ? "\nlast connect or disconnect: " + utc(all.last_seen_ms()) + '\n'
                            : "";
  if (all.dropped() > 0) summary += "\nthe session has lost " + drops_text(all) + '\n';
  if (all.events().empty() && !(missing.empty() && summary.empty()))
    return missing + "no events were found\n" + summary;
  if (all.events().empty()) return "no node has events for this client\n";
  std::vector<row> rows{{"time", "node", "event", "reason", "detail"}};
  for (const auto& e : all.events())
    rows.push_back(
        {utc(e.at_ms()), or_none(e.node()),
         e.has_count() ? number(e.count()) + " messages dropped" : e.what(), or_none(e.reason()),
         printable(e.has_message_id() ? e.message_id() + " on " + e.topic() : e.detail())});
  return missing + table(rows) + summary;
}

std::string message_events_text(const api::ClientEvents& all) {
  if (all.events().empty())
    return missing_events(all) +
           "the history has no events for this message. Hint: history.topics\n";
  std::vector<row> rows{{"time", "node", "event", "reason", "client", "topic"}};
  for (const auto& e : all.events())
    rows.push_back({utc(e.at_ms()), or_none(e.node()), e.what(), or_none(e.reason()),
                    or_none(e.client_id()), printable(e.topic())});
  return missing_events(all) + table(rows);
}

std::string pending_text(const api::PendingMessages& all, double now_ms) {
  const auto state_of = [now_ms](const api::PendingMessage& m) -> std::string {
    if (m.in_flight()) return "in flight";
    return m.has_expires_ms() && m.expires_ms() <= now_ms ? "expired" : "queued";
  };
  if (all.total() == 0) return "the session's queue is empty\n";
  std::vector<row> rows{{"state", "topic", "QoS", "payload", "published", "expires", "message ID"}};
  for (const auto& m : all.messages())
    rows.push_back({state_of(m), printable(m.topic()), std::to_string(m.qos()),
                    bytes(m.payload_bytes()), m.has_published_ms() ? utc(m.published_ms()) : "-",
                    m.has_expires_ms() ? utc(m.expires_ms()) : "never", or_none(m.message_id())});
  const double more = all.total() - all.messages_size();
  return table(rows) + (more > 0 ? "and " + number(more) + " more\n" : "");
}

std::string clients_text(std::vector<api::Client> all) {
  sort(all);
  std::vector<row> rows{{"client", "node", "connected", "address", "listener", "user", "protocol",
                         "subscriptions", "queued"}};
  for (const auto& c : all)
    rows.push_back({printable(c.client_id()), or_none(c.node()), c.connected() ? "yes" : "no",
                    or_none(c.address()), or_none(c.listener()), or_none(c.user_name()),
                    or_none(c.version()), number(c.subscriptions()), number(c.queued_messages())});
  return table(rows);
}

std::string subscribers_text(std::vector<api::Client> all, const api::Rules& rules,
                             const std::string& topic) {
  sort(all);
  std::vector<row> rows;
  for (const auto& c : all)
    for (const auto& s : c.filters())
      rows.push_back({printable(c.client_id()), printable(s.filter()), std::to_string(s.qos()),
                      c.connected() ? "yes" : "no", or_none(c.node())});
  for (const auto& r : rules.rules()) {
    if (r.type() != "outbound") continue;
    if (r.topics().empty() && (topic + '/').starts_with(r.topic() + '/'))
      rows.push_back({"rule " + r.id(), r.topic() + "/#"});
    for (const auto& filter : r.topics())
      if (mqtt::matches(r.local_prefix() + filter, topic))
        rows.push_back({"rule " + r.id(), printable(r.local_prefix() + filter)});
  }
  if (rows.empty()) return {};
  rows.insert(rows.begin(), {"client", "filter", "QoS", "connected", "node"});
  return table(rows);
}

}  // namespace dunlin::commands
