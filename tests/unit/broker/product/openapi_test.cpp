// Every action of the product's OpenAPI: what it asks of the node, and what it answers.
#include "broker/product/openapi.hpp"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/fakes/fake_provider.hpp"

namespace dunlin::product {
namespace {

constexpr int64_t now_ms = 1'767'323'045'000;  // 2026-01-02T03:04:05Z

class OpenApi : public ::testing::Test {
 protected:
  OpenApi() {
    keys_->add("key", "secret");
    node_.start_ms = now_ms;
    node_.settings->values.mutable_product()->set_instance("inst");
    node_.settings->values.mutable_product()->add_topics("home");
    node_.fake_catalog.store = items_.get();
    node_.fake_catalog.product_keys = keys_;
    const auto handle = [this](api::request r) { return answer_as_node(std::move(r)); };
    for (const char* method : {"GET", "POST", "DELETE"})
      for (const char* rest : {"{a}", "{a}/{b}", "{a}/{b}/{c}", "{a}/{b}/{c}/{d}"})
        routes_.add(method, std::string("/api/v1/") + rest, api::right::none, handle)
            .query({api::param::text("from"), api::param::text("max"), api::param::text("skip"),
                    api::param::text("ca"), api::param::text("sinceMs"),
                    api::param::text("untilMs")});
  }
  task<api::response> answer_as_node(api::request r) {
    asked_.push_back(r.method + " " + r.path);
    if (r.early_response)
      *r.early_response = [] { return api::error_response(504, "unconfirmed"); };
    if (node_waits_) co_await api::callback<>([this](auto& done) { waiting_.push_back(done); });
    co_return node_answer_;
  }
  // Signs the call as the older SDKs do. `parameters`: "A=1&B=2", encoded.
  api::request sign(const std::string& action, const std::string& parameters,
                    const std::string& nonce = "") {
    std::string query = "Action=" + action + "&Version=2020-04-20&AccessKeyId=key&SignatureNonce=" +
                        (nonce.empty() ? std::to_string(++nonces_) : nonce) +
                        "&Timestamp=2026-01-02T03%3A04%3A05Z&" + parameters;
    std::multimap<std::string, std::string> sorted;
    const auto form = api::parse_form(query);
    for (const auto& [name, value] : *form) sorted.emplace(name, value);
    std::string text;
    for (const auto& [name, value] : sorted)
      text +=
          (text.empty() ? "" : "&") + api::percent_encode(name) + "=" + api::percent_encode(value);
    query += "&Signature=" +
             api::percent_encode(access::sign("secret&", "GET&%2F&" + api::percent_encode(text)));
    return {.method = "GET", .path = "/", .raw_query = query};
  }
  api::response call(const std::string& action, const std::string& parameters,
                     const std::string& nonce = "") {
    asked_.clear();
    return fakes::serve_now(api_, sign(action, parameters, nonce));
  }

