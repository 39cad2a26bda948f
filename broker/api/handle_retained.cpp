// Retained messages: which there are, and deleting them.

#include "broker/api/routes.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

constexpr size_t shown_payload_bytes_max = size_t{1} << 20;

constexpr const char* not_a_filter = "must be a topic filter, such as sensors/%23 (sensors/#)";

bool is_plain_filter(std::string_view s) {
  return mqtt::valid_topic_filter(s) && !mqtt::parse_shared(s);
}

retained_query read_retained_query(const request& r) {
  const std::string& filter = r.text("filter");
  return {.filter = filter.empty() ? "#" : filter, .from = r.text("from"), .most = r.number("max")};
}

task<RetainedMessages> list_retained(provider& p, request r) {
  const retained_query what = read_retained_query(r);
  if (!is_plain_filter(what.filter))
    co_return error_response(400, std::string("filter ") + not_a_filter);
  co_return co_await p.topics->retained(what);
}

// Responds with what it has deleted.
task<RetainedMessages> delete_retained(provider& p, request r) {
  RetainedMessages page = co_await p.topics->retained(read_retained_query(r));
  std::vector<std::string> topics;
  for (const RetainedMessage& m : page.messages()) topics.push_back(m.topic());
  co_await p.topics->delete_retained(std::move(topics));
  co_return page;
}

task<RetainedMessage> show_retained_message(provider& p, request r) {
  RetainedMessages page = co_await p.topics->retained(
      {.filter = r.text("topic"), .most = 1, .payload_bytes_max = shown_payload_bytes_max});
  if (page.messages().empty())
    co_return error_response(404, "this topic has no retained message",
                             "GET /api/v1/retained lists the topics that have one");
  co_return std::move(*page.mutable_messages(0));
}

}  // namespace

void add_retained(router& r, provider& p) {
  r.add("GET", "/api/v1/retained", right::read, with(p, list_retained))
      .describe("Retained messages.")
      .query({param::text("filter").about("A topic filter that selects the messages."),
              param::page_size(), param::cursor()})
      .reads_retained("filter");
  // Payloads need the same right as a trace.
  r.add("GET", "/api/v1/retained/message", right::operate, with(p, show_retained_message))
      .describe("One retained message, with its payload.")
      .query({param::required_text("topic", mqtt::valid_topic_name,
                                   "must be a topic name, without wildcards")
                  .about("The topic of the message.")})
      .reads_retained("topic");
  r.add("DELETE", "/api/v1/retained", right::operate, with(p, delete_retained))
      .describe("Deletes retained messages.")
      .query({param::required_text("filter", is_plain_filter, not_a_filter)
                  .about("A topic filter that selects the messages."),
              param::page_size(), param::cursor()});
}

}  // namespace dunlin::api
