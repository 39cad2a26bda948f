// Messages to devices, and who is online.
#include "broker/access/rights.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/product/actions.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

constexpr int clients_max = 10;  // of BatchQuerySessionByClientIds

bool may_use(const proto::Product& p, std::string_view topic) {
  for (const std::string& allowed : p.topics())
    if (topic == allowed || topic.starts_with(allowed + '/')) return true;
  return false;
}

// The payload is taken as it comes: the product's SDKs do not decode it either. Not a coroutine, so
// that this copy of it is freed before the wait.
task<api::Published> publish_payload(const exchange& x, const std::string& topic) {
  api::Publish m;
  m.set_topic(topic);
  m.set_payload_base64(std::string(x.given["Payload"]));
  return x.ask<api::Published>("POST", "/api/v1/messages", m);
}

task<SentMessage> send_message(const exchange& x) {
  const std::string topic = x["MqttTopic"];
  if (!may_use(x.node.configuration()->values.product(), topic))
    co_return refusal(400, "PermissionCheckFailed",
                      "the topic \"" + topic + "\" is not below one of product.topics");
  if (!mqtt::valid_topic_name(topic) || topic.ends_with("/p2p/"))
    co_return wrong_parameter(
        "MqttTopic must not have a wildcard, and needs a client ID after p2p/");
  const api::Published sent = co_await publish_payload(x, topic);
  SentMessage out;
  out.set_msg_id(sent.message_id());
  co_return out;
}

std::string path_of(const std::string& client_id) {
  return "/api/v1/clients/" + api::percent_encode(client_id);
}

task<Session> query_session(const exchange& x) {
  const auto found = co_await x.ask<api::Online>("GET", path_of(x["ClientId"]) + "/online");
  Session out;
  out.set_online_status(found.online());
  co_return out;
}

// Asks for one client after the other.
task<Sessions> query_sessions(const exchange& x) {
  Sessions out;
  for (int n = 1;; ++n) {
    const std::string id = x["ClientIdList." + std::to_string(n)];
    if (id.empty()) co_return out;
    if (n > clients_max)
      co_return wrong_parameter("ClientIdList has more than " + std::to_string(clients_max) +
                                " clients");
    const auto found = co_await x.ask<api::Online>("GET", path_of(id) + "/online");
    auto& one = *out.add_online_status_list();
    one.set_client_id(id);
    one.set_online_status(found.online());
  }
}

task<CodedResult> close_connection(const exchange& x) {
  const auto closed = co_await x.look_for<api::Done>("DELETE", path_of(x["ClientId"]));
  CodedResult out;
  out.set_code(200);
  out.set_success(true);
  out.set_message(closed && closed->count() > 0 ? "operation success"
                                                : "the client was not connected");
  co_return out;
}

}  // namespace

std::vector<action> message_actions() {
  return {{"SendMessage", {"InstanceId", "MqttTopic", "Payload"}, send_message},
          {"QuerySessionByClientId", {"InstanceId", "ClientId"}, query_session},
          {"BatchQuerySessionByClientIds", {"InstanceId", "ClientIdList.1"}, query_sessions},
          {"CloseConnection", {"InstanceId", "ClientId"}, close_connection}};
}

}  // namespace dunlin::product
