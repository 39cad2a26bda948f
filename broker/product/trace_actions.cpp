// What happened to a client or a message: from the history or from a running trace.
#include <absl/strings/numbers.h>
#include <absl/time/time.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <deque>

#include "broker/product/actions.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

// "2021-05-21 15:51:54.867", in UTC.
std::string to_time(double ms) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%E3S", absl::FromUnixMillis(static_cast<int64_t>(ms)),
                          absl::UTCTimeZone());
}

// The product's fixed text for why a connection was refused or has ended, if it has one.
std::string action_info_of(const api::ClientEvent& e) {
  constexpr std::pair<std::string_view, const char*> known[] = {
      {"session_taken_over", "clientId conflict"},     {"keep_alive_timeout", "no heart"},
      {"bad_user_name_or_password", "not authorized"}, {"banned", "not authorized"},
      {"malformed_packet", "invalid param"},           {"protocol_error", "invalid param"},
      {"client_identifier_not_valid", "invalid param"}};
  if (e.detail().starts_with("by the client") || e.detail().ends_with("closed by the peer"))
    return "closed by client";
  if (e.detail().starts_with("by the network")) return "Socket IOException";
  if (e.reason() == "not_authorized")
    return e.what() == "refused" ? "not authorized" : "resource auth failed";
  for (const auto& [reason, info] : known)
    if (e.reason() == reason) return info;
  return e.detail().empty() ? e.reason() : e.detail();
}

void add_device_actions(const api::ClientEvent& e, DeviceTrace& out) {
  const auto add = [&](const std::string& action, const std::string& info) {
    DeviceTrace::One& to = *out.add_device_info_list();
    to.set_time(to_time(e.at_ms()));
    to.set_action(action);
    to.set_channel_id(e.channel_id());
    to.set_action_code("mqtt.trace.action." + action);
    to.set_action_info(info);
  };
  if (e.what() == "connected") add("connect", "accepted");
  if (e.what() == "refused") add("connect", action_info_of(e));
  if (e.what() != "disconnected") return;
  if (e.detail().starts_with("by the client")) add("disconnect", "disconnected by client");
  add("close", action_info_of(e));
}

struct message_action {
  const char *name, *code, *info;

  void fill(MessageTrace::One& to) const {
    to.set_action(name);
    to.set_action_code(std::string("mqtt.trace.action.msg.") + code);
    to.set_action_info(info);
  }
};
constexpr message_action pub_mqtt{"pub_mqtt", "pub.mqtt", "Pub From Mqtt Client"};
constexpr message_action pub_mq{"pub_mq", "pub.mq", "Pub From MQ"};
constexpr message_action push_online{"sub", "sub", "Push To Mqtt Client"};
constexpr message_action push_offline{"push_offline", "push.offline",
                                      "Push Offline Msg To Mqtt Client"};

// Of the events `published` and `sent`.
void fill(const api::ClientEvent& from, MessageTrace::One& to) {
  to.set_time(to_time(from.at_ms()));
  to.set_msg_id(from.message_id());
  if (from.what() == "published" && from.reason() != "client") return pub_mq.fill(to);
  to.set_client_id(from.client_id());
  if (from.what() == "published") return pub_mqtt.fill(to);
  (from.reason() == "predates_connection" ? push_offline : push_online).fill(to);
}

// The part of all events that a call asks for.
struct window {
  double begin_ms = 0, end_ms = 0;
  uint32_t page = 0, size = 0;
  bool reverse = false;

  bool has(double ms) const { return ms >= begin_ms && ms <= end_ms; }
  // Leaves only the page in `all`, which is the list of `answer`.
  void cut(auto& answer, auto& all) const {
    answer.set_current_page(page);
    answer.set_page_size(size);
    answer.set_total(all.size());
    if (reverse) std::reverse(all.pointer_begin(), all.pointer_end());
    const auto end_of = [&](int64_t pages) {
      return all.begin() + std::min<int64_t>(pages * size, all.size());
    };
    all.erase(end_of(page), all.end());
    all.erase(all.begin(), end_of(page - 1));
  }
};

