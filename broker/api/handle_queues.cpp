// The queue inside the node: receive, put, acknowledge, give back, topics and consumer groups.
#include <algorithm>
#include <mutex>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

using rules::outcome;
using rules::queue_message;
using rules::queue_result;

const std::string& topic_of(const request& r) { return r.parameters.at("topic"); }

response from_result(const queue_result& r) {
  switch (r.what) {
    case outcome::ok:
      return {200, "application/json", "{}\n"};
    case outcome::retry:
      return error_response(503, r.error);
    case outcome::misconfigured:
      return error_response(409, r.error);
    case outcome::refused:
      return error_response(422, r.error);
  }
  return error_response(500, r.error);
}

void to_wire(const queue_message& from, Message& to) {
  set_body(from.body, to);
  to.set_tag(clean(from.tag));
  for (const auto& k : from.keys) to.add_keys(clean(k));
  for (const auto& [k, v] : from.properties) (*to.mutable_properties())[clean(k)] = clean(v);
  to.set_message_group(clean(from.message_group));
  to.set_message_id(clean(from.message_id));
  to.set_born_ms(static_cast<double>(from.born_ms));
  to.set_receipt(clean(from.receipt));
  to.set_attempt(from.attempt);
}

// M: Message or Put, which have these fields in common.
template <class M>
queue_message from_wire(const M& from, const queue_provider& p, std::vector<std::string>& wrong) {
  queue_message out;
  if (from.has_body() == from.has_body_base64())
    wrong.push_back("a message needs exactly one of body (text) and bodyBase64");
  out.body = from.has_body() ? from.body() : from.body_base64();
  out.tag = from.tag();
  out.keys.assign(from.keys().begin(), from.keys().end());
  for (const auto& [k, v] : from.properties()) out.properties.emplace_back(k, v);
  std::sort(out.properties.begin(),
            out.properties.end());  // a map has no order: always the same one
  out.message_group = from.message_group();
  out.message_id = from.message_id().empty() ? p.new_message_id() : from.message_id();
  out.born_ms = p.now_ms();
  return out;
}

std::optional<response> check_batch(const std::vector<queue_message>& batch,
                                    const rules::message_queue& queue) {
  const auto limits = queue.limits();
  if (batch.size() > limits.messages_max)
    return error_response(
        413, "more than " + std::to_string(limits.messages_max) + " messages in one request");
  size_t all = 0;
  for (const auto& m : batch) {
    if (m.body.size() > limits.body_bytes_max)
      return error_response(413,
                            "a body is over " + std::to_string(limits.body_bytes_max) + " bytes");
    if (!m.message_group.empty() && batch.size() > 1)
      return error_response(400, "a message with a messageGroup must be alone in its request");
    all += m.body.size() + m.tag.size();
    for (const auto& [k, v] : m.properties) all += k.size() + v.size();
  }
  if (all > limits.bytes_max)
    return error_response(
        413, "the messages are over " + std::to_string(limits.bytes_max) + " bytes together");
  return {};
}

void put_messages(const queue_provider& p, const request& r, const respond& done) {
  Put in;
  if (const auto wrong = from_json(r.body, in))
    return done(error_response(400, *wrong,
                               R"(send {"body": "text"} or {"messages": [{"body": "text"}]})"));
  std::vector<std::string> wrong;
  std::vector<queue_message> batch;
  for (const auto& m : in.messages()) batch.push_back(from_wire(m, p, wrong));
  if (batch.empty()) batch.push_back(from_wire(in, p, wrong));
  if (!in.messages().empty() && (in.has_body() || in.has_body_base64()))
    wrong.push_back("send one message, or messages, not both");
  if (!wrong.empty()) return done(error_response(400, wrong[0]));
  if (auto refusal = check_batch(batch, *p.queue)) return done(std::move(*refusal));
  Stored ids;
  for (const auto& m : batch) ids.add_message_ids(clean(m.message_id));
  p.queue->send(topic_of(r), std::move(batch), [done, ids](const queue_result& result) {
    done(result.what == outcome::ok ? json_response(ids) : from_result(result));
  });
}

// For when the consumer has gone: another one of its group gets the messages at once.
std::function<void()> give_back(const std::shared_ptr<rules::embedded_queue>& queue,
                                const rules::receive_request& asked, const Messages& messages) {
  std::vector<std::string> receipts;
  for (const auto& m : messages.messages()) receipts.push_back(m.receipt());
  return [queue, topic = asked.topic, group = asked.group, receipts] {
    for (const auto& receipt : receipts) {
      queue_message m;
      m.receipt = receipt;
      queue->nack(topic, group, std::move(m), std::chrono::milliseconds(0), [](queue_result) {});
    }
  };
}

