#include "load/queue_reader.hpp"

#include <google/protobuf/util/json_util.h>

#include <chrono>

#include "broker/api/http_client.hpp"
#include "proto/api.pb.h"
#include "proto/envelope.pb.h"

namespace dunlin::load {
namespace {

constexpr const char* query = "&max=1000&wait=1s&invisible=60s";
constexpr std::chrono::milliseconds retry_after{200}, timeout{30'000};

}  // namespace

queue_reader::queue_reader(const options& o, rule_log& log)
    : options_(o), log_(log), path_("/api/v1/queues/" + api::percent_encode(o.queue)) {}

std::string queue_reader::start() {
  const auto reply = api::call(options_.queue_api.text, "GET", path_ + "/peek?max=1", "", timeout,
                               options_.api_key);
  if (!reply.ok()) return std::string(reply.status().message());
  if (reply->status == 401 || reply->status == 403)
    return "HTTP " + std::to_string(reply->status) +
           "; --api-key-file needs a key of the role backend whose queues include " +
           options_.queue;
  thread_ = std::thread([this] { run(); });
  return {};
}

void queue_reader::stop() {
  stop_ = true;
  if (thread_.joinable()) thread_.join();
}

void queue_reader::run() {
  while (!stop_) {
    if (!read_once()) std::this_thread::sleep_for(retry_after);
  }
}

bool queue_reader::read_once() {
  const auto got =
      ask("GET", "/messages?group=" + api::percent_encode(options_.queue_group) + query);
  if (!got) return false;
  error_.clear();
  const std::vector<std::string> receipts = take(*got);
  if (receipts.empty()) return error_.empty();
  api::Ack ack;
  ack.set_group(options_.queue_group);
  for (const std::string& r : receipts) ack.add_receipts(r);
  std::string json;
  if (!google::protobuf::util::MessageToJsonString(ack, &json).ok()) return false;
  return ask("POST", "/ack", json) && error_.empty();
}

std::optional<std::string> queue_reader::ask(const std::string& method, const std::string& path,
                                             const std::string& json) {
  auto reply =
      api::call(options_.queue_api.text, method, path_ + path, json, timeout, options_.api_key);
  if (reply.ok() && reply->status == 200) return std::move(reply->body);
  error_ = reply.ok() ? "HTTP " + std::to_string(reply->status) + ": " + reply->body
                      : std::string(reply.status().message());
  return {};
}

std::vector<std::string> queue_reader::take(std::string_view json) {
  api::Messages in;
  google::protobuf::util::JsonParseOptions lenient;
  lenient.ignore_unknown_fields = true;
  const auto parsed =
      google::protobuf::util::JsonStringToMessage({json.data(), json.size()}, &in, lenient);
  if (!parsed.ok()) {
    error_ = "unreadable response: " + parsed.ToString();
    return {};
  }
  std::vector<std::string> receipts;
  for (const api::Message& m : in.messages()) {
    receipts.push_back(m.receipt());
    const std::string& body = m.has_body() ? m.body() : m.body_base64();
    const auto format = m.properties().find("dunlinFormat");
    rules::Envelope envelope;
    if (format == m.properties().end()) {
      log_.note(body);
    } else if (format->second != "envelope/1" || !envelope.ParseFromString(body)) {
      error_ = "a body is not an envelope/1";
    } else {
      for (const rules::DeviceMessage& d : envelope.messages()) log_.note(d.payload());
    }
  }
  return receipts;
}

}  // namespace dunlin::load
