// What happened to a client or a message: from the history or from a running trace.
#include <absl/strings/numbers.h>
#include <absl/time/time.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <deque>

#include "broker/api/http/proto_json.hpp"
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

// Nothing: the call is refused.
std::optional<window> read_window(const exchange& x, bool has_pages = true) {
  window w{.reverse = x["Reverse"] == "true" || x["Reverse"] == "True"};
  if (absl::SimpleAtod(x["BeginTime"], &w.begin_ms) && absl::SimpleAtod(x["EndTime"], &w.end_ms) &&
      (!has_pages || (absl::SimpleAtoi(x["CurrentPage"], &w.page) && w.page >= 1 &&
                      absl::SimpleAtoi(x["PageSize"], &w.size) && w.size >= 1 && w.size <= 100)))
    return w;
  x.refuse(
      wrong_parameter("times must be in milliseconds since the Unix epoch, CurrentPage at least 1, "
                      "and PageSize from 1 to 100"));
  return {};
}

// Reads the pages of a route of events, from the latest one back, since Total needs them all.
struct event_reader {
  using events = std::deque<api::ClientEvent>;
  static constexpr size_t events_max = 10'000, pages_max = 1000;

  exchange_ptr x;
  std::string path, query;
  std::function<void(const events&)> then;
  std::function<bool(const api::ClientEvent&)> is_wanted = {};  // empty: all
  std::shared_ptr<events> all = std::make_shared<events>();

  void read(const std::string& from = "", size_t pages = 1) const {
    x->ask_query("GET", path, query + from, [self = *this, pages](const std::string& body) {
      api::ClientEvents page;
      api::from_answer(body, page);
      if (std::count(page.not_heard().begin(), page.not_heard().end(), "(history)") > 0)
        return self.x->refuse({503, "ServiceUnavailable", "the history cannot be read"});
      for (auto e = page.events().rbegin(); e != page.events().rend(); ++e)
        if (!self.is_wanted || self.is_wanted(*e)) self.all->push_front(*e);
      if (page.next().empty()) return self.then(*self.all);
      if (self.all->size() >= events_max || pages == pages_max)
        return self.x->refuse(
            wrong_parameter("there are more than 10000 events between BeginTime and EndTime; "
                            "shorten the interval"));
      self.read("&from=" + page.next(), pages + 1);
    });
  }
};

std::string events_path(const char* of, const std::string& id) {
  return std::string("/api/v1/") + of + '/' + api::percent_encode(id) + "/events";
}

std::string events_query(const window& w) {
  const auto text = [](double ms) {
    return std::to_string(static_cast<int64_t>(ms > 0 ? std::min(ms, 1e15) : 0));
  };
  return "max=1000&sinceMs=" + text(w.begin_ms) + "&untilMs=" + text(w.end_ms);
}

void trace_device(const exchange_ptr& x) {
  const auto wanted = read_window(*x);
  if (!wanted) return;
  const auto answer = [x, w = *wanted](const event_reader::events& all) {
    DeviceTrace out;
    for (const auto& e : all)
      if (w.has(e.at_ms())) add_device_actions(e, out);
    w.cut(out, *out.mutable_device_info_list());
    x->answer(out);
  };
  event_reader{x, events_path("clients", (*x)["ClientId"]), events_query(*wanted), answer}.read();
}

void trace_messages_in_history(const exchange_ptr& x, const window& w) {
  const auto answer = [x, w](const event_reader::events& all) {
    MessageTrace out;
    for (const auto& e : all)
      if (e.what() == "sent" || (e.what() == "published" && e.reason() == "client"))
        fill(e, *out.add_message_of_client_list());
    w.cut(out, *out.mutable_message_of_client_list());
    x->answer(out);
  };
  event_reader{x, events_path("clients", (*x)["ClientId"]), events_query(w) + "&messages=true",
               answer}
      .read();
}