void receive_messages(const queue_provider& p, const request& r, const respond& done) {
  rules::receive_request what;
  what.topic = topic_of(r);
  what.group = r.text("group");
  what.messages_max = r.number("max");
  what.wait = std::chrono::milliseconds(r.number("wait"));
  what.invisible = std::chrono::milliseconds(r.number("invisible"));
  const auto answer = [done, queue = p.queue, what](const rules::received& got) {
    if (got.result.what != outcome::ok) return done(from_result(got.result));
    Messages out;
    for (const auto& m : got.messages) to_wire(m, *out.add_messages());
    auto reply = json_response(out);
    if (!got.messages.empty()) reply.undelivered = give_back(queue, what, out);
    done(std::move(reply));
  };
  *r.on_hang_up = [queue = p.queue, cancel = p.queue->poll(what, answer)] { cancel(); };
}

void peek_messages(const queue_provider& p, const request& r, const respond& done) {
  const auto answer = [done](const absl::StatusOr<std::vector<queue_message>>& all) {
    if (absl::IsNotFound(all.status()))
      return done(error_response(404, std::string(all.status().message()),
                                 "GET /api/v1/queues lists them"));
    if (!all.ok()) return done(error_response(503, std::string(all.status().message())));
    Messages out;
    for (const auto& m : *all) to_wire(m, *out.add_messages());
    done(json_response(out));
  };
  p.queue->peek(topic_of(r), r.number("offset"), r.number("max"), answer);
}

// Reads the request of ack and nack. When it is wrong, answers it and returns false.
bool read_receipts(const request& r, const respond& done, Ack& in,
                   std::vector<queue_message>& out) {
  constexpr const char* form = R"(send {"group": "G", "receipts": ["..."]})";
  if (const auto wrong = from_json(r.body, in))
    return done(error_response(400, *wrong, form)), false;
  if (!good_name(in.group()))
    return done(error_response(400, "group is missing or is not a name", form)), false;
  if (in.receipts().empty())
    return done(error_response(400, "receipts is missing or empty", form)), false;
  if (in.receipts_size() > 10'000)
    return done(error_response(413, "more than 10000 receipts")), false;
  if (!(in.delay_ms() >= 0 && in.delay_ms() <= 24.0 * 3'600'000))
    return done(error_response(400, "delayMs must be from 0 to 86400000")), false;
  for (const auto& receipt : in.receipts()) {
    out.emplace_back();
    out.back().receipt = receipt;
  }
  return true;
}

response settled(size_t receipts, const queue_result& r) {
  if (r.what != outcome::ok && r.refused.empty()) return from_result(r);
  Settled out;
  out.set_count(static_cast<uint32_t>(receipts - r.refused.size()));
  for (const auto& receipt : r.refused) out.add_refused(clean(receipt));
  return json_response(out, out.count() == 0 ? 422 : 200);  // so that the consumer notices
}

void ack(const queue_provider& p, const request& r, const respond& done) {
  Ack in;
  std::vector<queue_message> messages;
  if (!read_receipts(r, done, in, messages)) return;
  const size_t n = messages.size();
  p.queue->ack(topic_of(r), in.group(), std::move(messages),
               [done, n](const queue_result& result) { done(settled(n, result)); });
}

// Collects the queue's answers to the messages of one request. The last one answers the request.
struct nack_progress {
  void add(const queue_result& r) {
    const std::lock_guard lock(mutex);
    if (r.what != outcome::ok) {
      result.what = r.what;
      result.error = r.error;
      result.refused.insert(result.refused.end(), r.refused.begin(), r.refused.end());
    }
    if (--left == 0) done(settled(all, result));
  }
  const respond done;
  const size_t all;
  size_t left = all;
  std::mutex mutex = {};
  queue_result result = {};
};

void nack(const queue_provider& p, const request& r, const respond& done) {
  Ack in;
  std::vector<queue_message> messages;
  if (!read_receipts(r, done, in, messages)) return;
  const std::shared_ptr<nack_progress> progress(new nack_progress{done, messages.size()});
  const auto delay = std::chrono::milliseconds(static_cast<int64_t>(in.delay_ms()));
  for (auto& m : messages)
    p.queue->nack(topic_of(r), in.group(), std::move(m), delay,
                  [progress](const queue_result& result) { progress->add(result); });
}

void fill(const rules::topic_status& from, Queue& to) {
  to.set_topic(clean(from.name));
  to.set_messages(static_cast<double>(from.messages));
  to.set_bytes(static_cast<double>(from.bytes));
  to.set_expired(static_cast<double>(from.expired));
  for (const auto& g : from.groups) {
    auto& group = *to.add_groups();
    group.set_group(clean(g.name));
    group.set_lag(static_cast<double>(g.lag));
    group.set_delivered(static_cast<double>(g.delivered));
    group.set_damaged(static_cast<double>(g.damaged));
    group.set_idle_s(g.idle_s);
  }
}

void list_queues(const queue_provider& p, const request&, const respond& done) {
  p.queue->describe([done](const std::vector<rules::topic_status>& all) {
    Queues out;
    for (const auto& t : all) fill(t, *out.add_queues());
    done(json_response(out));
  });
}

void list_groups(const queue_provider& p, const request& r, const respond& done) {
  p.queue->describe([done, topic = topic_of(r)](const std::vector<rules::topic_status>& all) {
    const auto found = std::ranges::find(all, topic, &rules::topic_status::name);
    if (found == all.end())
      return done(
          error_response(404, "there is no queue \"" + topic + "\"",
                         "GET /api/v1/queues lists them; a queue is created by its first message"));
    Queue queue;
    fill(*found, queue);
    ConsumerGroups out;
    out.mutable_groups()->Swap(queue.mutable_groups());
    done(json_response(out));
  });
}

void remove_group(const queue_provider& p, const request& r, const respond& done) {
  const auto& group = r.parameters.at("group");
  p.queue->remove_group(topic_of(r), group, [done, topic = topic_of(r)](bool found) {
    if (!found)
      return done(error_response(404, "there is no such consumer group",
                                 "GET /api/v1/queues/" + topic + "/groups lists them"));
    done(count_response(1));
  });
}

template <bool remove>
void purge_messages(const queue_provider& p, const request& r, const respond& done) {
  p.queue->purge(topic_of(r), remove, [done](const absl::StatusOr<uint64_t>& messages) {
    if (absl::IsNotFound(messages.status()))
      return done(error_response(404, std::string(messages.status().message()),
                                 "GET /api/v1/queues lists them"));
    if (!messages.ok()) return done(error_response(503, std::string(messages.status().message())));
    done(count_response(static_cast<uint32_t>(std::min<uint64_t>(*messages, UINT32_MAX))));
  });
}

std::optional<response> check_queue(const queue_provider& p, const request& r) {
  if (p.queue == nullptr)
    return error_response(
        404, "this node has no embedded queue: its rules use RocketMQ",
        "use a RocketMQ client, or remove rocketmq.endpoint from the configuration");
  if (!r.parameters.contains("topic") || good_name(topic_of(r))) return {};
  return error_response(400, "\"" + topic_of(r) + "\" cannot be the name of a queue",
                        "up to 127 of A-Z a-z 0-9 _ - %");
}

}  // namespace

