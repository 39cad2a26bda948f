// What happened to a client, and which messages it sent and got while a trace ran.
#include <absl/strings/numbers.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <ctime>

#include "broker/api/http/proto_json.hpp"
#include "broker/product/actions.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

// "2021-05-21 15:51:54.867", in UTC.
std::string to_time(double ms) {
  const auto s = static_cast<std::time_t>(ms / 1000);
  std::tm parts{};
  ::gmtime_r(&s, &parts);
  char text[64];
  const size_t n = std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &parts);
  std::snprintf(text + n, sizeof text - n, ".%03d", static_cast<int>(std::fmod(ms, 1000)));
  return text;
}

void fill(const api::ClientEvent& from, DeviceTrace::One& to) {
  const bool comes = from.what() == "connected" || from.what() == "refused";
  const std::string action = comes ? "connect" : "disconnect";
  to.set_time(to_time(from.at_ms()));
  to.set_action(action);
  to.set_channel_id(from.channel_id());
  to.set_action_code("mqtt.trace.action." + action);
  to.set_action_info(from.what() == "connected" ? "accepted"
                     : from.detail().empty()    ? from.reason()
                                                : from.detail());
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
std::optional<window> read_window(const exchange& x) {
  window w{.reverse = x["Reverse"] == "true" || x["Reverse"] == "True"};
  if (absl::SimpleAtod(x["BeginTime"], &w.begin_ms) && absl::SimpleAtod(x["EndTime"], &w.end_ms) &&
      absl::SimpleAtoi(x["CurrentPage"], &w.page) && w.page >= 1 &&
      absl::SimpleAtoi(x["PageSize"], &w.size) && w.size >= 1 && w.size <= 100)
    return w;
  x.refuse(
      wrong_parameter("times must be in milliseconds since the Unix epoch, CurrentPage at least 1, "
                      "and PageSize from 1 to 100"));
  return {};
}

void trace_device(const exchange_ptr& x) {
  const auto wanted = read_window(*x);
  if (!wanted) return;
  const std::string path = "/api/v1/clients/" + api::percent_encode((*x)["ClientId"]) + "/events";
  x->ask_query("GET", path, "max=1000", [x, w = *wanted](const std::string& body) {
    api::ClientEvents all;
    api::from_answer(body, all);
    DeviceTrace out;
    for (const auto& e : all.events())
      if (w.has(e.at_ms()) && e.what() != "messages_dropped" && e.what() != "session_ended")
        fill(e, *out.add_device_info_list());
    w.cut(out, *out.mutable_device_info_list());
    x->answer(out);
  });
}

// Messages of MQTT have no ID, so the number of the event stands there.
void fill(const api::TraceEvent& from, MessageTrace::One& to) {
  const bool published = from.what() == "in";
  to.set_time(to_time(from.at_ms()));
  to.set_msg_id(std::to_string(static_cast<uint64_t>(from.number())));
  to.set_action(published ? "pub_mqtt" : "sub");
  to.set_action_code(published ? "mqtt.trace.action.msg.pub.mqtt" : "mqtt.trace.action.msg.sub");
  to.set_action_info(published ? "Pub From Mqtt Client" : "Push To Mqtt Client");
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
        w.cut(*out, *out->mutable_message_of_client_list());
        x->answer(*out);
      });
}

// Without a trace, an empty list would look like a client without messages.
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
          {"QueryMqttTraceMessageOfClient", needs, trace_messages, {"Reverse"}}};
}

}  // namespace dunlin::product
