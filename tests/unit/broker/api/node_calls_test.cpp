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
TEST(NodeCalls, ACallHasTheBodyOfItsRequest) {
  EXPECT_EQ(to_call({.method = "GET", .path = "/api/v1/clients"}).body(), "");
  EXPECT_EQ(to_call({.method = "POST", .path = "/api/v1/bans", .body = "{}"}).body(), "{}");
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