void add_queues(router& to, const std::shared_ptr<const queue_provider>& p) {
  router r;
  r.add("GET", "/api/v1/queues", right::read, with(p, list_queues))
      .describe<Queues>("The topics of the embedded queue.");
  r.add("GET", "/api/v1/queues/{topic}/groups", right::read, with(p, list_groups))
      .describe<ConsumerGroups>("The consumer groups of a queue.");
  r.add("DELETE", "/api/v1/queues/{topic}/groups/{group}", right::operate, with(p, remove_group))
      .describe<Done>("Removes a consumer group.");
  r.add("DELETE", "/api/v1/queues/{topic}/messages", right::operate, with(p, purge_messages<false>))
      .describe<Done>("Deletes all messages of a queue.");
  r.add("DELETE", "/api/v1/queues/{topic}", right::operate, with(p, purge_messages<true>))
      .describe<Done>("Deletes a queue with its messages and consumer groups.");
  r.add("GET", "/api/v1/queues/{topic}/peek", right::exchange, with(p, peek_messages))
      .describe<Messages>("Reads messages without consuming them.")
      .query({param::number("offset", 0, 0, 1ull << 53).about("The first offset to read."),
              param::page_size(32)},
             "?offset=0&max=32");
  // To receive is to change: other consumers of the group do not get the message.
  r.add("GET", "/api/v1/queues/{topic}/messages", right::exchange, with(p, receive_messages))
      .describe<Messages>("Receives messages.")
      .query(
          {param::required_name("group").about(
               "The consumer group: up to 127 of A-Z a-z 0-9 _ - %."),
           param::page_size(32), param::wait_ms(60'000),
           param::duration_ms("invisible", 30'000, 1'000, 12ull * 3'600'000)
               .about("The time until an unacknowledged message is redelivered; by default 30s.")},
          "?group=G&max=32&wait=10s&invisible=30s");
  r.add("POST", "/api/v1/queues/{topic}/messages", right::exchange, with(p, put_messages))
      .describe<Stored>("Stores messages.")
      .body<Put>("one of body, bodyBase64 and messages");
  r.add("POST", "/api/v1/queues/{topic}/ack", right::exchange, with(p, ack))
      .describe<Settled>("Acknowledges messages.")
      .fails_with<Settled>(422, "all receipts were refused")
      .body<Ack>("group and receipts");
  r.add("POST", "/api/v1/queues/{topic}/nack", right::exchange, with(p, nack))
      .describe<Settled>("Returns messages to the queue for redelivery.")
      .fails_with<Settled>(422, "all receipts were refused")
      .body<Ack>("group and receipts");
  to.add_all(std::move(r), [p](const request& q) { return check_queue(*p, q); });
}

}  // namespace dunlin::api
