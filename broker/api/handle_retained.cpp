// Retained messages: which there are, and deleting them.
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/parameters.hpp"
#include "broker/api/routes.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

constexpr size_t shown_payload_bytes_max = size_t{1} << 20;

RetainedMessage describe_retained(const operate::retained_facts& m) {
  RetainedMessage to;
  to.set_topic(clean(m.topic));
  to.set_qos(m.qos);
  to.set_bytes(static_cast<double>(m.bytes));
  if (m.expires_ms) to.set_expires_s(static_cast<double>(*m.expires_ms) / 1000);
  return to;
}

response shown(const operate::retained_page& p) {
  RetainedMessages out;
  for (const auto& m : p.items) *out.add_messages() = describe_retained(m);
  out.set_next(clean(p.next.value_or("")));
  return json_response(out);
}

// Reads the request and calls `go_on` with the messages that it is about.
void find(const retained_provider& p, const request& r, const respond& done, bool filter_needed,
          std::function<void(const operate::retained_page&)> go_on) {
  parameters q(r);
  operate::retained_query what;
  if (const std::string filter = q.text("filter"); !filter.empty() || filter_needed)
    what.filter = filter;
  if (!mqtt::valid_topic_filter(what.filter) || mqtt::parse_shared(what.filter))
    q.fault("filter must be a topic filter, such as sensors/%23 (sensors/#)");
  what.from = q.text("from");
  what.most = q.number("max", 100, 1, 1000);
  q.nothing_else();
  if (q.wrong()) return done(error_response(400, *q.wrong()));
  p.retained(what, [done, go_on = std::move(go_on)](const auto& page) {
    if (!page) return done(error_response(503, "the node did not respond in time", "try again"));
    go_on(*page);
  });
}

void show_retained_message(const retained_provider& p, const request& r, const respond& done) {
  parameters q(r);
  const std::string topic = q.text("topic");
  if (!mqtt::valid_topic_name(topic)) q.fault("topic must be a topic name, without wildcards");
  q.nothing_else();
  if (q.wrong()) return done(error_response(400, *q.wrong()));
  p.retained({.filter = topic, .most = 1, .payload_bytes_max = shown_payload_bytes_max},
             [done](const std::optional<operate::retained_page>& page) {
               if (!page)
                 return done(error_response(503, "the node did not respond in time", "try again"));
               if (page->items.empty())
                 return done(error_response(404, "this topic has no retained message",
                                            "GET /api/v1/retained lists the topics that have one"));
               RetainedMessage out = describe_retained(page->items.front());
               set_body(page->items.front().payload, out);
               done(json_response(out));
             });
}

}  // namespace

void add_retained(router& r, const std::shared_ptr<const retained_provider>& p) {
  r.add("GET", "/api/v1/retained", right::read, [p](const request& q, respond done) {
    find(*p, q, done, false, [done](const auto& page) { done(shown(page)); });
  });
  // Payloads need the same right as a trace.
  r.add("GET", "/api/v1/retained/message", right::operate,
        [p](const request& q, respond done) { show_retained_message(*p, q, done); });
  // Answers with what it has deleted.
  r.add("DELETE", "/api/v1/retained", right::operate, [p](const request& q, respond done) {
    find(*p, q, done, true, [p, done](const auto& page) {
      p->delete_retained(page, [done, deleted = shown(page)] { done(deleted); });
    });
  });
}

}  // namespace dunlin::api
