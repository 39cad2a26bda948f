// Messages from backends to clients, and who is connected.
#include <algorithm>
#include <cmath>
#include <mutex>
#include <set>

#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/mqtt/control_characters.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"
#include "rules/trace_context.hpp"

namespace dunlin::api {

namespace {

constexpr const char* form = R"(send {"topic": "home/lamp", "payload": "on", "qos": 1})";
constexpr const char* batch_form = R"(send {"topics": ["in/ann", "in/bob"], "payload": "hi"})";

// Reads all but the topic of a Publish or PublishBatch. Returns what is wrong, or nothing.
template <class Request>
std::optional<std::string> read_content(const Request& in, operate::publication& out) {
  if (in.has_payload() == in.has_payload_base64())
    return "a message needs exactly one of payload (text) and payloadBase64";
  if (in.has_qos() && in.qos() > 2) return "qos must be 0, 1 or 2";
  if (!(in.expiry_s() >= 0 && in.expiry_s() <= 0xFFFF'FFFF))
    return "expiryS must be from 0 to 4294967295";
  constexpr size_t field_bytes_max = 65535;
  const std::string& reply_to = in.response_topic();
  if (!reply_to.empty() && (reply_to.size() > field_bytes_max || !mqtt::valid_topic_name(reply_to)))
    return "responseTopic is not a topic name";
  if (in.correlation_data_base64().size() > field_bytes_max)
    return "correlationDataBase64 has more than 65535 bytes";
  out.retain = in.retain();
  out.response_topic = reply_to;
  if (in.has_correlation_data_base64()) out.correlation_data = in.correlation_data_base64();
  out.payload = in.has_payload() ? in.payload() : in.payload_base64();
  out.qos = in.has_qos() ? static_cast<uint8_t>(in.qos()) : 1;
  if (in.expiry_s() > 0) out.expiry_s = static_cast<uint32_t>(std::ceil(in.expiry_s()));
  out.content_type = in.content_type();
  for (const auto& [k, v] : in.properties()) out.user_properties.emplace_back(k, v);
  std::ranges::sort(out.user_properties);  // a map has no order: always the same one
  return {};
}

constexpr const char* reserved_topics = "topics that begin with $ are reserved for the node";

std::optional<std::string> read(const Publish& in, operate::publication& out) {
  if (auto wrong = read_content(in, out)) return wrong;
  if (!mqtt::valid_topic_name(in.topic())) return "\"topic\" is not a valid topic name";
  if (mqtt::find_control_character(in.topic())) return "\"topic\" has a control character";
  if (in.topic().starts_with('$')) return reserved_topics;
  out.topic = in.topic();
  return {};
}

std::optional<std::string> read(const PublishBatch& in, operate::publication& out) {
  constexpr int topics_max = 1000;
  if (in.topics().empty() || in.topics_size() > topics_max)
    return "topics must have 1 to 1000 topics";
  std::set<std::string_view> seen;
  for (const std::string& topic : in.topics()) {
    const auto place = [at = seen.size()] { return "topics[" + std::to_string(at) + ']'; };
    if (!mqtt::valid_topic_name(topic)) return place() + " is not a valid topic name";
    if (mqtt::find_control_character(topic)) return place() + " has a control character";
    if (topic.starts_with('$')) return place() + ": " + reserved_topics;
    if (!seen.insert(topic).second) return place() + " repeats an earlier topic";
  }
  return read_content(in, out);
}

// The text also has the ID, for callers that get or log only the oldest fields.
failure unconfirmed_publish(const std::string& id) {
  Error e;
  e.set_error("the receivers did not respond in time");
  e.set_hint("message " + id + " may still arrive; a second request can duplicate it");
  e.set_message_id(id);
  return failure(json_response(e, 503));
}

task<Published> publish_message(provider& p, request r, Publish in) {
  operate::publication m;
  // The request may wait for long, and keeps no copy of the payload meanwhile.
  if (const auto wrong = read(Publish(std::move(in)), m))
    co_return error_response(400, *wrong, form);
  rules::copy_trace_context(r.headers, m.user_properties);
  const std::string id = m.id = p.new_message_id();
  if (r.early_response) *r.early_response = [id] { return unconfirmed_publish(id); };
  const operate::published what = co_await p.topics->publish(std::move(m));
  if (what == operate::published::no_answer) co_return unconfirmed_publish(id);
  if (what == operate::published::refused)
    co_return error_response(422, "a receiver's queue is full, or the message is too long",
                             "see limits.packet_bytes_max and limits.queue_messages_max");
  Published out;
  out.set_message_id(id);
  out.set_received(what == operate::published::received);
  if (what == operate::published::dropped) out.set_dropped(true);
  co_return out;
}

// The results of a batch, which arrive on any thread. An early response shows them at any time.
class batch_results {
 public:
  batch_results(provider& p, const PublishBatch& in) {
    for (const std::string& topic : in.topics()) {
      PublishResult& result = *all_.add_results();
      result.set_topic(topic);
      result.set_message_id(p.new_message_id());
      result.set_status("unconfirmed");
    }
  }

  const std::string& message_id(int i) const { return all_.results(i).message_id(); }
  task<> record(int i, task<operate::published> publish) {
    using operate::published;
    const published what = co_await std::move(publish);
    const std::lock_guard lock(mutex_);
    if (what != published::no_answer)
      all_.mutable_results(i)->set_status(what == published::received      ? "received"
                                          : what == published::dropped     ? "dropped"
                                          : what == published::no_receiver ? "no_receiver"
                                                                           : "refused");
  }
  PublishedBatch so_far() {
    const std::lock_guard lock(mutex_);
    return all_;
  }

 private:
  std::mutex mutex_;
  PublishedBatch all_;
};

// The memory of the copies, with their bookkeeping while they wait.
uint64_t bytes_of_copies(const PublishBatch& in, const operate::publication& m) {
  constexpr uint64_t bytes_per_copy = 1024, bytes_per_property = 64;
  uint64_t each = bytes_per_copy + m.payload.size() + m.content_type.size() +
                  m.response_topic.size() + in.correlation_data_base64().size();
  for (const auto& [name, value] : m.user_properties)
    each += bytes_per_property + name.size() + value.size();
  uint64_t all = 0;
  for (const std::string& topic : in.topics()) all += topic.size() + each;
  return all;
}

// Each topic is a publish of its own. Together they would share one acknowledgement and one place
// in the order of admission, so a slow receiver of one topic would delay all of them.
task<PublishedBatch> publish_to_topics(provider& p, request r, PublishBatch in) {
  std::shared_ptr<batch_results> results;
  std::vector<task<>> publishes;
  {  // While the request waits, only the copies take memory.
    const PublishBatch batch = std::move(in);
    operate::publication m;
    if (const auto wrong = read(batch, m)) co_return error_response(400, *wrong, batch_form);
    rules::copy_trace_context(r.headers, m.user_properties);
    if (r.reserve_copies)
      if (const auto refusal = r.reserve_copies(bytes_of_copies(batch, m))) co_return *refusal;
    results = std::make_shared<batch_results>(p, batch);
    for (int i = 0; i < batch.topics_size(); ++i) {
      m.topic = batch.topics(i);
      m.id = results->message_id(i);
      publishes.push_back(results->record(i, p.topics->publish(m)));
    }
  }
  if (r.early_response) *r.early_response = [results] { return json_response(results->so_far()); };
  co_await when_all(std::move(publishes));
  co_return results->so_far();
}

task<Online> show_client_online(provider& p, request r) {
  const std::string& id = r.parameters.at("id");
  const operate::session_facts f = co_await p.clients->find(id);
  Online out;
  out.set_client_id(clean(id));
  out.set_online(f.found && f.connected);
  if (f.found || f.node.empty()) co_return out;
  const response there = co_await p.cluster->ask(
      f.node, {.method = "GET", .path = "/api/v1/clients/" + percent_encode(id)});
  if (there.status == 404) co_return out;  // it has ended meanwhile
  Client c;
  if (there.status != 200 || from_answer(there.body, c)) co_return failure(there);
  out.set_online(c.connected());
  co_return out;
}

// Searches the sessions of this node, and then asks the others for their first such client.
task<bool> is_user_online(provider& p, std::string name) {
  for (std::optional from = operate::client_place(); from;) {
    const auto page = co_await attempt(
        p.clients->list({.from = *from, .most = 1, .user = name, .connected = true}));
    if (!page) co_return try_again("the node did not respond in time");
    if (!page->items.empty()) co_return true;
    from = page->next;
  }
  const request first{.method = "GET",
                      .path = "/api/v1/clients",
                      .query = {{"userName", name}, {"connected", "true"}, {"max", "1"}}};
  const auto others = co_await gather<Clients>(p, first);
  bool is_complete = others.not_heard.empty();
  for (const auto& [node, there] : others.responses) {
    if (there.clients_size() > 0) co_return true;
    is_complete &= there.next().empty();
  }
  if (!is_complete) co_return try_again("another node did not respond in time");
  co_return false;
}

task<UserOnline> show_user_online(provider& p, request r) {
  UserOnline out;
  out.set_user_name(clean(r.parameters.at("name")));
  out.set_online(co_await is_user_online(p, r.parameters.at("name")));
  co_return out;
}

}  // namespace

void add_messages(router& r, provider& p) {
  r.add("POST", "/api/v1/messages", right::exchange, with(p, publish_message))
      .describe("Publishes a message.")
      .body("topic, and either payload or payloadBase64", form)
      .publishes([](const request&) { return true; });
  r.add("POST", "/api/v1/messages/batch", right::exchange, with(p, publish_to_topics))
      .describe("Publishes a message to up to 1,000 topics.")
      .body("topics, and either payload or payloadBase64", batch_form)
      .publishes([](const request&) { return true; });
  r.add("GET", "/api/v1/clients/{id}/online", right::exchange, with(p, show_client_online))
      .describe("Whether a client is connected.");
  r.add("GET", "/api/v1/users/{name}/online", right::exchange, with(p, show_user_online))
      .describe("Whether a user has a connected client.");
}

}  // namespace dunlin::api
