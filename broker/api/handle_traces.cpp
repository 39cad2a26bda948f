#include <algorithm>
#include <charconv>
#include <tuple>

#include "base/utf8.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/trace_elsewhere.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

constexpr const char* trace_hint = R"({"clientId": "c1", "durationS": 60, "payloadBytes": 0})";

void fill(const operate::trace& from, Trace& to, uint64_t now_ms) {
  to.set_id(static_cast<uint32_t>(from.id()));
  to.set_client_id(clean(from.request().client_id));
  const uint64_t left = from.over(now_ms) ? 0 : from.ends_ms() - now_ms;
  to.set_remaining_s(static_cast<double>(left) / 1000);
  to.set_events_max(from.request().events_max);
  to.set_payload_bytes(from.request().payload_bytes);
  to.set_over(from.over(now_ms));
}

void fill(const operate::trace_event& from, bool payloads, TraceEvent& to) {
  to.set_number(static_cast<double>(from.number));
  to.set_at_ms(static_cast<double>(from.at_ms));
  to.set_what(from.what);
  to.set_packet(from.packet);
  to.set_topic(clean(from.topic));
  if (from.qos >= 0) to.set_qos(static_cast<uint32_t>(from.qos));
  to.set_retain(from.retain);
  to.set_dup(from.dup);
  to.set_packet_id(from.packet_id);
  to.set_bytes(static_cast<double>(from.bytes));
  to.set_reason(clean(from.reason));
  to.set_detail(clean(from.detail));
  if (!payloads || from.packet != "PUBLISH") return;
  if (clean(from.payload) == from.payload)
    to.set_payload(from.payload);
  else
    to.set_payload_base64(from.payload);
}

task<Trace> start_trace(provider& p, request r, TraceRequest in) {
  if (in.client_id().empty()) co_return error_response(400, "clientId is missing", trace_hint);
  if (!(in.duration_s() >= 0 && in.duration_s() <= 604'800))
    co_return error_response(400, "durationS must be from 1 to 604800", trace_hint);
  if (!(in.events_max() >= 0 && in.events_max() <= 1e6))
    co_return error_response(400, "eventsMax must be from 1 to 1000000", trace_hint);
  operate::trace_request q;
  q.client_id = in.client_id();
  if (in.duration_s() > 0)
    q.milliseconds = std::max<uint64_t>(1, static_cast<uint64_t>(in.duration_s() * 1000));
  if (in.events_max() > 0) q.events_max = static_cast<uint32_t>(in.events_max());
  q.payload_bytes = in.payload_bytes();
  const auto t = p.start_trace(std::move(q));
  if (!t.ok()) {
    const bool twice = absl::IsAlreadyExists(t.status());
    co_return error_response(twice ? 409 : 429, std::string(t.status().message()),
                             "GET /api/v1/traces lists them; DELETE /api/v1/traces/{id} ends one");
  }
  Trace out;
  fill(**t, out, p.monotonic_ms());
  // The caller may let its client act as soon as it has the response. The trace exists even if the
  // session is too slow to confirm it.
  std::ignore = co_await attempt(p.clients->attach_trace(*t));
  if (!r.from_node) co_await trace_elsewhere(p, to_request_json(in), *t);
  co_return out;
}

operate::trace_ptr find_trace(const provider& p, const request& r) {
  const std::string& text = r.parameters.at("id");
  uint64_t id = 0;
  const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), id);
  if (ec != std::errc{} || end != text.data() + text.size()) return nullptr;
  return p.traces->get(id);
}

failure not_there() {
  return error_response(404, "there is no such trace", "GET /api/v1/traces lists them");
}

TraceEvents page_of(const operate::trace& t, uint64_t after, size_t max, uint64_t now_ms,
                    bool with_payloads) {
  const auto page = t.read(after, max, now_ms);
  TraceEvents out;
  for (const auto& e : page.events) fill(e, with_payloads, *out.add_events());
  out.set_next(static_cast<double>(page.next));
  out.set_lost(static_cast<double>(page.lost));
  out.set_over(page.over);
  return out;
}

task<TraceEvents> list_trace_events(provider& p, request r) {
  const uint64_t after = r.number("after");
  const uint64_t wait_ms = r.number("wait");
  const auto t = find_trace(p, r);
  if (!t) co_return not_there();
  if (const uint64_t now = p.monotonic_ms(); wait_ms > 0 && !t->over(now))
    co_await callback<>([&](auto& done) {
      const uint64_t ticket = t->wait(after, now, done);
      if (ticket == 0) return;
      const auto end = [t, ticket] { t->wake_up(ticket); };
      p.after(std::chrono::milliseconds(std::min(wait_ms, t->ends_ms() - now)), end);
      *r.on_hang_up = end;
    });
  const bool with_payloads = t->request().payload_bytes > 0 && r.by.is != role::viewer;
  co_return page_of(*t, after, r.number("max"), p.monotonic_ms(), with_payloads);
}

task<Traces> list_traces(provider& p, request) {
  Traces out;
  for (const auto& t : p.traces->all()) fill(*t, *out.add_traces(), p.monotonic_ms());
  co_return out;
}

task<Done> end_trace(provider& p, request r) {
  const auto t = find_trace(p, r);
  if (!t || !p.traces->end(t->id())) co_return not_there();
  co_return counted(1);
}

}  // namespace

void add_traces(router& r, provider& p) {
  r.add("POST", "/api/v1/traces", right::operate, with(p, start_trace))
      .describe("Starts a trace.", {201})
      .body("clientId", trace_hint);
  r.add("GET", "/api/v1/traces", right::read, with(p, list_traces)).describe("The traces.");
  r.add("GET", "/api/v1/traces/{id}/events", right::read, with(p, list_trace_events))
      .describe("The events of a trace. A viewer gets no payloads.")
      .query({param::position("after", 0, 1ull << 53)
                  .about("Only events with a higher sequence number."),
              param::page_size(), param::wait_ms(30'000)});
  r.add("DELETE", "/api/v1/traces/{id}", right::operate, with(p, end_trace))
      .describe("Ends a trace.");
}

}  // namespace dunlin::api
