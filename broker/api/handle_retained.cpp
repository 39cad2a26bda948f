// Retained messages: which there are, and deleting them.

#include "broker/api/http/proto_json.hpp"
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

response retained_response(const operate::retained_page& p) {
  RetainedMessages out;
  for (const auto& m : p.items) *out.add_messages() = describe_retained(m);
  out.set_next(clean(p.next.value_or("")));
  return json_response(out);
}

constexpr const char* not_a_filter = "must be a topic filter, such as sensors/%23 (sensors/#)";

bool is_plain_filter(std::string_view s) {
  return mqtt::valid_topic_filter(s) && !mqtt::parse_shared(s);
}

operate::retained_query read_retained_query(const request& r) {
  const std::string& filter = r.text("filter");
  return {.filter = filter.empty() ? "#" : filter, .from = r.text("from"), .most = r.number("max")};
}

void list_retained(const retained_provider& p, const request& r, const respond& done) {
  const operate::retained_query what = read_retained_query(r);
  if (!is_plain_filter(what.filter))
    return done(error_response(400, std::string("filter ") + not_a_filter));
  p.retained(what,
             [done](const auto& page) { done(page ? retained_response(*page) : node_timeout()); });
}

// Responds with what it has deleted.
void delete_retained(const std::shared_ptr<const retained_provider>& p, const request& r,
                     const respond& done) {
  p->retained(read_retained_query(r), [p, done](const auto& page) {
    if (!page) return done(node_timeout());
    p->delete_retained(*page, [done, deleted = retained_response(*page)] { done(deleted); });
  });
}

void show_retained_message(const retained_provider& p, const request& r, const respond& done) {
  p.retained({.filter = r.text("topic"), .most = 1, .payload_bytes_max = shown_payload_bytes_max},
             [done](const std::optional<operate::retained_page>& page) {
               if (!page) return done(node_timeout());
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
  r.add("GET", "/api/v1/retained", right::read, with(p, list_retained))
      .describe<RetainedMessages>("Retained messages.")
      .query({param::text("filter").about("A topic filter that selects the messages."),
              param::page_size(), param::cursor()})
      .reads_retained("filter");
  // Payloads need the same right as a trace.
  r.add("GET", "/api/v1/retained/message", right::operate, with(p, show_retained_message))
      .describe<RetainedMessage>("One retained message, with its payload.")
      .query({param::required_text("topic", mqtt::valid_topic_name,
                                   "must be a topic name, without wildcards")
                  .about("The topic of the message.")})
      .reads_retained("topic");
  r.add("DELETE", "/api/v1/retained", right::operate, with(p, delete_retained))
      .describe<RetainedMessages>("Deletes retained messages.")
      .query({param::required_text("filter", is_plain_filter, not_a_filter)
                  .about("A topic filter that selects the messages."),
              param::page_size(), param::cursor()});
}

}  // namespace dunlin::api