api::result<window> read_window(const exchange& x, bool has_pages = true) {
  window w{.reverse = x["Reverse"] == "true" || x["Reverse"] == "True"};
  if (absl::SimpleAtod(x["BeginTime"], &w.begin_ms) && absl::SimpleAtod(x["EndTime"], &w.end_ms) &&
      (!has_pages || (absl::SimpleAtoi(x["CurrentPage"], &w.page) && w.page >= 1 &&
                      absl::SimpleAtoi(x["PageSize"], &w.size) && w.size >= 1 && w.size <= 100)))
    return w;
  return wrong_parameter(
      "times must be in milliseconds since the Unix epoch, CurrentPage at least 1, "
      "and PageSize from 1 to 100");
}

using event_filter = std::function<bool(const api::ClientEvent&)>;  // empty: all

// Reads the pages of a route of events, from the latest one back, since Total needs them all.
task<std::deque<api::ClientEvent>> read_events(const exchange& x, std::string path,
                                               std::string query, event_filter is_wanted = {}) {
  constexpr size_t events_max = 10'000, pages_max = 1000;
  std::deque<api::ClientEvent> all;
  std::string from;
  for (size_t pages = 0; pages < pages_max && all.size() < events_max; ++pages) {
    const auto page = co_await x.ask_query<api::ClientEvents>(path, query + from);
    if (std::count(page.not_heard().begin(), page.not_heard().end(), "(history)") > 0)
      co_return refusal(503, "ServiceUnavailable", "the history cannot be read");
    for (auto e = page.events().rbegin(); e != page.events().rend(); ++e)
      if (!is_wanted || is_wanted(*e)) all.push_front(*e);
    if (page.next().empty()) co_return all;
    from = "&from=" + page.next();
  }
  co_return wrong_parameter(
      "there are more than 10000 events between BeginTime and EndTime; shorten the interval");
}

std::string events_path(const char* of, const std::string& id) {
  return std::string("/api/v1/") + of + '/' + api::percent_encode(id) + "/events";
}

std::string events_query(const window& w) {
  const auto text = [](double ms) {
    return std::to_string(static_cast<int64_t>(ms > 0 ? std::min(ms, 1e15) : 0));
  };
  return "max=1000&sinceMs=" + text(w.begin_ms) + "&untilMs=" + text(w.end_ms);
}

task<DeviceTrace> trace_device(const exchange& x) {
  const auto w = read_window(x);
  if (!w) co_return w.error();
  const auto all = co_await read_events(x, events_path("clients", x["ClientId"]), events_query(*w));
  DeviceTrace out;
  for (const auto& e : all)
    if (w->has(e.at_ms())) add_device_actions(e, out);
  w->cut(out, *out.mutable_device_info_list());
  co_return out;
}

task<MessageTrace> messages_in_history(const exchange& x, window w) {
  const auto all = co_await read_events(x, events_path("clients", x["ClientId"]),
                                        events_query(w) + "&messages=true");
  MessageTrace out;
  for (const auto& e : all)
    if (e.what() == "sent" || (e.what() == "published" && e.reason() == "client"))
      fill(e, *out.add_message_of_client_list());
  co_return out;
}

