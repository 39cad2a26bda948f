// The queue inside the node: receive, put, acknowledge, give back, topics and consumer groups.
#include <algorithm>

#include "broker/api/describe.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

using rules::outcome;
using rules::queue_message;
using rules::queue_result;

constexpr const char* receipts_hint = R"(send {"group": "G", "receipts": ["..."]})";

const std::string& topic_of(const request& r) { return r.parameters.at("topic"); }

failure queue_failure(const queue_result& r) {
  switch (r.what) {
    case outcome::ok:
      break;
    case outcome::retry:
      return error_response(503, r.error);
    case outcome::misconfigured:
      return error_response(409, r.error);
    case outcome::refused:
      return error_response(422, r.error);
  }
  return error_response(500, r.error);
}

failure queue_failure(const absl::Status& s) {
  if (absl::IsNotFound(s))
    return error_response(404, std::string(s.message()), "GET /api/v1/queues lists them");
  return error_response(503, std::string(s.message()));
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
queue_message from_wire(const M& from, provider& p, std::vector<std::string>& wrong) {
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

std::optional<failure> check_batch(const std::vector<queue_message>& batch,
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

result<std::vector<queue_message>> read_queue_batch(provider& p, const Put& in) {
  std::vector<std::string> wrong;
  std::vector<queue_message> batch;
  for (const auto& m : in.messages()) batch.push_back(from_wire(m, p, wrong));
  if (batch.empty()) batch.push_back(from_wire(in, p, wrong));
  if (!in.messages().empty() && (in.has_body() || in.has_body_base64()))
    wrong.push_back("send one message, or messages, not both");
  if (!wrong.empty()) return error_response(400, wrong[0]);
  if (const auto refusal = check_batch(batch, *p.queue)) return *refusal;
  return batch;
}

task<Stored> put_messages(provider& p, request r, Put in) {
  // The body is freed before the request waits.
  result<std::vector<queue_message>> batch = read_queue_batch(p, std::exchange(in, {}));
  if (!batch) co_return batch.error();
  Stored ids;
  for (const auto& m : *batch) ids.add_message_ids(clean(m.message_id));
  const auto sent = co_await callback<queue_result>(
      [&](auto& done) { p.queue->send(topic_of(r), *std::move(batch), done); });
  if (sent.what != outcome::ok) co_return queue_failure(sent);
  co_return ids;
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

task<response> receive_messages(provider& p, request r) {
  rules::receive_request what;
  what.topic = topic_of(r);
  what.group = r.text("group");
  what.messages_max = r.number("max");
  what.wait = std::chrono::milliseconds(r.number("wait"));
  what.invisible = std::chrono::milliseconds(r.number("invisible"));
  const auto got = co_await callback<rules::received>([&](auto& done) {
    *r.on_hang_up = [queue = p.queue, cancel = p.queue->poll(what, done)] { cancel(); };
  });
  if (got.result.what != outcome::ok) co_return queue_failure(got.result);
  Messages out;
  for (const auto& m : got.messages) to_wire(m, *out.add_messages());
  response reply = json_response(out);
  if (!got.messages.empty()) reply.undelivered = give_back(p.queue, what, out);
  co_return reply;
}

task<Messages> peek_messages(provider& p, request r) {
  const auto all = co_await callback<absl::StatusOr<std::vector<queue_message>>>(
      [&](auto& done) { p.queue->peek(topic_of(r), r.number("offset"), r.number("max"), done); });
  if (!all.ok()) co_return queue_failure(all.status());
  Messages out;
  for (const auto& m : *all) to_wire(m, *out.add_messages());
  co_return out;
}

// For the request of ack and nack.
std::optional<failure> check_receipts(const Ack& in) {
  if (!good_name(in.group()))
    return error_response(400, "group is missing or is not a name", receipts_hint);
  if (in.receipts().empty())
    return error_response(400, "receipts is missing or empty", receipts_hint);
  if (in.receipts_size() > 10'000) return error_response(413, "more than 10000 receipts");
  if (!(in.delay_ms() >= 0 && in.delay_ms() <= 24.0 * 3'600'000))
    return error_response(400, "delayMs must be from 0 to 86400000");
  return std::nullopt;
}

result<Settled> settled(size_t receipts, const queue_result& r) {
  if (r.what != outcome::ok && r.refused.empty()) return queue_failure(r);
  Settled out;
  out.set_count(static_cast<uint32_t>(receipts - r.refused.size()));
  for (const auto& receipt : r.refused) out.add_refused(clean(receipt));
  if (out.count() == 0) return failure(json_response(out, 422));  // so that the consumer notices
  return out;
}

task<Settled> ack(provider& p, request r, Ack in) {
  if (const auto wrong = check_receipts(in)) co_return *wrong;
  std::vector<queue_message> messages;
  for (std::string& receipt : *in.mutable_receipts())
    messages.emplace_back().receipt = std::move(receipt);
  const auto acked = co_await callback<queue_result>(
      [&](auto& done) { p.queue->ack(topic_of(r), in.group(), std::move(messages), done); });
  co_return settled(in.receipts().size(), acked);
}

task<queue_result> nack_one(provider& p, std::string topic, std::string group, std::string receipt,
                            std::chrono::milliseconds delay) {
  co_return co_await callback<queue_result>([&](auto& done) {
    queue_message m;
    m.receipt = std::move(receipt);
    p.queue->nack(topic, group, std::move(m), delay, done);
  });
}

task<Settled> nack(provider& p, request r, Ack in) {
  if (const auto wrong = check_receipts(in)) co_return *wrong;
  const auto delay = std::chrono::milliseconds(static_cast<int64_t>(in.delay_ms()));
  const std::vector<queue_result> results =
      co_await when_all(*in.mutable_receipts(), [&](std::string& receipt) {
        return nack_one(p, topic_of(r), in.group(), std::move(receipt), delay);
      });
  queue_result all;
  for (const queue_result& one : results) {
    if (one.what == outcome::ok) continue;
    all.what = one.what;
    all.error = one.error;
    all.refused.insert(all.refused.end(), one.refused.begin(), one.refused.end());
  }
  co_return settled(results.size(), all);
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

task<Queues> list_queues(provider& p, request) {
  const std::vector<rules::topic_status> all = co_await describe_queues(p);
  Queues out;
  for (const auto& t : all) fill(t, *out.add_queues());
  co_return out;
}

task<ConsumerGroups> list_groups(provider& p, request r) {
  const std::vector<rules::topic_status> all = co_await describe_queues(p);
  const auto found = std::ranges::find(all, topic_of(r), &rules::topic_status::name);
  if (found == all.end())
    co_return error_response(
        404, "there is no queue \"" + topic_of(r) + "\"",
        "GET /api/v1/queues lists them; a queue is created by its first message");
  Queue queue;
  fill(*found, queue);
  ConsumerGroups out;
  out.mutable_groups()->Swap(queue.mutable_groups());
  co_return out;
}

task<Done> remove_group(provider& p, request r) {
  const bool is_found = co_await callback<bool>(
      [&](auto& done) { p.queue->remove_group(topic_of(r), r.parameters.at("group"), done); });
  if (!is_found)
    co_return error_response(404, "there is no such consumer group",
                             "GET /api/v1/queues/" + topic_of(r) + "/groups lists them");
  co_return counted(1);
}

template <bool remove>
task<Done> purge_messages(provider& p, request r) {
  const auto messages = co_await callback<absl::StatusOr<uint64_t>>(
      [&](auto& done) { p.queue->purge(topic_of(r), remove, done); });
  if (!messages.ok()) co_return queue_failure(messages.status());
  co_return counted(std::min<uint64_t>(*messages, UINT32_MAX));
}

std::optional<failure> check_queue(const provider& p, const request& r) {
  if (p.queue == nullptr)
    return error_response(
        404, "this node has no embedded queue: its rules use RocketMQ",
        "use a RocketMQ client, or remove rocketmq.endpoint from the configuration");
  if (!r.parameters.contains("topic") || good_name(topic_of(r))) return {};
  return error_response(400, "\"" + topic_of(r) + "\" cannot be the name of a queue",
                        "up to 127 of A-Z a-z 0-9 _ - %");
}

}  // namespace

task<std::vector<rules::topic_status>> describe_queues(provider& p) {
  co_return co_await callback<std::vector<rules::topic_status>>(
      [&](auto& done) { p.queue->describe(done); });
}

void add_queues(router& to, provider& p) {
  router r;
  r.add("GET", "/api/v1/queues", right::read, with(p, list_queues))
      .describe("The topics of the embedded queue.");
  r.add("GET", "/api/v1/queues/{topic}/groups", right::read, with(p, list_groups))
      .describe("The consumer groups of a queue.");
  r.add("DELETE", "/api/v1/queues/{topic}/groups/{group}", right::operate, with(p, remove_group))
      .describe("Removes a consumer group.");
  r.add("DELETE", "/api/v1/queues/{topic}/messages", right::operate, with(p, purge_messages<false>))
      .describe("Deletes all messages of a queue.");
  r.add("DELETE", "/api/v1/queues/{topic}", right::operate, with(p, purge_messages<true>))
      .describe("Deletes a queue with its messages and consumer groups.");
  r.add("GET", "/api/v1/queues/{topic}/peek", right::exchange, with(p, peek_messages))
      .describe("Reads messages without consuming them.")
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
      .describe("Stores messages.")
      .body("one of body, bodyBase64 and messages",
            R"(send {"body": "text"} or {"messages": [{"body": "text"}]})");
  r.add("POST", "/api/v1/queues/{topic}/ack", right::exchange, with(p, ack))
      .describe("Acknowledges messages.")
      .fails_with<Settled>(422, "all receipts were refused")
      .body("group and receipts", receipts_hint);
  r.add("POST", "/api/v1/queues/{topic}/nack", right::exchange, with(p, nack))
      .describe("Returns messages to the queue for redelivery.")
      .fails_with<Settled>(422, "all receipts were refused")
      .body("group and receipts", receipts_hint);
  to.add_all(std::move(r), [&p](const request& q) { return check_queue(p, q); });
}

}  // namespace dunlin::api
