#include "broker/api/trace_elsewhere.hpp"

#include <tuple>
#include <utility>

#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

constexpr std::chrono::milliseconds retry_every{1000};
constexpr std::chrono::milliseconds start_wait_max{2000};
// The other node waits so long for events. It also notices so late that this trace has ended.
constexpr const char* wait = "2s";

operate::trace_event read(const TraceEvent& e, const std::string& node) {
  operate::trace_event out;
  out.at_ms = static_cast<int64_t>(e.at_ms());
  out.what = e.what();
  out.packet = e.packet();
  out.topic = e.topic();
  if (e.has_qos()) out.qos = static_cast<int>(e.qos());
  out.retain = e.retain();
  out.dup = e.dup();
  out.packet_id = e.packet_id();
  out.bytes = static_cast<uint64_t>(e.bytes());
  out.reason = e.reason();
  out.detail = e.detail();
  if (e.packet().empty()) out.detail += (out.detail.empty() ? "at " : ", at ") + node;
  out.payload = e.has_payload() ? e.payload() : e.payload_base64();
  return out;
}

// The trace at one other node.
struct remote_trace {
  std::string node, body;
  operate::trace_ptr to;
};

// Gives its path at that node, or nothing if it has not started.
task<std::optional<std::string>> start_remote_trace(provider& p, remote_trace t) {
  if (t.to->over(p.monotonic_ms())) co_return std::nullopt;
  const request post{.method = "POST", .path = "/api/v1/traces", .body = t.body};
  const response r = co_await p.cluster->ask(t.node, post);
  Trace started;
  if (r.status != 201 || from_answer(r.body, started)) co_return std::nullopt;
  co_return "/api/v1/traces/" + std::to_string(started.id());
}

// Ends when one of the two traces is over, or the node does not respond.
task<> fetch_remote_events(provider& p, remote_trace t, std::string path) {
  for (uint64_t after = 0;;) {
    request get{.method = "GET", .path = path + "/events"};
    get.query = {{"after", std::to_string(after)}, {"max", "500"}, {"wait", wait}};
    const std::optional<TraceEvents> page = co_await ask_for<TraceEvents>(p, t.node, get);
    if (!page) co_return;
    for (const auto& e : page->events()) t.to->record(read(e, t.node), p.monotonic_ms());
    if (t.to->over(p.monotonic_ms())) break;
    if (page->over()) co_return;
    after = static_cast<uint64_t>(page->next());
  }
  start(p.cluster->ask(t.node, {.method = "DELETE", .path = path}));
}

task<> follow_remote_trace(provider& p, remote_trace t, std::optional<std::string> path) {
  for (;;) {
    if (path) co_await fetch_remote_events(p, t, *path);
    if (t.to->over(p.monotonic_ms())) co_return;
    co_await sleep_for(p, retry_every);
    path = co_await start_remote_trace(p, t);
  }
}

// Ends with the node's first response, and follows the trace in the background.
task<> trace_at_node(provider& p, remote_trace t) {
  const std::optional<std::string> path = co_await start_remote_trace(p, t);
  start(follow_remote_trace(p, t, path));
}

task<> trace_at_other_nodes(provider& p, std::string body, operate::trace_ptr t) {
  const operate::cluster_facts cluster = co_await p.cluster->facts();
  std::vector<task<>> live;
  for (const operate::member_facts& m : cluster.others)
    if (m.standing == "alive")
      live.push_back(trace_at_node(p, {m.name, body, t}));
    else if (m.standing != "left")
      start(trace_at_node(p, {m.name, body, t}));
  co_await when_all(std::move(live));
}

}  // namespace

task<> trace_elsewhere(provider& p, std::string body, operate::trace_ptr t) {
  if (!p.cluster) co_return;
  std::ignore = co_await attempt(
      with_timeout(p, start_wait_max, trace_at_other_nodes(p, std::move(body), std::move(t))));
}

}  // namespace dunlin::api