  std::shared_ptr<access::product_keys> keys_ =
      std::make_shared<access::product_keys>(std::vector<std::string>{"home"});
  const std::unique_ptr<catalog::store> items_ =
      catalog::open({.path = ::testing::TempDir() + "/openapi"}).value();
  std::vector<std::string> asked_;
  api::response node_answer_{200, "application/json", R"({"secret": "s"})"};
  fakes::fake_provider node_;
  api::router routes_;
  const api::router api_ = make_openapi(node_, routes_);
  int nonces_ = 0;
  bool node_waits_ = false;
  std::vector<std::function<void()>> waiting_;  // each lets the node respond to one request
};

struct expected_call {
  const char* action;
  const char* parameters;
  const char* asks;     // of the node; empty: nothing
  const char* answers;  // a part of the answer
};
constexpr const char* unsupported = "UnsupportedOperation";
const expected_call table[] = {
    {"SendMessage", "MqttTopic=home%2Fp2p%2Flamp&Payload=on", "POST /api/v1/messages", "MsgId"},
    {"QuerySessionByClientId", "ClientId=%3Cscript%3E", "GET /api/v1/clients/%3Cscript%3E/online",
     "\"OnlineStatus\":false"},
    {"BatchQuerySessionByClientIds", "ClientIdList.1=a", "GET /api/v1/clients/a/online",
     "\"OnlineStatusList\":[{\"ClientId\":\"a\",\"OnlineStatus\":false}]"},
    {"CloseConnection", "ClientId=a%2Fb", "DELETE /api/v1/clients/a%2Fb", "\"Success\":true"},
    {"ApplyToken", "Resources=home%2F%23&Actions=R&ExpireTime=1767326645000", "POST /api/v1/tokens",
     "\"Token\":\""},
    {"QueryToken", "Token=x", "POST /api/v1/tokens/check", "\"TokenStatus\":false"},
    {"AddCustomAuthConnectBlack", "ClientId=a", "POST /api/v1/bans", "\"Success\":true"},
    {"DeleteCustomAuthConnectBlack", "ClientId=a", "DELETE /api/v1/bans/clientId/a",
     "\"Success\":true"},
    {"QueryCustomAuthConnectBlack", "Size=10", "GET /api/v1/bans", "\"Success\":true"},
    {"RegisterDeviceCredential", "ClientId=a", "POST /api/v1/devices", "\"DeviceAccessKeyId\""},
    {"GetDeviceCredential", "ClientId=a", "GET /api/v1/devices/a", "\"DeviceAccessKeySecret\""},
    {"RefreshDeviceCredential", "ClientId=a", "GET /api/v1/devices/a", "\"DeviceCredential\""},
    {"UnRegisterDeviceCredential", "ClientId=a", "DELETE /api/v1/devices/a", "RequestId"},
    {"ListDeviceCredentialClientId", "GroupId=GID_a&PageSize=10", "", "\"ClientIdList\":[]"},
    {"AddCustomAuthIdentity", "Username=u&Secret=s&SignMode=SIGNED&IdentityType=USER",
     "GET /api/v1/users/u", "\"Success\":true"},
    {"UpdateCustomAuthIdentity", "Username=u&Secret=s&SignMode=SIGNED&IdentityType=USER",
     "GET /api/v1/users/u", "\"Success\":true"},
    {"DeleteCustomAuthIdentity", "Username=u&IdentityType=USER", "GET /api/v1/users/u",
     "\"Success\":true"},
    {"QueryCustomAuthIdentity", "Size=10", "", "\"Success\":true"},
    {"AddCustomAuthPermission",
     "Identity=u&IdentityType=USER&Topic=home%2F%23&PermitAction=PUB_SUB&Effect=ALLOW",
     "GET /api/v1/users/u", "\"Success\":true"},
    {"UpdateCustomAuthPermission",
     "Identity=u&IdentityType=USER&Topic=home%2F%23&PermitAction=PUB&Effect=DENY",
     "GET /api/v1/users/u", "\"Success\":true"},
    {"DeleteCustomAuthPermission", "Identity=u&IdentityType=USER&Topic=home%2F%23",
     "GET /api/v1/users/u", "\"Success\":true"},
    {"QueryCustomAuthPermission", "Size=10&Identity=u", "GET /api/v1/users/u", "\"Success\":true"},
    {"CreateGroupId", "GroupId=GID_a", "GET /api/v1/resources/GID_a", "RequestId"},
    {"DeleteGroupId", "GroupId=GID_a", "DELETE /api/v1/resources/GID_a", "RequestId"},
    {"ListGroupId", "", "GET /api/v1/resources", "\"Data\":[]"},
    {"ListInstances", "", "GET /api/v1/resources/instance", "\"InstanceId\":\"inst\""},
    {"QueryMqttTraceDevice", "ClientId=a&BeginTime=1&EndTime=2&CurrentPage=1&PageSize=10",
     "GET /api/v1/clients/a/events", "\"DeviceInfoList\":[]"},
    {"QueryMqttTraceMessageOfClient", "ClientId=a&BeginTime=1&EndTime=2&CurrentPage=1&PageSize=10",
     "GET /api/v1/traces", "only while a trace runs"},
    {"TagResources", "ResourceType=instance&ResourceId.1=inst&Tag.1.Key=a",
     "GET /api/v1/resources/instance", "\"Data\":true"},
    {"UntagResources", "ResourceType=instance&ResourceId.1=inst", "GET /api/v1/resources/instance",
     "\"Data\":true"},
    {"ListTagResources", "ResourceType=instance", "GET /api/v1/resources/instance",
     "\"TagResources\":[]"},
    {"RevokeToken", "Token=x", "POST /api/v1/tokens/revoke", "RequestId"},
    {"GetRegisterCode", "MqttInstanceId=inst", "GET /api/v1/authorities/registration-code",
     "\"RegisterCode\":"},
    {"RegisterCaCertificate", "MqttInstanceId=inst&CaName=n&CaContent=c&VerificationContent=v",
     "POST /api/v1/authorities", "\"Sn\":"},
    {"GetCaCertificate", "MqttInstanceId=inst&Sn=01", "GET /api/v1/authorities/01",
     "\"CaContent\":"},
    {"ListCaCertificate", "MqttInstanceId=inst&PageNo=1&PageSize=10", "GET /api/v1/authorities",
     "\"CaCertificateVOS\":"},
    {"ActiveCaCertificate", "MqttInstanceId=inst&Sn=01", "POST /api/v1/authorities/01/resume",
     "\"Sn\":"},
    {"InactivateCaCertificate", "MqttInstanceId=inst&Sn=01", "POST /api/v1/authorities/01/suspend",
     "\"Sn\":"},
    {"DeleteCaCertificate", "MqttInstanceId=inst&Sn=01", "DELETE /api/v1/authorities/01",
     "\"Sn\":"},
    {"GetDeviceCertificate", "MqttInstanceId=inst&CaSn=01&DeviceSn=02",
     "GET /api/v1/certificates/01/02", "\"DeviceContent\":"},
    {"ListDeviceCertificate", "MqttInstanceId=inst&PageNo=1&PageSize=10",
     "GET /api/v1/certificates", "\"DeviceCertificateVOS\":"},
    {"ListDeviceCertificateByCaSn", "MqttInstanceId=inst&CaSn=01&PageNo=1&PageSize=10",
     "GET /api/v1/certificates", "\"DeviceCertificateVOS\":"},
    {"ActiveDeviceCertificate", "MqttInstanceId=inst&CaSn=01&DeviceSn=02",
     "POST /api/v1/certificates/01/02/unlock", "\"DeviceSn\":"},
    {"InactivateDeviceCertificate", "MqttInstanceId=inst&CaSn=01&DeviceSn=02",
     "POST /api/v1/certificates/01/02/lock", "\"DeviceSn\":"},
    {"DeleteDeviceCertificate", "MqttInstanceId=inst&CaSn=01&DeviceSn=02",
     "DELETE /api/v1/certificates/01/02", "\"DeviceSn\":"},
    {"QueryMqttTraceMessagePublish", "", "", unsupported},
    {"QueryMqttTraceMessageSubscribe", "", "", unsupported},
    {"SetSniConfig", "", "", unsupported},
    {"DisasterRecovery", "", "", unsupported},
    {"DisasterDowngrade", "", "", unsupported},
    {"QueryWildcardByTopic", "FirstTopic=home", "", unsupported},
    {"DeleteWildcardByTopic", "FirstTopic=home&Wildcards=home/%23", "", unsupported},
};

TEST_F(OpenApi, EachActionDoesItsWorkOrSaysWhatToDoInstead) {
  std::set<std::string> tried;
  for (const auto& e : table) {
    const auto r = call(e.action, std::string("InstanceId=inst&") + e.parameters);
    EXPECT_NE(r.body.find(e.answers), std::string::npos) << e.action << ": " << r.body;
    EXPECT_NE(r.body.find("\"RequestId\":\"id"), std::string::npos) << e.action;
    EXPECT_EQ(asked_.empty() ? "" : asked_[0], e.asks) << e.action;
    if (e.answers == unsupported) {
      EXPECT_NE(r.body.find("Instead, "), std::string::npos) << e.action;
    }
    tried.insert(e.action);
  }
  for (const auto& a : actions()) EXPECT_TRUE(tried.contains(a.name)) << a.name << " has no line";
  EXPECT_EQ(tried.size(), 52u) << "of the OpenAPI 2020-04-20";
}
TEST_F(OpenApi, AParameterThatIsMissingIsNamed) {
  for (const auto& a : actions())
    for (const char* name : a.needs) {
      std::string others = "x=y";
      for (const char* other : a.needs)
        if (other != name) others += std::string("&") + other + "=inst";
      const auto r = call(a.name, others);
      EXPECT_EQ(r.status, 400);
      EXPECT_NE(r.body.find("the parameter " + std::string(name) + " is missing"),
                std::string::npos)
          << a.name << ": " << r.body;
      EXPECT_TRUE(asked_.empty()) << a.name;
    }
}
TEST_F(OpenApi, AMisspeltParameterIsNotLeftOut) {
  const auto r = call("QueryCustomAuthIdentity", "InstanceId=inst&Size=10&UserName=anna");
  EXPECT_EQ(r.status, 400);
  EXPECT_NE(r.body.find("did you mean Username?"), std::string::npos) << r.body;
  const auto of_another_action = call("ListGroupId", "InstanceId=inst&Tagz=x");
  EXPECT_NE(of_another_action.body.find("did you mean Tags?"), std::string::npos);
  EXPECT_EQ(call("ListGroupId", "InstanceId=inst&Tags.1.Key=x").status, 400);
  EXPECT_EQ(call("QueryToken", "InstanceId=inst&Token=x&OfANewerSdk=1").status, 200);
}
TEST_F(OpenApi, WhatIsWrongHasTheCodesOfTheProduct) {
  EXPECT_NE(call("SendMesage", "").body.find("InvalidAction.NotFound"), std::string::npos);
  EXPECT_EQ(call("QueryToken", "InstanceId=inst&Token=x", "n1").status, 200);
  EXPECT_NE(call("QueryToken", "InstanceId=inst&Token=x", "n1").body.find("SignatureNonceUsed"),
            std::string::npos);
  EXPECT_NE(
      call("QueryToken", "InstanceId=other&Token=x").body.find("InstancePermissionCheckFailed"),
      std::string::npos);
  EXPECT_NE(call("SendMessage", "InstanceId=inst&MqttTopic=homes&Payload=x")
                .body.find("PermissionCheckFailed"),
            std::string::npos);
  EXPECT_NE(call("SendMessage", "InstanceId=inst&MqttTopic=home%2Fp2p%2F&Payload=x")
                .body.find("ParameterCheckFailed"),
            std::string::npos);
  node_answer_ = api::error_response(503, "busy", "try again");
  const auto busy = call("CloseConnection", "InstanceId=inst&ClientId=a");
  EXPECT_EQ(busy.status, 503);
  EXPECT_NE(busy.body.find("busy. Hint: try again"), std::string::npos);
}
TEST_F(OpenApi, CallsTakeTheirTurnsInOrderAlsoAfterOneIsDestroyed) {
  constexpr size_t calls = 5000;
  size_t responses = 0;
  node_waits_ = true;
  node_answer_ = api::error_response(503, "busy");
  for (size_t i = 0; i < calls; ++i)
    api_.serve(sign("CreateGroupId", "InstanceId=inst&GroupId=GID_" + std::to_string(i)),
               [&responses](const api::response&) { ++responses; });
  EXPECT_EQ(asked_.size(), 1u);
  node_waits_ = false;
  waiting_.clear();
  EXPECT_EQ(responses, calls - 1);
  ASSERT_EQ(asked_.size(), calls);
  for (size_t i = 0; i < calls; ++i)
    ASSERT_EQ(asked_[i], "GET /api/v1/resources/GID_" + std::to_string(i));
}
TEST_F(OpenApi, AnEarlyResponseHasTheFormOfTheProduct) {
  node_waits_ = true;
  api::request r = sign("SendMessage", "InstanceId=inst&MqttTopic=home&Payload=x");
  const auto early = r.early_response = std::make_shared<std::function<api::response()>>();
  api_.serve(std::move(r), [](const api::response&) {});
  ASSERT_TRUE(*early);
  const api::response given = (*early)();
  EXPECT_EQ(given.status, 503);
  EXPECT_NE(given.body.find("ServiceUnavailable"), std::string::npos) << given.body;
  EXPECT_NE(given.body.find("\"RequestId\":\"id"), std::string::npos) << given.body;
}
TEST_F(OpenApi, ErrorsOfTheServerGetTheFormThatTheSdksRead) {
  const auto r = in_form_of_the_product(api::error_response(413, "too long", "a limit"));
  EXPECT_EQ(r.status, 413);
  EXPECT_NE(
      r.body.find("\"Code\":\"RequestEntityTooLarge\",\"Message\":\"too long. Hint: a limit\""),
      std::string::npos)
      << r.body;
  EXPECT_EQ(in_form_of_the_product(r).body, r.body);
}

}  // namespace
}  // namespace dunlin::product
