// Messages as JSON, and requests that one node passes on to another one.
#include "broker/api/node_calls.hpp"

#include <gtest/gtest.h>

#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

TEST(ProtoJson, AByteOrderMarkIsSkipped) {
  Put into;
  EXPECT_EQ(from_json("\xEF\xBB\xBF{\"body\": \"a\"}", into), std::nullopt);
  EXPECT_EQ(into.body(), "a");
}
TEST(ProtoJson, AnAnswerMayHaveFieldsOfANewerVersion) {
  Client into;
  const std::string newer = R"({"clientId": "a", "colour": "red"})";
  EXPECT_EQ(from_answer(newer, into), std::nullopt);
  EXPECT_NE(from_json(newer, into), std::nullopt) << "in a request it is a mistake";
}
TEST(NodeCalls, ANodeOfVersion02GetsOnlyTheFieldsThatItKnows) {
  Clients all;
  Client& c = *all.add_clients();
  c.set_client_id("lamp");
  c.set_client("lamp");
  c.set_subscriptions(3);
  const request r{.method = "GET", .path = "/api/v1/clients"};
  proto::ApiCall call = to_call(r);
  EXPECT_NE(to_answer(json_response(all), call).body().find("\"client\":"), std::string::npos);
  call.clear_body();  // as version 0.2 sends it
  const std::string known = to_answer(json_response(all), call).body();
  EXPECT_EQ(known.find("\"client\":"), std::string::npos) << known;
  EXPECT_NE(known.find("\"clientId\":\"lamp\""), std::string::npos) << known;
  EXPECT_NE(known.find("\"subscriptions\":3"), std::string::npos) << known;
  EXPECT_EQ(to_answer(text_response(200, "no JSON"), call).body(), "no JSON");

  Ban b;
  b.set_client_id("lamp");
  b.set_seconds(1);
  const std::string ban = to_answer(json_response(b), call).body();
  EXPECT_EQ(ban.find("\"seconds\":"), std::string::npos) << ban;
  EXPECT_NE(ban.find("\"clientId\":\"lamp\""), std::string::npos) << ban;
}
TEST(NodeCalls, ACommandOfVersion02IsNamedToTheOtherNode) {
  const request r{.method = "GET", .path = "/api/v1/traces", .takes_new_fields = false};
  Trace t;
  t.set_client("lamp");
  EXPECT_EQ(to_answer(json_response(t), to_call(r)).body().find("\"client\":"), std::string::npos);
}
TEST(ProtoJson, ErrorsNameTheFieldInTheWordsOfTheRequest) {
  const std::pair<const char*, const char*> expected[] = {
      {R"({"boddy": 1})", "there is no field \"boddy\""},
      {R"({"messages": [{"boddy": 1}]})", "there is no field \"boddy\""},
      {R"({"messages": [{"messageGroup": 1}]})",
       "\"messages[0].messageGroup\" has a value of the wrong type"},
      {R"({"body": {}})", "\"body\" has a value of the wrong type"},
      {R"({"messages": [{"body": "a"}, {"tag": "t", "body": {"on": true}}]})",
       "\"messages[1].body\" has a value of the wrong type"},
      {"[]", "the body is not a JSON object"},
      {R"({"body" 1})",
       "the body is not JSON: Expected : between key:value pair. (line 1, column 9)"},
      {"", "the body is empty"}};
  for (const auto& [text, wrong] : expected) {
    Put into;
    EXPECT_EQ(from_json(text, into), wrong) << text;
  }
}

}  // namespace
}  // namespace dunlin::api
