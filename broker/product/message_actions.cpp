// Messages to devices, and who is online.
#include "broker/access/rights.hpp"
#include "broker/api/http/proto_json.hpp"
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

// The payload is taken as it comes: the product's SDKs do not decode it either.
void send_message(const exchange_ptr& x) {
  const std::string topic = (*x)["MqttTopic"];
  if (!may_use(x->node->configured(), topic))
    return x->refuse({400, "PermissionCheckFailed",
                      "the topic \"" + topic + "\" is not below one of product.topics"});
  if (!mqtt::valid_topic_name(topic) || topic.ends_with("/p2p/"))
    return x->refuse({400, "ParameterCheckFailed",
                      "MqttTopic must not have a wildcard, and needs a client ID after p2p/"});
  api::Publish m;
  m.set_topic(topic);
  m.set_payload_base64(std::string(x->given["Payload"]));
  x->ask("POST", "/api/v1/messages", api::to_request_json(m), [x](const std::string& body) {
    api::Published sent;
    api::from_answer(body, sent);
    SentMessage out;
    out.set_msg_id(sent.message_id());
    x->answer(out);
  });
}

std::string path_of(const std::string& client_id) {
  return "/api/v1/clients/" + api::percent_encode(client_id);
}

void query_session(const exchange_ptr& x) {
  x->ask("GET", path_of((*x)["ClientId"]) + "/online", "", [x](const std::string& body) {
    api::Online found;
    api::from_answer(body, found);
    Session out;
    out.set_online_status(found.online());
    x->answer(out);
  });
}

// Asks for one client after the other.
void ask_next(const exchange_ptr& x, const std::shared_ptr<Sessions>& all) {
  const int n = all->online_status_list_size() + 1;
  const std::string id = (*x)["ClientIdList." + std::to_string(n)];
  if (id.empty()) return x->answer(*all);
  if (n > clients_max)
    return x->refuse({400, "ParameterCheckFailed",
                      "ClientIdList has more than " + std::to_string(clients_max) + " clients"});
  x->ask("GET", path_of(id) + "/online", "", [x, all, id](const std::string& body) {
    api::Online found;
    api::from_answer(body, found);
    auto& one = *all->add_online_status_list();
    one.set_client_id(id);
    one.set_online_status(found.online());
    ask_next(x, all);
  });
}

void close_connection(const exchange_ptr& x) {
  x->look_for("DELETE", path_of((*x)["ClientId"]), [x](const std::string& body) {
    api::Done closed;
    if (!body.empty()) api::from_answer(body, closed);
    CodedResult out;
    out.set_code(200);
    out.set_success(true);
    out.set_message(closed.count() > 0 ? "operation success" : "the client was not connected");
    x->answer(out);
  });
}

}  // namespace

std::vector<action> message_actions() {
  return {{"SendMessage", {"InstanceId", "MqttTopic", "Payload"}, send_message},
          {"QuerySessionByClientId", {"InstanceId", "ClientId"}, query_session},
          {"BatchQuerySessionByClientIds",
           {"InstanceId", "ClientIdList.1"},
           [](const exchange_ptr& x) { ask_next(x, std::make_shared<Sessions>()); }},
          {"CloseConnection", {"InstanceId", "ClientId"}, close_connection}};
}

}  // namespace dunlin::product