// QueryMqttTraceMessagePublish and QueryMqttTraceMessageSubscribe.
void trace_one_message(const exchange_ptr& x) {
  if (!x->node->has_history)
    return x->refuse({400, "UnsupportedOperation",
                      "The action " + x->given.action +
                          " needs history.enabled and history.topics. Instead, you can trace the "
                          "client that sends or receives the message: `dunlin trace client ID`."});
  for (const char* name : {"InstanceId", "MsgId"})
    if (!x->given.has(name))
      return x->refuse(
          wrong_parameter("the parameter " + std::string(name) + " is missing or empty"));
  const bool of_receivers = x->given.action.ends_with("Subscribe");
  const auto wanted = read_window(*x, of_receivers);
  if (!wanted) return;
  const auto is_wanted = [of_receivers,
                          client = std::string((*x)["ClientId"])](const api::ClientEvent& e) {
    return of_receivers ? e.what() == "sent" && (client.empty() || e.client_id() == client)
                        : e.what() == "published";
  };
  const auto answer = [x, of_receivers, w = *wanted](const event_reader::events& all) {
    MessageSteps out;
    for (const auto& e : all) fill(e, *out.add_message_trace_lists());
    if (of_receivers) w.cut(out, *out.mutable_message_trace_lists());
    x->answer(out);
  };
  event_reader{x, events_path("messages", (*x)["MsgId"]), events_query(*wanted), answer, is_wanted}
      .read();
}

// Messages of MQTT have no ID, so the number of the event stands there.
void fill(const api::TraceEvent& from, MessageTrace::One& to) {
  to.set_time(to_time(from.at_ms()));
  to.set_msg_id(std::to_string(static_cast<uint64_t>(from.number())));
  (from.what() == "in" ? pub_mqtt : push_online).fill(to);
}

void read_trace(const exchange_ptr& x, const window& w, uint32_t id, uint64_t after,
                const std::shared_ptr<MessageTrace>& out) {
  constexpr int page_events = 1000;
  const std::string query =
      "max=" + std::to_string(page_events) + "&after=" + std::to_string(after);
  x->ask_query(
      "GET", "/api/v1/traces/" + std::to_string(id) + "/events", query,
      [=](const std::string& body) {
        api::TraceEvents page;
        api::from_answer(body, page);
        for (const auto& e : page.events()) {
          if (e.packet() != "PUBLISH" || !w.has(e.at_ms())) continue;
          auto& one = *out->add_message_of_client_list();
          one.set_client_id((*x)["ClientId"]);
          fill(e, one);
        }
        if (page.events_size() == page_events && page.events().rbegin()->at_ms() <= w.end_ms)
          return read_trace(x, w, id, static_cast<uint64_t>(page.next()), out);
        if (out->message_of_client_list().empty() && x->node->has_history)
          return trace_messages_in_history(x, w);
        w.cut(*out, *out->mutable_message_of_client_list());
        x->answer(*out);
      });
}

// A trace comes first, since it has all topics. Without a trace or history, an empty list
// would look like a client without messages.
void trace_messages(const exchange_ptr& x) {
  auto wanted = read_window(*x);
  if (!wanted) return;
  // A busy client may add events faster than they are read.
  wanted->end_ms = std::min(wanted->end_ms, static_cast<double>(x->node->now_ms()));
  x->ask("GET", "/api/v1/traces", "", [x, w = *wanted](const std::string& body) {
    api::Traces all;
    api::from_answer(body, all);
    uint32_t newest = 0;
    for (const auto& t : all.traces())
      if (t.client_id() == (*x)["ClientId"]) newest = std::max(newest, t.id());
    if (newest == 0 && x->node->has_history) return trace_messages_in_history(x, w);
    if (newest == 0)
      return x->refuse(
          {404, "ResourceNotFound",
           "the node records the messages of a client only while a trace runs: `dunlin "
           "trace client ID` starts one"});
    read_trace(x, w, newest, 0, std::make_shared<MessageTrace>());
  });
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
