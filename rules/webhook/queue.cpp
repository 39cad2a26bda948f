// One rule's view of a webhook: turns its batches into JSON.
#include <absl/strings/escaping.h>

#include <algorithm>

#include "base/crypto.hpp"
#include "base/utf8.hpp"
#include "base/wall_clock.hpp"
#include "rules/json_text.hpp"
#include "rules/mapping.hpp"
#include "rules/webhook/endpoint.hpp"

namespace dunlin::rules {
namespace {

// Records in one request. JSON needs at most six bytes for a byte of text, and typically far fewer.
constexpr size_t batch_record_bytes_max = size_t{512} << 10;
constexpr uint32_t consecutive_refusals_max = 100;

void append_member(std::string& out, std::string_view name, std::string_view text) {
  out.append(",\"").append(name).append("\":");
  append_json_string(out, text);
}

// Appends the members after "id", and the closing brace.
void append_message(std::string& out, const device_message& m, int64_t now_ms) {
  append_member(out, "topic", m.topic);
  append_member(out, "clientId", m.client_id);
  if (!m.user_name.empty()) append_member(out, "userName", m.user_name);
  out.append(",\"qos\":").push_back(static_cast<char>('0' + m.qos));
  out.append(m.retain ? ",\"retain\":true" : ",\"retain\":false");
  out.append(",\"time\":").append(std::to_string(m.born_ms));
  if (utf8_valid(m.payload))
    append_member(out, "payload", m.payload);
  else
    append_member(out, "payloadBase64", crypto::to_base64(m.payload));
  if (const auto left = expiry_left(m.expiry_s, m.born_ms, now_ms))
    out.append(",\"expiryS\":").append(std::to_string(*left));
  if (!m.content_type.empty()) append_member(out, "contentType", m.content_type);
  if (!m.response_topic.empty()) append_member(out, "responseTopic", m.response_topic);
  if (m.correlation_data)
    append_member(out, "correlationDataBase64", crypto::to_base64(*m.correlation_data));
  if (!m.user_properties.empty())
    append_user_properties(out.append(",\"userProperties\":"), m.user_properties);
  out += '}';
}

std::string request_id(const std::vector<queue_message>& batch) {
  std::string ids;
  for (const auto& m : batch) ids.append(m.message_id) += ' ';
  return "msg_" + absl::BytesToHexString(crypto::sha256(ids).substr(0, 16));
}

queue_result only_sends() { return {outcome::misconfigured, 0, "a webhook cannot be read from"}; }

class webhook_rule_queue final : public message_queue {
 public:
  webhook_rule_queue(std::shared_ptr<webhook_endpoint> endpoint, std::string rule, bool events)
      : endpoint_(std::move(endpoint)), rule_(std::move(rule)), events_(events) {}

  send_limits limits() const override {
    return {.messages_max = endpoint_->settings().batch_messages_max,
            .bytes_max = batch_record_bytes_max,
            .body_bytes_max = SIZE_MAX,  // the server decides, with 413
            .mixed_properties = true,
            .empty_bodies = true,
            .records = true,
            .order = ordering::lanes,
            .refusals_max = consecutive_refusals_max,
            .user_names = true};
  }

  void send(const std::string&, std::vector<queue_message> batch,
            std::function<void(queue_result)> done) override {
    std::string body = "{\"rule\":";
    append_json_string(body, rule_);
    body += events_ ? ",\"events\":[" : ",\"messages\":[";
    const int64_t now_ms = wall_clock_ms();
    device_message m;
    for (const auto& one : batch) {
      std::string_view record = one.body;
      if (next_record(record, m) != record_walk::record || (events_ && !m.payload.starts_with('{')))
        return done({outcome::refused, 0, "the spool holds a record that this rule cannot send"});
      body += body.back() == '[' ? "{\"id\":" : ",{\"id\":";
      append_json_string(body, one.message_id);
      if (events_)
        body.append(",").append(m.payload.substr(1));  // the event is a JSON object already
      else
        append_message(body, m, now_ms);
    }
    body += "]}";
    endpoint_->post(request_id(batch), std::move(body), std::move(done));
  }

  void receive(const receive_request&, std::function<void(received)> done) override {
    done({only_sends(), {}});
  }
  void ack(const std::string&, const std::string&, std::vector<queue_message>,
           std::function<void(queue_result)> done) override {
    done(only_sends());
  }
  void nack(const std::string&, const std::string&, queue_message, std::chrono::milliseconds,
            std::function<void(queue_result)> done) override {
    done(only_sends());
  }
  void close() override {}  // the endpoint ends with the last rule that uses it

 private:
  const std::shared_ptr<webhook_endpoint> endpoint_;
  const std::string rule_;
  const bool events_;
};

}  // namespace

std::shared_ptr<message_queue> webhook_queue(std::shared_ptr<webhook_endpoint> endpoint,
                                             std::string rule, bool events) {
  return std::make_shared<webhook_rule_queue>(std::move(endpoint), std::move(rule), events);
}

}  // namespace dunlin::rules