// QueryMqttTraceMessagePublish and QueryMqttTraceMessageSubscribe.
task<MessageSteps> trace_one_message(const exchange& x) {
  if (!x.has_history())
    co_return refusal(400, "UnsupportedOperation",
                      "The action " + x.given.action +
                          " needs history.enabled and history.topics. Instead, you can trace the "
                          "client that sends or receives the message: `dunlin trace client ID`.");
  for (const char* name : {"InstanceId", "MsgId"})
    if (!x.given.has(name))
      co_return wrong_parameter("the parameter " + std::string(name) + " is missing or empty");
  const bool of_receivers = x.given.action.ends_with("Subscribe");
  const auto w = read_window(x, of_receivers);
  if (!w) co_return w.error();
  const auto is_wanted = [of_receivers, client = x["ClientId"]](const api::ClientEvent& e) {
    return of_receivers ? e.what() == "sent" && (client.empty() || e.client_id() == client)
                        : e.what() == "published";
  };
  const auto all =
      co_await read_events(x, events_path("messages", x["MsgId"]), events_query(*w), is_wanted);
  MessageSteps out;
  for (const auto& e : all) fill(e, *out.add_message_trace_lists());
  if (of_receivers) w->cut(out, *out.mutable_message_trace_lists());
  co_return out;
}

// Messages of MQTT have no ID, so the number of the event stands there.
void fill(const api::TraceEvent& from, MessageTrace::One& to) {
  to.set_time(to_time(from.at_ms()));
  to.set_msg_id(std::to_string(static_cast<uint64_t>(from.number())));
  (from.what() == "in" ? pub_mqtt : push_online).fill(to);
}

task<MessageTrace> messages_in_trace(const exchange& x, window w, uint32_t id) {
  constexpr int page_events = 1000;
  MessageTrace out;
  for (uint64_t after = 0;;) {
    const auto page = co_await x.ask_query<api::TraceEvents>(
        "/api/v1/traces/" + std::to_string(id) + "/events",
        "max=" + std::to_string(page_events) + "&after=" + std::to_string(after));
    for (const auto& e : page.events()) {
      if (e.packet() != "PUBLISH" || !w.has(e.at_ms())) continue;
      auto& one = *out.add_message_of_client_list();
      one.set_client_id(x["ClientId"]);
      fill(e, one);
    }
    const bool has_more =
        page.events_size() == page_events && page.events().rbegin()->at_ms() <= w.end_ms;
    if (!has_more) co_return out;
    after = static_cast<uint64_t>(page.next());
  }
}

// Gives the ID of the client's newest trace.
task<std::optional<uint32_t>> find_newest_trace(const exchange& x) {
  const auto all = co_await x.ask<api::Traces>("GET", "/api/v1/traces");
  std::optional<uint32_t> newest;
  for (const auto& t : all.traces())
    if (t.client_id() == x["ClientId"] && t.id() > newest.value_or(0)) newest = t.id();
  co_return newest;
}

// A trace comes first, since it has all topics. Without a trace or history, an empty list
// would look like a client without messages.
task<MessageTrace> trace_messages(const exchange& x) {
  auto w = read_window(x);
  if (!w) co_return w.error();
  // A busy client may add events faster than they are read.
  w->end_ms = std::min(w->end_ms, static_cast<double>(x.node.now_ms()));
  const std::optional<uint32_t> trace = co_await find_newest_trace(x);
  if (!trace && !x.has_history())
    co_return refusal(404, "ResourceNotFound",
                      "the node records the messages of a client only while a trace runs: `dunlin "
                      "trace client ID` starts one");
  MessageTrace out;
  if (trace) out = co_await messages_in_trace(x, *w, *trace);
  if (out.message_of_client_list().empty() && x.has_history())
    out = co_await messages_in_history(x, *w);
  w->cut(out, *out.mutable_message_of_client_list());
  co_return out;
}

}  // namespace

std::vector<action> trace_actions() {
  const std::vector<const char*> needs = {"InstanceId", "ClientId",    "BeginTime",
                                          "EndTime",    "CurrentPage", "PageSize"};
  return {{"QueryMqttTraceDevice", needs, trace_device, {"Reverse"}},
          {"QueryMqttTraceMessageOfClient", needs, trace_messages, {"Reverse"}},
          {"QueryMqttTraceMessagePublish", {}, trace_one_message},
          {"QueryMqttTraceMessageSubscribe", {}, trace_one_message, {"ClientId", "Reverse"}}};
}

}  // namespace dunlin::product
