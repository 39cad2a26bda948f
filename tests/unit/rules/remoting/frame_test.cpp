#include "rules/remoting/frame.hpp"

#include <gtest/gtest.h>

#include "rules/remoting/big_endian.hpp"
#include "rules/remoting/results.hpp"

namespace dunlin::rules::remoting {
namespace {

std::string framed(uint8_t format, const std::string& header, const std::string& body = {}) {
  std::string out;
  put_big<uint32_t>(out, 4 + header.size() + body.size());
  put_big<uint32_t>(out, uint64_t{format} << 24 | header.size());
  return out + header + body;
}

decoded decode(std::string_view bytes) {
  frame f;
  return take_frame(bytes, f);
}

TEST(Frame, IsReadAsItWasWrittenAndEveryPrefixNeedsMore) {
  const frame sent{310, {{"i", "a\x01\"é\"\x02"}}, std::string("\0body", 5), {}, 77, true};
  std::string bytes;
  append_frame(sent, bytes);
  for (size_t n = 0; n < bytes.size(); ++n) ASSERT_EQ(decode(bytes.substr(0, n)), decoded::partial);
  bytes += "next";
  std::string_view input = bytes;
  frame got;
  ASSERT_EQ(take_frame(input, got), decoded::whole);
  EXPECT_EQ(input, "next");
  EXPECT_EQ(std::tie(got.code, got.fields, got.body, got.opaque, got.response),
            std::tie(sent.code, sent.fields, sent.body, sent.opaque, sent.response));
}

TEST(Frame, MayHaveABinaryHeader) {
  using namespace std::string_literals;
  const std::string header = "\0\x11"s + "\0\1\x97"s + "\0\0\0\5"s + "\0\0\0\1"s + "\0\0\0\2no"s +
                             "\0\0\0\x08\0\1k\0\0\0\1v"s;
  const std::string bytes = framed(1, header, "body");
  std::string_view input = bytes;
  frame f;
  ASSERT_EQ(take_frame(input, f), decoded::whole);
  EXPECT_EQ(std::tuple(f.code, f.opaque, f.response, f.remark, f.fields["k"], f.body),
            std::tuple(17, 5, true, "no"s, "v"s, "body"s));
  EXPECT_EQ(decode(framed(1, header.substr(0, header.size() - 1))), decoded::invalid);
}

TEST(Frame, OtherProtocolsAreInvalid) {
  for (const std::string& bytes :
       {std::string("HTTP/1.1 400 Bad Request"), std::string(4, '\0'), framed(0, "[]"),
        framed(0, R"({"code":"0"})"), framed(2, R"({"code":0})"), framed(0, std::string(99, '['))})
    EXPECT_EQ(decode(bytes), decoded::invalid) << bytes;
}

TEST(Frame, NumbersAreWholeAndNotNegative) {
  const frame f{0, {{"a", "12"}, {"b", "-1"}, {"c", "1x"}, {"d", ""}, {"e", std::string(30, '9')}}};
  EXPECT_EQ(f.number("a"), 12);
  for (const char* name : {"b", "c", "d", "e", "f"})
    EXPECT_EQ(f.number(name), std::nullopt) << name;
}

// The values in the order of their names, and the body, are the second test case of RFC 2202.
TEST(Signature, CoversTheValuesInTheOrderOfTheirNamesAndThenTheBody) {
  frame f{0, {{"b", "want "}, {"a", "ya "}}, "for nothing?"};
  sign(f, "what do ", "Jefe");
  EXPECT_EQ(f.fields["Signature"], "7/zfauXrL6LSdBbV8YTfnCWafHk=");
}

queue_result judged(int code, const std::string& remark = {}) {
  return judge_response({code, {}, {}, remark}, {"mq:10911", "reports", "GID_a"});
}

TEST(Results, AnAclErrorNamesItsKeyInBothVersions) {
  const std::string old = "org.apache.rocketmq.acl.common.AclException: ";
  for (const auto& [result, key] : std::vector<std::pair<queue_result, std::string>>{
           {judged(1, old + "Check signature failed for accessKey=k"), "rocketmq.secret_key"},
           {judged(1, old + "No acl config for k"), "rocketmq.access_key"},
           {judged(16, "check signature failed."), "rocketmq.secret_key"},
           {judged(16, "User:k has no permission to access Topic:T"), "rocketmq.access_key"}}) {
    EXPECT_EQ(result.what, outcome::misconfigured);
    EXPECT_NE(result.error.find(key), std::string::npos) << result.error;
  }
}

TEST(Results, OnlyAnIllegalMessageIsRefused) {
  EXPECT_EQ(judged(13, "too\x1b large\nstack").error,
            "RocketMQ at mq:10911: the message is rejected (code 13: too? large)");
  EXPECT_EQ(judged(13).what, outcome::refused);
  for (const int code : {1, 2, 10, 11, 12, 14, 999}) {
    EXPECT_EQ(judged(code).what, outcome::retry) << code;
    EXPECT_EQ(judged(code).unreplicated, code >= 10 && code <= 12) << code;
  }
}

TEST(Results, ABatchIsUnreplicatedIfAnyOfItsPartsIs) {
  for (const int other : {0, 2, 13, 17}) {
    EXPECT_TRUE(worse_result(judged(other), judged(12)).unreplicated) << other;
    EXPECT_EQ(worse_result(judged(12), judged(other)).what, outcome::retry) << other;
  }
  const queue_result accepted{.error = {}, .unreplicated = true};
  EXPECT_TRUE(worse_result(judged(0), accepted).unreplicated);
  EXPECT_FALSE(worse_result(accepted, judged(2)).unreplicated);
  EXPECT_EQ(worse_result(accepted, judged(13)).what, outcome::refused);
  EXPECT_EQ(worse_result(judged(2), judged(13)).what, outcome::retry);
}

}  // namespace
}  // namespace dunlin::rules::remoting
